"""Writes to three members of etcd in turn, through their JSON gateways, and prints each answer with its time."""

import json
import sys
import time
from itertools import cycle
from urllib.request import urlopen

for port in cycle(sys.argv[1:]):
    time.sleep(0.1)
    try:
        with urlopen(f"http://127.0.0.1:{port}/v3/kv/put", b'{"key": "eA==", "value": "eQ=="}', timeout=1) as answer:
            revision = int(json.load(answer)["header"]["revision"])
    except OSError:
        revision = 0
    sys.stdout.write(f"{time.monotonic_ns()} {port} {revision}\n")
    sys.stdout.flush()
