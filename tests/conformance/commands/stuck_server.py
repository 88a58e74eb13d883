"""A server that may stop serving, as a store or a Maelstrom node: python stuck_server.py DEFECT SHARE [ADDRESS NAME].

In `SHARE` of the runs, it stops after a few requests: wholly, on one node, for one node's updates, or for
reads of one key.
"""

import asyncio
import json
import random
import sys

SERVED_FIRST = 2
WARM_UP = 20
"""The requests that a single external server serves first. Stopping in the warm-up would be an error of the setup."""


class Replica:
    """Issues ids or stores registers. Only the workload `unique_ids` uses several, so they need not communicate."""

    def __init__(self, defect, is_unlucky, name, served_first=SERVED_FIRST):
        self.served_first = served_first
        self.defect, self.is_unlucky, self.name = defect, is_unlucky, name
        self.values, self.count = {}, 0

    def is_stuck(self, f, key):
        self.count += 1
        if not self.is_unlucky or self.count <= self.served_first:
            return False
        if self.defect == "key":  # The probes use the first keys, so only a final read finds this one.
            return f == "read" and str(key) in ("k19", "19")
        if self.defect == "updates":
            return f == "add" and self.name == "n1"
        return self.defect == "whole" or self.name in ("s2", "n2")

    def execute(self, f, key, value):
        if f == "generate":
            return f"{self.name}-{self.count}"
        if f == "write":
            self.values[key] = value
            return None
        return self.values.get(key)


async def serve(replica, address, port):
    async def respond(reader, writer):
        async for line in reader:
            f, key, value = json.loads(line)
            if not replica.is_stuck(f, key):
                writer.write(json.dumps(replica.execute(f, key, value)).encode() + b"\n")

    await (await asyncio.start_server(respond, address, port)).serve_forever()


def serve_maelstrom(defect, is_unlucky):
    replica, nodes = None, ()
    for line in sys.stdin:
        message = json.loads(line)
        body, node = message["body"], message["dest"]
        f, key = body["type"], body.get("key")
        nodes = body.get("node_ids", nodes)
        if f == "gossip":
            replica.values[body["element"]] = True
            continue
        reply = {"type": f"{f}_ok", "in_reply_to": body["msg_id"]}
        replica = replica or Replica(defect, is_unlucky, node)
        if f != "init" and replica.is_stuck(f, key):
            continue
        if defect == "follower" and f != "init" and node != "n0":
            reply |= {"type": "error", "code": 11}
        elif f == "add":
            replica.values[body["element"]] = True
            for peer in nodes:
                send(node, peer, {"type": "gossip", "element": body["element"]})
        elif f == "read" and key is None:
            reply["value"] = list(replica.values)
        elif f == "generate":
            reply["id"] = replica.execute(f, key, None)
        elif f in ("read", "cas") and key not in replica.values:
            reply |= {"type": "error", "code": 20}
        elif f == "read":
            reply["value"] = replica.values[key]
        elif f == "cas" and replica.values[key] != body["from"]:
            reply |= {"type": "error", "code": 22}
        elif f != "init":
            replica.values[key] = body["to" if f == "cas" else "value"]
        send(node, message["src"], reply)


def send(source, destination, body):
    sys.stdout.write(json.dumps({"src": source, "dest": destination, "body": body}) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    defect, share, *address = sys.argv[1:]
    is_unlucky = random.random() < float(share)
    if address:
        replica = Replica(defect, is_unlucky, address[1], WARM_UP if defect == "whole" else SERVED_FIRST)
        asyncio.run(serve(replica, address[0], 7000))
    else:
        serve_maelstrom(defect, is_unlucky)
