"""A ZooKeeper follower does not sync its snapshot after a TRUNC, so a power failure loses an acknowledged write.

With `--control`, the script syncs that snapshot, and the write stays.
"""

import re
import signal
import socket
import struct
import subprocess
import sys

from harness import HOST, ext4, repeat, until
from zookeeper_cluster import ZooKeeper

CREATE, EXISTS, NO_NODE, ALL_PERMISSIONS = 1, 3, -101, 31


def sized(data):
    return struct.pack(">i", len(data)) + data


class Session:
    """A client that never reconnects or expires, so it adds no transactions at unexpected times."""

    def __init__(self, server):
        self.stream = socket.create_connection((HOST, server.port), timeout=30).makefile("rwb")
        self.send(struct.pack(">iqiq", 0, 0, 600_000, 0) + sized(bytes(16)))
        self.receive()

    def send(self, message):
        self.stream.write(sized(message))
        self.stream.flush()

    def receive(self):
        return self.stream.read(*struct.unpack(">i", self.stream.read(4)))

    def error(self):
        return struct.unpack_from(">iqi", self.receive())[2]

    def begin_create(self, path):
        acl = struct.pack(">ii", 1, ALL_PERMISSIONS) + sized(b"world") + sized(b"anyone")
        self.send(struct.pack(">ii", 1, CREATE) + sized(path.encode()) + sized(b"") + acl + struct.pack(">i", 0))

    def create(self, path):
        self.begin_create(path)
        assert self.error() == 0

    def exists(self, path):
        self.send(struct.pack(">ii", 1, EXISTS) + sized(path.encode()) + b"\0")
        return {0: True, NO_NODE: False}[self.error()]


def wait_for(leader, *followers):
    until(lambda: leader.mode() == "leader" and all(server.mode() == "follower" for server in followers))


def znodes(server):
    return list(filter(Session(server).exists, ("/a", "/b", "/c")))


def cause_truncation(n1, n2, n3):
    """Creates /a and /b. Then n2 leads, and sends n3 a TRUNC, followed by the transaction of /b."""
    wait_for(n2.start(), n1.start())
    session = Session(n2)
    n1.send(signal.SIGSTOP)
    session.begin_create("/uncommitted")  # Only n2 logs this proposal, so it needs a SNAP when it returns.
    until(lambda: b"/uncommitted" in (n2.data / "log.100000001").read_bytes())
    n2.send(signal.SIGSTOP)  # A restart would begin a second log file, and n2 would later send a SNAP, not a TRUNC.
    n1.kill()

    wait_for(n1.start(), n3.start())
    session = Session(n1)
    session.create("/a")
    n2.send(signal.SIGCONT)
    wait_for(n1, n2, n3)  # n2 gets /a in a snapshot, which leaves a gap in its log.
    n3.kill()
    session.create("/b")

    n1.kill()
    wait_for(n2, n3.start())  # The last transaction of n3 is in that gap.


def steps(folder):
    with ext4(folder / "n3") as cut_power:
        n1, n2, n3 = ZooKeeper.cluster(folder)
        subprocess.run(["sync", "--file-system", n3.folder], check=True)
        cause_truncation(n1, n2, n3)
        Session(n3).create("/c")
        print("acknowledged: /a, /b and /c")
        truncation = re.search(r"Truncating log.*?Snapshotting: \w+ to (\S+)", n3.log.read_text(), re.DOTALL)
        if not truncation:
            raise RuntimeError("n3 has not received a TRUNC")
        snapshot, before = n3.folder / truncation[1], znodes(n3)
        print(f"after the TRUNC, n3 has {before}, and {snapshot.name} has {snapshot.stat().st_size} bytes")
        if "--control" in sys.argv:
            subprocess.run(["sync", snapshot], check=True)

        cut_power()
        print(f"after the power failure, {snapshot.name} has {snapshot.stat().st_size} bytes")
        wait_for(n3.start(), n2.start())
        after = znodes(n3)
        print(f"n3 is the leader and has {after}; n2 has {znodes(n2)}")
        return "/b" in before and "/b" not in after


repeat(steps, "java", "mkfs.ext4")
