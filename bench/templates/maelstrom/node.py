"""A grow-only set for Maelstrom's protocol: each node gossips its full state.

splitbrain run maelstrom --bin "python3 node.py" --workload g-set --time 10s
"""

import json
import sys
import threading
import time

elements: set[int] = set()
lock = threading.Lock()


def send(dest: str, body: dict[str, object]) -> None:
    with lock:
        print(json.dumps({"src": name, "dest": dest, "body": body}), flush=True)


def gossip() -> None:
    while True:
        time.sleep(0.1)
        for other in others:
            send(other, {"type": "merge", "elements": sorted(elements)})


for line in sys.stdin:
    message = json.loads(line)
    source, request = message["src"], message["body"]
    if request["type"] == "merge":
        elements = elements | set(request["elements"])
        continue
    reply = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "init":
        name = request["node_id"]
        others = [node for node in request["node_ids"] if node != name]
        threading.Thread(target=gossip, daemon=True).start()
    elif request["type"] == "add":
        elements = elements | {request["element"]}
    elif request["type"] == "read":
        reply["value"] = sorted(elements)
    send(source, reply)
