"""A node whose thread ends at the first request, while the program runs on."""

import json
import os
import sys
import threading
import time


def serve() -> None:
    """Answer `init`, and fail at all else."""
    for line in sys.stdin:
        message = json.loads(line)
        body = message["body"]
        reply = {"type": "init_ok", "in_reply_to": body["msg_id"]}
        os.write(1, json.dumps({"src": body["node_id"], "dest": message["src"], "body": reply}).encode() + b"\n")


threading.Thread(target=serve, daemon=True).start()
while True:
    time.sleep(60)
