"""The leader of Maelstrom's `demo/python/raft.py` credits the response of one follower to another.

This script plays the client and the two other nodes. Its argument is the path of raft.py.
"""

import json
import subprocess
import sys
from itertools import islice

from harness import repeat


def play(node):
    def send(source, body):
        print(json.dumps({"src": source, "dest": "n1", "body": body}), file=node.stdin, flush=True)

    def answer(message, **fields):
        request = message["body"]
        send(message["dest"], {"in_reply_to": request["msg_id"], "term": request["term"], **fields})

    def next_message(kind, to):
        return next(each for each in messages if (each["body"]["type"], each["dest"]) == (kind, to))

    messages = map(json.loads, node.stdout)
    send("c1", {"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": ["n1", "n2", "n3"]})
    answer(next_message("request_vote", "n2"), vote_granted=True)
    next_message("append_entries", "n2")
    send("c1", {"type": "write", "msg_id": 2, "key": "x", "value": 1})
    while not (request := next_message("append_entries", "n2"))["body"]["entries"]:
        pass
    answer(request, success=True)
    print("n2 has stored the write, and n3 has answered nothing")
    next_message("write_ok", "c1")
    later = [each["dest"] for each in islice(messages, 20) if each["body"].get("entries")]
    print(f"of the next 20 messages, {later.count('n2')} bring the write to n2, and {later.count('n3')} to n3")
    return "n2" in later and "n3" not in later


def steps(_folder):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
    with subprocess.Popen([sys.executable, sys.argv[1]], text=True, **pipes) as node:
        try:
            return play(node)
        finally:
            node.kill()


repeat(steps)
