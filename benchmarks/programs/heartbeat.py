"""Answers echo, and sends each other node a heartbeat every 100 ms, with all that differs between ordinary runs."""

import json
import os
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

lock = threading.Lock()
heard = set()


def send(src, dest, **body):
    with lock:
        sys.stdout.write(json.dumps({"src": src, "dest": dest, "body": body}) + "\n")
        sys.stdout.flush()


def beat(own, names):
    while True:
        time.sleep(0.1)
        note = f"{time.time_ns()} {random.random()} {os.getpid()} {''.join(heard)} {id(object())}"
        for other in names:
            if other != own:
                send(own, other, type="beat", note=note)


def handle(src, dest, body, **_):
    if body["type"] == "init":
        threading.Thread(target=beat, args=(dest, body["node_ids"]), daemon=True).start()
        send(dest, src, type="init_ok", in_reply_to=body["msg_id"])
    elif body["type"] == "echo":
        send(dest, src, type="echo_ok", in_reply_to=body["msg_id"], echo=body["echo"])
    else:
        heard.add(src)


with ThreadPoolExecutor(2) as pool:
    for line in sys.stdin:
        pool.submit(handle, **json.loads(line))
