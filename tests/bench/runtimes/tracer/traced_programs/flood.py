"""A node of broadcast that passes on values which it has seen before, so that messages multiply."""

import json
import sys

neighbours = []
for line in sys.stdin:
    message = json.loads(line)
    me, body = message["dest"], message["body"]
    neighbours = body["topology"][me] if "topology" in body else neighbours
    for other in neighbours if "message" in body else ():
        print(json.dumps({"src": me, "dest": other, "body": {"type": "again", "message": body["message"]}}))
    if "msg_id" in body:
        reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "messages": []}
        print(json.dumps({"src": me, "dest": message["src"], "body": reply}))
    sys.stdout.flush()
