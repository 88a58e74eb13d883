"""After a kill in the truncation of its log, dqlite does not start. With `--snapshot` it starts, and loses a write."""

import http.client
import sys
import time
from contextlib import closing, suppress

from harness import HOST, Server, free_port, killed_before, repeat, until, within


class Demo(Server):
    def __init__(self, folder, *join):
        self.port, self.endpoint = free_port(), f"{HOST}:{free_port()}"
        options = "--api", f"{HOST}:{self.port}", "--db", self.endpoint, "--dir", folder
        super().__init__(folder, "dqlite-demo", *options, *join)

    def ask(self, method, key, value=None):
        with closing(http.client.HTTPConnection(HOST, self.port, timeout=2)) as link:
            link.request(method, f"/{key}", value)
            answer = link.getresponse().read().decode().strip()
        return None if answer.startswith("Error") and "no rows" not in answer else answer

    def put(self, key, value):
        until(lambda: self.ask("PUT", key, value))

    def segments(self):
        return sorted(self.folder.glob("*/0*-0*"))


def kill_in_truncation(a, b, c):
    b.kill()
    c.kill()
    with suppress(TimeoutError):
        a.ask("PUT", "key", "no majority has this entry")
    a.kill()
    closed = a.segments()
    a.start()  # A start closes the open segment, and so gives it its final name.
    until(lambda: a.segments() != closed)
    a.kill()
    b.start()
    c.start()
    b.put("key", "the new leader overwrites the entry")
    until(a.start(*killed_before("unlink", a.segments()[-1])).has_ended)
    a.kill()
    print("the old leader was killed, and has the segments", *(each.name for each in a.segments()))


def steps(folder):
    a = Demo(folder / "a").start()
    a.put("key", "first")
    b, c = (Demo(folder / name, "--join", a.endpoint) for name in "bc")
    b.start().put("key", "second")
    c.start().put("key", "third")
    for number in range(1100 if "--snapshot" in sys.argv else 0):
        a.put("key", str(number))
    time.sleep(2)
    kill_in_truncation(a, b, c)
    if within(5, a.start().has_ended):
        print("it does not start:", *[line for line in a.log.read_text().splitlines() if "segment" in line][-1:])
        return True
    c.kill()
    b.put("precious", "acknowledged")
    b.kill()
    for _ in range(2):
        a.kill()
        a.start()
        time.sleep(2)
        print(*(each.name for each in a.segments()))
    c.start()
    print("the acknowledged key is read as:", value := until(lambda: c.ask("GET", "precious")))
    return value != "acknowledged"


repeat(steps, "dqlite-demo", "strace")
