"""A single-server store with a chosen response style and behavior: styled_server.py ADDRESS STYLE BEHAVIOR SEED

Every store declines some requests, and applies half of the declined writes anyway, as after a lost leadership.
A faulty store damages values until one read has exposed that. It then behaves correctly, so later writes hide the loss.
"""

import os
import random
import socket
import sys
import time

PORT = 7000
DECLINED_SHARE = 0.1
HEALTHY_REQUESTS = 30
RECOVERY_SECONDS = 6
LAG_SECONDS = 20
BEHAVIORS = ("correct", "drops-writes", "empties-values", "corrupts-values", "recovers-late")

# Each style has its framing, and its responses to: a new key, an overwrite, a declined write, a hit, a miss and a
# declined read. $K, $V, $L and $N stand for the key, the value, its length and the number of the request.
STYLES = {
    "plain": ("http", "200 ", "200 ", "200 leadership lost", "200 $V", "404 ", "503 leader not found"),
    "consul": ("http", "200 true", "200 true", "200 false", "200 $V", "404 ", "500 No cluster leader"),
    "couchdb": (
        "http",
        *['201 {"ok":true,"id":"$K","rev":"$N-a7"}'] * 2,
        '202 {"ok":true,"id":"$K","rev":"$N-a7"}',
        '200 {"_id":"$K","v":"$V"}',
        '404 {"error":"not_found","reason":"missing"}',
        '500 {"error":"nodedown"}',
    ),
    "etcd-v2": (
        "http",
        '201 {"action":"set","node":{"key":"/$K","value":"$V","modifiedIndex":$N}}',
        '200 {"action":"set","node":{"key":"/$K","value":"$V","modifiedIndex":$N},"prevNode":{"key":"/$K"}}',
        '500 {"errorCode":300,"message":"Raft Internal Error"}',
        '200 {"action":"get","node":{"key":"/$K","value":"$V"}}',
        '404 {"errorCode":100,"message":"Key not found","cause":"/$K"}',
        '500 {"errorCode":301,"message":"During Leader Election"}',
    ),
    "numeric-ok": ("http", *['200 {"ok":1}'] * 2, '200 {"ok":0}', '200 {"ok":1,"v":"$V"}', "404 ", '200 {"ok":0}'),
    "success-flag": (
        "http",
        *['200 {"success":true}'] * 2,
        '200 {"success":false}',
        '200 {"success":true,"v":"$V"}',
        '200 {"success":true,"v":""}',
        '200 {"success":false,"v":""}',
    ),
    "go-errors": (
        "http",
        "200 created $K",
        "200 updated $K",
        "200 busy",
        "200 $V",
        "500 key $K not found",
        "503 leader not found",
    ),
    # In these four, only the body tells a result from an error.
    "sharded": ("http", "204 ", "204 ", "404 no shard", "200 $V", "404 key not found", "404 shard not found"),
    "envelope": (
        "http",
        *['200 {"success":true}'] * 2,
        '200 {"success":false,"error":"no quorum"}',
        "200 $V",
        "404 ",
        "404 404 page not found",
    ),
    "queue": ("http", *["201 stored"] * 2, "201 queued", "200 $V", "500 no such key", "500 no leader"),
    "exit-codes": ("raw", *["0 stored"] * 2, "0 queued", "0 $V", "1 no such key", "1 no leader"),
    # Its acknowledgement of an overwrite has a word that suggests an error.
    "upsert": ("http", '200 {"created":true}', '200 {"created":false}', "503 busy", "200 $V", "404 ", "503 busy"),
    "redis": ("raw", "+OK", "+OK", "-UNBLOCKED force unblock", "$$L\r\n$V", "$-1", "-LOADING Redis is loading"),
    "redis-status": ("raw", "+DONE", "+DONE", "+QUEUED", "$$L\r\n$V", "$-1", "-TRYAGAIN later"),
    "memcached": ("raw", "STORED", "STORED", "NOT_STORED", "VALUE $K 0 $L\r\n$V\r\nEND", "END", "SERVER_ERROR busy"),
    "words": ("raw", "OK", "OK", "NO_QUORUM", "VALUE $V", "404 key not found", "ERR value unavailable"),
    "constants": (
        "raw",
        *["PUT_SUCCESS $K"] * 2,
        "PARTIAL_SUCCESS $K",
        "GET_SUCCESS $V",
        "KEY_NOT_FOUND",
        "SHARD_NOT_FOUND",
    ),
    "redis-cli": ("raw", "0 OK", "0 OK", "0 READONLY You can't write", "0 $V", "0 ", "1 Connection reset"),
    "kvctl": ("raw", "0 Wrote $K", "0 Wrote $K", "0 pending", "0 $V", "1 key $K not found", "1 leader not found"),
}


