"""NATS refuses a compare-and-set, and applies it."""

import time

from harness import repeat
from nats_cluster import Cluster


def steps(folder):
    cluster = Cluster(folder)
    cluster.replace_leader()
    revision = cluster.put("b", "old")["seq"]
    cluster.holds = lambda ends, is_system: is_system  # The request reaches a, while Raft's messages are late.
    print(f"put 'new' if the revision is {revision}:", answer := cluster.put("b", "new", revision))
    cluster.heal()
    time.sleep(2)
    print("get:", entry := cluster.get("b"))
    return "error" in answer and entry[0] == "new"


repeat(steps, "nats-server")
