"""A key-value store with manual leadership transfer. Usage: handover_store.py HOST:PORT CLUSTER [BUG]

    GET /kv/KEY, PUT /kv/KEY  Read or write a one-line value. Followers respond with 409.
    GET /role                 Respond with "leader" or "follower".
    POST /step-down           Start a handover, and respond without waiting for it. Followers respond with 409.
    POST /take-over/EPOCH     Internal: receive leadership and the data.
    SIGTERM                   Finish the current state change, and exit with 0.

CLUSTER lists all endpoints, separated by commas. The leader of an epoch is CLUSTER[epoch % size]. Only the leader has
current data, and there is no automatic failover. Disk errors are not handled. A handover has three steps:

1. The leader persists the next epoch and a pending flag. It is now a follower.
2. It sends the epoch and its data to the next server, and retries until that succeeds, even after a restart.
3. The next server persists both if the epoch is new, and acknowledges in any case. The sender clears its flag.

Bugs:
    serve-during-handover  The old leader serves clients until the acknowledgment arrives. Writes after it sent the
                           data are lost, and its reads can be stale.
    duplicate-handover     The receiver rejects only older epochs. A retry after a lost acknowledgment or a restart
                           installs the data again, which reverts the new leader's writes.
"""

import os
import signal
import sys
import threading

from mini_http import post, serve

BUGS = ("serve-during-handover", "duplicate-handover")
RETRY_SECONDS = 0.2


def encode(data):
    return "".join(f"{key} {value}\n" for key, value in data.items())


def decode(text):
    return dict(line.split(" ", 1) for line in text.split("\n")[:-1])


def sync_directory():
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


class Store:
    def __init__(self, endpoint, cluster, bug):
        self.endpoint, self.cluster, self.bug = endpoint, cluster, bug
        self.lock = threading.Condition()
        self.epoch, self.pending, self.data = 0, False, {}
        if os.path.exists("state"):
            with open("state", "rb") as file:
                epoch, pending = file.readline().split()
                self.epoch, self.pending, self.data = int(epoch), pending == b"True", decode(file.read().decode())
            sync_directory()  # a killed process may have left an unsynced rename

    def save(self):
        with open("state.tmp", "wb") as file:
            file.write(f"{self.epoch} {self.pending}\n{encode(self.data)}".encode())
            file.flush()
            os.fsync(file.fileno())
        os.rename("state.tmp", "state")
        sync_directory()

    def leader(self):
        return self.cluster[self.epoch % len(self.cluster)]

    def is_serving(self):
        return self.leader() == self.endpoint or (self.pending and self.bug == "serve-during-handover")

    def respond(self, method, path, body):
        with self.lock:
            if (method, path) == ("GET", "/role"):
                return 200, "leader" if self.is_serving() else "follower"
            if (method, path) == ("POST", "/step-down"):
                return self.step_down()
            if method == "POST" and path.startswith("/take-over/"):
                return self.take_over(int(path.removeprefix("/take-over/")), decode(body))
            if method not in ("GET", "PUT") or not path.startswith("/kv/") or "\n" in body:
                return 400, "bad request"
            if not self.is_serving():
                return 409, "not the leader"
            if method == "GET":
                return (200, self.data[path]) if path in self.data else (404, "")
            self.data[path] = body
            self.save()
            return 200, "OK"

    def step_down(self):
        if self.leader() != self.endpoint:
            return 409, "not the leader"
        self.epoch, self.pending = self.epoch + 1, True
        self.save()
        self.lock.notify()
        return 200, "OK"

    def take_over(self, epoch, data):
        if epoch > self.epoch or (epoch == self.epoch and self.bug == "duplicate-handover"):
            # A newer epoch also proves that this server's own handover has arrived.
            self.epoch, self.pending, self.data = epoch, False, data
            self.save()
        return 200, "OK"

    def send_handovers(self):
        while True:
            with self.lock:
                self.lock.wait_for(lambda: self.pending)
                successor, epoch, body = self.leader(), self.epoch, encode(self.data)
            status = post(successor, f"/take-over/{epoch}", body)
            with self.lock:
                if status != 200:
                    self.lock.wait(RETRY_SECONDS)
                elif self.epoch == epoch:  # otherwise, leadership has returned in the meantime
                    self.pending = False
                    self.save()

    def shut_down(self, *_):
        with self.lock:
            os._exit(0)


def main(endpoint, cluster, bug=None):
    if bug not in (None, *BUGS):
        sys.exit(f"unknown bug: {bug}")
    store = Store(endpoint, cluster.split(","), bug)
    signal.signal(signal.SIGTERM, store.shut_down)
    threading.Thread(target=store.send_handovers, daemon=True).start()
    serve(endpoint, store.respond)


if __name__ == "__main__":
    main(*sys.argv[1:])