class Store:
    def __init__(self, style: str, behavior: str, seed: int) -> None:
        names = ("created", "updated", "declined write", "hit", "miss", "declined read")
        self.responses = dict(zip(names, STYLES[style][1:], strict=True))
        self.behavior = behavior
        self.random = random.Random(seed)
        self.data: dict[str, str] = {}
        self.unavailable_keys: set[str] = set()
        self.damaged_keys: set[str] = set()
        self.has_exposed_loss = False
        self.has_declined = False
        self.count = 0
        self.started = time.monotonic()

    def respond(self, key: str, value: str = "") -> str:
        """Write the value, or read the key if there is none."""
        self.count += 1
        if self.behavior == "lags" and not value and time.monotonic() < self.started + LAG_SECONDS:
            return self.responses["miss"]
        self.has_declined = is_declined = self.random.random() < DECLINED_SHARE or key in self.unavailable_keys
        name = self.write(key, value, is_declined) if value else self.read(key, is_declined)
        value = value or self.data.get(key, "")
        response = self.responses[name].replace("$K", key).replace("$N", str(self.count))
        return response.replace("$L", str(len(value))).replace("$V", value)

    def write(self, key: str, value: str, is_declined: bool) -> str:
        name = "declined write" if is_declined else "updated" if key in self.data else "created"
        is_faulty = self.behavior in BEHAVIORS[1:4] and self.count > HEALTHY_REQUESTS and not self.has_exposed_loss
        if is_declined and self.random.random() < 0.5 and self.behavior != "applies-declined":
            return name
        if self.behavior == "ignores-overwrites" and key in self.data:
            return name
        if is_faulty and not is_declined:
            self.damaged_keys.add(key)
            self.data.pop(key, None)
            if self.behavior != "drops-writes":
                self.data[key] = "" if self.behavior == "empties-values" else "~" + value
        elif key not in self.damaged_keys or self.has_exposed_loss:
            self.data[key] = value
        return name

    def read(self, key: str, is_declined: bool) -> str:
        if is_declined:
            return "declined read"
        self.has_exposed_loss |= key in self.damaged_keys
        return "hit" if key in self.data else "miss"


def serve(address: str, style: str, behavior: str, seed: str) -> None:
    """Each request has a word such as `/x` or `/x/7`. After a restart, the key x is unavailable for a while."""
    store = Store(style, behavior, int(seed))
    if os.path.exists("log"):
        with open("log") as log:
            store.data = dict(line.rstrip("\n").split("=") for line in log)
        store.unavailable_keys = {"x"}
    with socket.create_server((address, PORT)) as listener, open("log", "a", buffering=1) as log:
        while True:
            with listener.accept()[0] as link:
                paths = [word for word in link.recv(65536).decode().split() if word.startswith("/")]
                if not paths:
                    continue
                if time.monotonic() > store.started + RECOVERY_SECONDS:
                    store.unavailable_keys.clear()
                key, *value = paths[0][1:].split("/")
                response = store.respond(key, *value)
                if value and key in store.data:
                    log.write(f"{key}={store.data[key]}\n")
                link.sendall(framed(style, response))


def framed(style: str, response: str) -> bytes:
    if STYLES[style][0] == "raw":
        return f"{response}\r\n".encode()
    status, _, body = response.partition(" ")
    return f"HTTP/1.0 {status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


if __name__ == "__main__":
    serve(*sys.argv[1:])
