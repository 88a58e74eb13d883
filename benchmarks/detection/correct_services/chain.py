"""Chain replication of a store of strings, with a configuration master. All state is in SQLite.

Source: van Renesse and Schneider, "Chain Replication for Supporting High Throughput and Availability" (2004). The
paper assumes that failures are detected without error. Here the master may be wrong, so it seals a chain before it
replaces it, and reads travel down the whole chain as writes do: a tail alone cannot know that it was replaced.

The first server is the master, and the others are replicas. The head of the chain performs an operation and passes the
key's row on. Each member stores it, and the client gets its answer when the tail has done so. When replicas fall
silent or return, the master seals one member, copies its rows to a new chain, records that chain, and announces it.

Why it is linearizable: the head orders the operations of a key, and each answer rests on a row that every member has
stored. So any one member has all that was answered, and once it is sealed, the old chain answers nothing that it
lacks. Clocks decide only when the master acts.

It is live while the master and one member of the latest chain are up. A whole chain also serves without the master.
Nobody replaces the master, so servers may be killed at any time, but must come back.
"""

import asyncio
import json
import os
import random
import sqlite3
from asyncio import StreamReader, StreamWriter
from contextlib import closing, suppress
from typing import Any

from splitbrain import SECOND, Invocation, Refused, Site, Tolerance, Value, service

PING_INTERVAL = 1.0  # seconds, like all times here
PATIENCE = 3.0  # a server that does not answer in this time counts as away
LONGEST_LINE = 2**26  # a new chain gets all rows in one message

Row = list[Any]  # [key, version, value]
Message = dict[str, Any]


def encode(message: object) -> bytes:
    return json.dumps(message).encode() + b"\n"


async def call(host: str, port: int, kind: str, **fields: Any) -> Message:
    """Send one request, and wait for its answer however long that takes."""
    reader, writer = await asyncio.open_connection(host, port, limit=LONGEST_LINE)
    with closing(writer):
        writer.write(encode([kind, fields]))
        return json.loads(await reader.readuntil())


class Database:
    """Rows and settings. Each method that changes them is one durable transaction."""

    def __init__(self, directory: str) -> None:
        self.sql = sqlite3.connect(os.path.join(directory, "chain.db"))
        self.sql.execute("pragma journal_mode = wal")
        self.sql.execute("pragma synchronous = full")  # with less, a power cut can undo a commit
        self.sql.execute("create table if not exists store (key text primary key, version integer, value text)")
        self.sql.execute("create table if not exists settings (name text primary key, value text)")

    def setting(self, name: str, default: Any) -> Any:
        found = self.sql.execute("select value from settings where name = ?", (name,)).fetchone()
        return json.loads(found[0]) if found else default

    def configure(self, rows: list[Row] | None = None, **settings: Any) -> None:
        """Change settings, and with them replace all rows if any are given."""
        with self.sql:
            for name, value in settings.items():
                self.sql.execute("replace into settings values (?, ?)", (name, json.dumps(value)))
            if rows is not None:
                self.sql.execute("delete from store")
                self.sql.executemany("insert into store values (?, ?, ?)", rows)

    def row(self, key: str) -> Row:
        found = self.sql.execute("select key, version, value from store where key = ?", (key,)).fetchone()
        return list(found or (key, 0, ""))

    def rows(self) -> list[Row]:
        return [list(row) for row in self.sql.execute("select key, version, value from store order by key")]

    def keep_newer(self, row: Row) -> None:
        """Rows may overtake each other. That is harmless, because a newer one includes the effect of the older."""
        if row[1] > self.row(row[0])[1]:
            with self.sql:
                self.sql.execute("replace into store values (?, ?, ?)", row)


class Server:
    """What the master and the replicas have in common. A request of the kind `x` goes to the method `on_x`."""

    def __init__(self, name: str, port: int, directory: str) -> None:
        self.name, self.port = name, port
        self.disk = Database(directory)

    @property
    def announced(self) -> tuple[int, list[str]]:
        """The epoch and the members of the latest chain that we know the master to have recorded."""
        epoch, chain = self.disk.setting("announced", (0, []))
        return epoch, chain

    async def on_locate(self) -> Message:
        _, chain = self.announced
        return {"head": chain[0] if chain else None}

    async def ask(self, peer: str, kind: str, **fields: Any) -> Message:
        """Call another server. Raise an OSError or an EOFError unless it agrees in time."""
        async with asyncio.timeout(PATIENCE):
            answer = await call(peer, self.port, kind, **fields)
        if "refused" in answer:
            raise ConnectionError(answer["refused"])
        return answer

    async def serve(self, reader: StreamReader, writer: StreamWriter) -> None:
        """Answer one request. If the chain breaks, the connection closes without an answer: the outcome is unknown."""
        with closing(writer), suppress(OSError, EOFError):
            kind, fields = json.loads(await reader.readuntil())
            writer.write(encode(await getattr(self, f"on_{kind}")(**fields)))


