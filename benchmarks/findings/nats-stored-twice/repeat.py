"""NATS stores one acknowledged put twice, and so overwrites a newer value."""

import time

from harness import repeat
from nats_cluster import Cluster


def steps(folder):
    cluster = Cluster(folder)
    cluster.replace_leader()
    print("put 'first' at b:", cluster.put("b", "first"))
    cluster.holds = lambda ends, is_system: ends == {"a", "b"}  # A copy of that put still waits on this link.
    time.sleep(1)
    cluster.elect("c", "c")
    print("put 'second' at c:", cluster.put("c", "second"))
    time.sleep(1)
    cluster.elect("c", "a")
    cluster.heal()
    time.sleep(2)
    print("a leads again, and all links work; get:", entry := cluster.get("c"))
    return entry[0] == "first"


repeat(steps, "nats-server")
