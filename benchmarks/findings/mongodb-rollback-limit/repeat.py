"""MongoDB counts the downtime of a replica set as data to roll back, and aborts."""

import json
import time
from contextlib import suppress

from harness import HOST, Server, free_port, kill_all, repeat, until
from pymongo import MongoClient
from pymongo.errors import PyMongoError

LIMIT, DOWNTIME = 10, 15
SUMMARY, FAILURE = 21612, 21128  # the ids of two messages in the log


class Member(Server):
    def __init__(self, folder):
        self.port = free_port()
        super().__init__(
            folder,
            *("mongod", "--replSet", "set", "--dbpath", folder, "--oplogSize", 50, "--wiredTigerCacheSizeGB", 0.25),
            *("--bind_ip", HOST, "--port", self.port, "--nounixsocket"),
            *("--setParameter", f"rollbackTimeLimitSecs={LIMIT}"),
        )

    def ask(self, command):
        with suppress(PyMongoError), MongoClient(HOST, self.port, directConnection=True, timeoutMS=2000) as client:
            return client.admin.command(command)
        return {}

    def write(self, copies):
        """Waits until this member is the primary, and has written a document."""
        concern = {"w": copies, "j": True}
        insert = {"insert": "things", "documents": [{}], "writeConcern": concern}
        until(lambda: (answer := self.ask(insert)).get("n") and "writeConcernError" not in answer)

    def logged(self, number):
        lines = self.log.read_text().split("\n")[:-1]
        return next((json.loads(line)["attr"] for line in lines if f'"id":{number},' in line), None)


def aborts(folder, order):
    a, b, arbiter = members = [Member(folder / name).start() for name in ("a", "b", "arbiter")]
    until(lambda: all(member.ask("ping") for member in members))
    hosts = [{"_id": i, "host": f"{HOST}:{it.port}", "arbiterOnly": it is arbiter} for i, it in enumerate(members)]
    settings = {"electionTimeoutMillis": 1000, "heartbeatIntervalMillis": 200, "catchUpTimeoutMillis": 0}
    a.ask({"replSetInitiate": {"_id": "set", "members": hosts, "settings": settings}})
    until(lambda: next((it for it in (a, b) if it.ask("hello").get("isWritablePrimary")), None)).write(copies=2)
    time.sleep(3)  # The writes with which a new set begins reach both members.
    kill_all()
    time.sleep(DOWNTIME)
    arbiter.start()
    for name in order:
        member = {"a": a, "b": b}[name]
        member.start().write(copies=1)
        member.kill()
    a.start().write(copies=1)
    b.start()
    summary = until(lambda: b.logged(SUMMARY))
    time.sleep(3)
    print(f"primaries after the downtime: {', '.join(order)}, a")
    print("  common point:", time.strftime("%T", time.gmtime(summary["commonPoint"]["ts"]["$timestamp"]["t"])))
    for field in ("firstOpWallClockTimeAfterCommonPoint", "lastWallClockTimeRolledBack"):
        print(f"  {field}:", summary[field]["$date"][11:19])
    print("  entries to roll back:", summary["totalEntriesRolledBackIncludingNoops"])
    failure = b.logged(FAILURE)
    print("  b", f"has ended: {failure['error']['errmsg']}" if failure and b.has_ended() else "runs")
    kill_all()
    return bool(failure)


def steps(folder):
    return [aborts(folder / order, order) for order in ("b", "ab")] == [False, True]


repeat(steps, "mongod")
