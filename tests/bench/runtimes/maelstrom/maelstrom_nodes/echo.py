"""A node that answers echo and generate.

With the argument `bad` ids are not unique, with `same` answers have the type of their requests, and with `moody` every
third request is refused. With `leads` n1 has more to say to the others than they have.
"""

import json
import sys
from typing import Any

how = sys.argv[1:]
count = 0
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "beat":
        continue
    reply: dict[str, Any] = {"type": f"{body['type']}_ok", "in_reply_to": body["msg_id"]}
    match body["type"]:
        case "init":
            me = body["node_id"]
        case "echo":
            count += 1
            reply["echo"] = body["echo"]
            if how == ["same"]:
                reply["type"] = "echo"
            if how == ["moody"] and count % 3 == 0:
                reply = {"type": "error", "code": 11, "in_reply_to": body["msg_id"]}
        case "generate":
            count += 1
            reply["id"] = f"{me}-{count}" if how != ["bad"] else count
    said = [{"src": me, "dest": message["src"], "body": reply}]
    if how == ["leads"] and body["type"] != "init":
        dest, times = ("n0", 4) if me == "n1" else ("n1", 1)
        said += [{"src": me, "dest": dest, "body": {"type": "beat"}}] * times
    sys.stdout.writelines(json.dumps(each) + "\n" for each in said)
    sys.stdout.flush()
