"""dqlite, the replicated SQLite. The clients speak its wire protocol, and run transactions.

    splitbrain run benchmarks/databases/servers/dqlite.py

The server is `dqlite-benchmark` of go-dqlite, which without `--driver` is only a member of the cluster.

dqlite does not promise that reads are fresh, because a leader answers them without asking its followers. The clients
therefore put a write into each transaction, unless you pass `-o reads=local`. With `-o log=long`, the servers begin
with a snapshot.
"""

import json
import random
import struct
import time
from contextlib import closing, suppress
from typing import cast

from splitbrain import Adapter, Invocation, Refused, Site, Unknown, Value, external

LEADER, OPEN, EXECUTE, QUERY = 0, 3, 8, 9  # request types
FAILURE = 0  # a response type
BUSY = 5  # SQLite's error code if another transaction writes. The statement has not run (dqlite's src/leader.c).
VERSION = 1
WORD = 8
HEADER = struct.Struct("<IB3x")  # the number of words that follow, and the type

VOTERS = 3
ENTRIES_PER_SNAPSHOT = 1024
STARTUP_TIMEOUT_SECONDS = 365 * 86_400  # longer than all the time that a run can skip
BACKOFF_SECONDS = (0.02, 0.05, 0.2)  # the maximum backoff before each retry of a busy transaction

Step = tuple[str, int, Value]

SCHEMA = """
CREATE TABLE IF NOT EXISTS lists (key, element);
CREATE INDEX IF NOT EXISTS keys ON lists (key);
CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS count"""
COUNT = "UPDATE counter SET count = count + 1;"


def encoded(field: int | str) -> bytes:
    if isinstance(field, int):
        return field.to_bytes(WORD, "little")
    return field.encode() + bytes(WORD - len(field) % WORD)


def text_at(response: bytes, word: int) -> str:
    return response[word * WORD :].partition(b"\0")[0].decode()


class Link:
    """A connection to one server."""

    def __init__(self, site: Site) -> None:
        with site.connect() as socket:
            self.stream = socket.makefile("rwb")
        self.stream.write(encoded(VERSION))

    def request(self, request: int, *fields: int | str) -> bytes:
        body = b"".join(map(encoded, fields))
        self.stream.write(HEADER.pack(len(body) // WORD, request) + body)
        self.stream.flush()
        words, kind = HEADER.unpack(self.read(HEADER.size))
        response = self.read(words * WORD)
        if kind == FAILURE:
            raise (Refused if response[0] == BUSY else Unknown)(text_at(response, 1))
        return response

    def read(self, size: int) -> bytes:
        data = self.stream.read(size)
        if len(data) < size:
            raise Unknown("the server has closed the connection")
        return data

    def close(self) -> None:
        self.stream.close()


def leader_known_to(site: Site) -> Site | None:
    """Only a voter names the leader."""
    with closing(Link(site)) as link:
        endpoint = text_at(link.request(LEADER, 0), 1)
    return next((each for each in site.servers() if each.endpoint == endpoint), None)


def find_leader(site: Site) -> Site:
    for server in (site, *site.others):
        with suppress(OSError):
            if leader := leader_known_to(server):
                return leader
    raise Refused("no server knows a leader")


class Client(Link):
    """A connection to the leader, which alone runs statements."""

    def __init__(self, site: Site) -> None:
        super().__init__(find_leader(site))
        self.request(OPEN, "test", 0, "")
        self.logs_reads = site.options["reads"] == "logged"

    def invoke(self, op: Invocation) -> Value:
        steps = cast(tuple[Step, ...], op.input)
        for pause in BACKOFF_SECONDS:
            with suppress(Refused):  # It is safe to repeat a transaction that certainly had no effect.
                return self.transact(steps)
            time.sleep(random.uniform(0, pause))
        return self.transact(steps)

    def transact(self, steps: tuple[Step, ...]) -> tuple[Step, ...]:
        self.execute("BEGIN")
        try:
            done = tuple(self.perform(*step) for step in steps)
            if self.logs_reads and all(f == "r" for f, _, _ in steps):
                self.execute(COUNT)
            self.execute("COMMIT")
        except Refused:
            self.execute("ROLLBACK")
            raise
        return done

    def perform(self, f: str, key: int, element: Value) -> Step:
        if f == "append":
            self.execute(f"INSERT INTO lists VALUES ({key}, {element})")
            return f, key, element
        rows = f"SELECT element FROM lists WHERE key = {key} ORDER BY rowid"
        query = f"SELECT json_group_array(element) AS list FROM ({rows})"  # SQLite before 3.44 cannot sort in it
        row = self.request(QUERY, 0, query)  # three words come first: the number of columns, a name, and a type
        return f, key, json.loads(text_at(row, 3))

    def execute(self, statements: str) -> None:
        self.request(EXECUTE, 0, statements)


class Dqlite(Adapter):
    programs = ("dqlite-benchmark",)
    ports = (9001,)
    failover = "10s"

    def commands(self, site: Site) -> list[list[str]]:
        options = ["--dir", ".", "--db", site.endpoint, "--cluster-timeout", str(STARTUP_TIMEOUT_SECONDS)]
        join = [] if site.first else ["--join", site.servers()[0].endpoint]
        return [[site.binary("dqlite-benchmark"), *options, *join]]

    def set_up(self, site: Site) -> None:
        voters = [each for each in site.servers() if leader_known_to(each)]
        if len(voters) < min(VOTERS, len(site.servers())):
            raise Refused("too few servers have become voters")
        with closing(Client(site)) as client:
            client.execute(SCHEMA)
            if site.options["log"] == "long":
                client.execute(COUNT * ENTRIES_PER_SNAPSHOT)

    def connect(self, site: Site) -> Client:
        return Client(site)

    def role(self, site: Site) -> str:
        leader = leader_known_to(site)
        return "leader" if leader and leader.name == site.name else "follower"


system = external(
    "dqlite",
    "a cluster of dqlite",
    Dqlite(),
    workloads=("append",),
    options={"reads": ("logged", "local"), "log": ("short", "long")},
)
