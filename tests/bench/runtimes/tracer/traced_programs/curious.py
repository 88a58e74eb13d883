"""A Maelstrom node that answers each echo at a time that depends on all that it can see of its machine."""

import json
import os
import random
import resource
import socket
import sys
import time
from pathlib import Path

from helper import FILES  # It lies in a folder of PYTHONPATH.

variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
seen = [variables, time.monotonic_ns(), os.umask(0), resource.getrlimit(resource.RLIMIT_NOFILE), socket.gethostname()]
seen += [os.cpu_count(), os.sched_getaffinity(0), hash("a"), *(Path(each).read_text() for each in FILES)]
random.seed(repr(seen))

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    time.sleep(random.random() / 1000)
    answer = {"type": f"{body['type']}_ok", "in_reply_to": body["msg_id"], "echo": body.get("echo")}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
