"""A store on n0. The others pass on what clients ask, as it is, under the client's name, and n0 answers the client.

Nodes greet each other with bodies that have no type. None expects a greeting before it has answered `init` itself, and
all take it for granted that messages are numbered.
"""

import json
import select
import sys
import time
from typing import Any

data: dict[int, Any] = {}
me = ""


def say(message: dict[str, Any]) -> None:
    """Send a message."""
    sys.stdout.write(json.dumps(message) + "\n")
    sys.stdout.flush()


def answer(body: dict[str, Any]) -> dict[str, Any]:
    """The reply to a request."""
    key = body["key"]
    if body["type"] == "write":
        data[key] = body["value"]
    elif key not in data:
        return {"type": "error", "code": 20}
    elif body["type"] == "cas" and data[key] != body["from"]:
        return {"type": "error", "code": 22}
    elif body["type"] == "cas":
        data[key] = body["to"]
    return {"type": f"{body['type']}_ok", **({"value": data[key]} if body["type"] == "read" else {})}


unbuffered = open(0, "rb", 0)  # noqa: SIM115
while line := unbuffered.readline():
    message = json.loads(line)
    body = message["body"]
    assert isinstance(message["id"], int)
    if "greeting" in body:
        assert me
    elif body["type"] == "init":
        me = body["node_id"]
        time.sleep(0.0 if me == "n0" else 0.2)
        assert not select.select([0], [], [], 0)[0], "somebody was too early"
        say({"src": me, "dest": message["src"], "body": {"type": "init_ok", "in_reply_to": body["msg_id"]}})
        for name in body["node_ids"]:
            say({"src": me, "dest": name, "body": {"greeting": ["hello"], "msg_id": "one"}})
    elif me == "n0":
        say({"src": me, "dest": message["src"], "body": {**answer(body), "in_reply_to": body["msg_id"]}})
    else:
        say({**message, "dest": "n0"})