class Replica(Server):
    @property
    def sealed(self) -> int:
        """We take part in no epoch below this one."""
        return self.disk.setting("sealed", 0)

    def works_in(self, epoch: int) -> bool:
        return epoch == self.disk.setting("installed", None) == self.sealed

    @property
    def leads(self) -> bool:
        # Only the announcement lets a head begin: the master may still abandon a chain that is merely installed.
        epoch, chain = self.announced
        return self.works_in(epoch) and chain[0] == self.name

    async def on_perform(self, name: str, key: str, argument: str | None) -> Message:
        if not self.leads:
            return {"refused": "not the head"}
        epoch, chain = self.announced
        _, version, value = self.disk.row(key)
        if name != "get":
            version, value = version + 1, value + argument if name == "append" else argument
        # A read passes its row on too, because the write that made it may have got stuck on the way.
        await self.store_and_pass_on(epoch, [key, version, value], chain[1:])
        return {"output": value if name == "get" else None}

    async def on_update(self, epoch: int, row: Row, successors: list[str]) -> Message:
        if not self.works_in(epoch):
            return {"refused": "that chain was replaced"}
        await self.store_and_pass_on(epoch, row, successors)
        return {}

    async def store_and_pass_on(self, epoch: int, row: Row, successors: list[str]) -> None:
        # Store first: a head that restarts must not give the same version to another value.
        self.disk.keep_newer(row)
        if successors:
            await self.ask(successors[0], "update", epoch=epoch, row=row, successors=successors[1:])

    async def on_seal(self, epoch: int) -> Message:
        if epoch < self.sealed:
            return {"refused": "a later epoch has begun"}
        self.disk.configure(sealed=epoch)
        return {"rows": self.disk.rows()}

    async def on_install(self, epoch: int, rows: list[Row]) -> Message:
        if epoch < self.sealed or self.works_in(epoch):
            return {"refused": "these rows are out of date"}
        # Our own rows must go, even newer ones: the new head will use their versions again.
        self.disk.configure(rows, sealed=epoch, installed=epoch)
        return {}

    async def on_ping(self, epoch: int, chain: list[str]) -> Message:
        if epoch > self.announced[0]:
            self.disk.configure(announced=(epoch, chain))
        return {}


class Master(Server):
    async def watch(self, replicas: list[str]) -> None:
        while True:
            answered = await asyncio.gather(*map(self.ping, replicas))
            present = [replica for replica, up in zip(replicas, answered, strict=True) if up]
            with suppress(OSError, EOFError):
                if await self.repair(present):
                    continue  # the next pings announce the new chain
            await asyncio.sleep(PING_INTERVAL)

    async def ping(self, replica: str) -> bool:
        epoch, chain = self.announced
        try:
            await self.ask(replica, "ping", epoch=epoch, chain=chain)
        except OSError, EOFError:
            return False
        return True

    async def repair(self, present: list[str]) -> bool:
        """Make a chain of the replicas that are present, if that is needed and possible. Say whether it was done."""
        epoch, chain = self.announced
        survivors = [member for member in chain if member in present]
        wanted = survivors + [replica for replica in present if replica not in chain]
        interrupted = self.disk.setting("attempt", 0) > epoch  # which may have left a member sealed
        if wanted == chain and not interrupted:
            return False
        if not wanted or (chain and not survivors):
            return False  # only a member of the latest chain is sure to have every answered write
        await self.replace_chain(survivors[0] if survivors else None, wanted)
        return True

    async def replace_chain(self, source: str | None, chain: list[str]) -> None:
        """Move the rows of `source` to a new chain. The very first chain has no source."""
        epoch = self.disk.setting("attempt", 0) + 1
        self.disk.configure(attempt=epoch)  # never use an epoch twice, even after a restart
        rows = (await self.ask(source, "seal", epoch=epoch))["rows"] if source else []
        for member in chain:
            await self.ask(member, "install", epoch=epoch, rows=rows)
        self.disk.configure(announced=(epoch, chain))


server: Server | None = None


async def main(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    global server
    master, *replicas = sorted(peers)
    server = (Master if name == master else Replica)(name, port, directory)
    async with await asyncio.start_server(server.serve, "0.0.0.0", port, limit=LONGEST_LINE) as listener:
        await (server.watch(replicas) if isinstance(server, Master) else listener.serve_forever())


def leads() -> bool:
    return isinstance(server, Replica) and server.leads


async def locate_head(site: Site) -> Site | None:
    head = (await call(site.address, site.port, "locate"))["head"]
    return next((other for other in site.servers() if other.name == head), None)


async def ready(site: Site) -> bool:
    return await locate_head(site) is not None


class Session:
    """Asks any server where the head is. It has no timeout of its own, and waits until its caller gives up."""

    async def open(self, site: Site) -> None:
        self.sites = list(site.servers())
        self.head: Site | None = None

    async def invoke(self, op: Invocation) -> Value:
        head = self.head = self.head or await self.find_head()
        answer = await call(head.address, head.port, "perform", name=op.f, key=op.key, argument=op.input)
        if "refused" in answer:
            self.head = None
            raise Refused(answer["refused"])
        return answer["output"]

    async def find_head(self) -> Site:
        with suppress(OSError, EOFError):
            if head := await locate_head(random.choice(self.sites)):
                return head
        raise Refused("no head was found")  # the operation was not sent


def everyone(servers: int) -> int:
    return servers


system = service(
    "chain",
    main,
    Session,
    workloads="kv",
    servers=4,  # the master, and a chain of three
    tolerance=Tolerance(kill=everyone, pause=everyone, reorder=True, torn=True, drift=0.25, jump=3600 * SECOND),
    ready=ready,
    leads=leads,
    failover="10s",  # the rest of one round of pings and the whole next one, on a slow clock
    liveness="20s",
    defaults={"timeout": 2 * SECOND},
    summary="chain replication with a configuration master, on SQLite",
    note="nobody replaces the master or the last member of a chain, so no server may stay away or lose its disk",
)
