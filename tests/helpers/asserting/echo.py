"""A Maelstrom program with the Python SDK of Antithesis. It counts its echoes in a file, and in memory.

With the argument `forgetful`, it does not read the file after a restart. Clients never see that.
"""

import json
import os
import sys
from pathlib import Path

from antithesis.assertions import always, reachable
from antithesis.lifecycle import send_event

marks = Path("marks")
marks.touch()
os.fsync(os.open(".", os.O_RDONLY))
count = 0 if "forgetful" in sys.argv else marks.stat().st_size
send_event("started")

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if "echo" in body:
        reachable("an echo is asked for")
        always(count == marks.stat().st_size, "the count is that of the file", {"count": count})
        with marks.open("a") as file:
            count += file.write(".")
            file.flush()
            os.fsync(file)
    reply = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    sys.stdout.write(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}) + "\n")
    sys.stdout.flush()
