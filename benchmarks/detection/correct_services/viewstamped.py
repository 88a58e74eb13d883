"""Viewstamped Replication of a store of strings, on an append-only log with checksums.

Source: Liskov and Cowling, "Viewstamped Replication Revisited" (2012). The paper keeps its state in memory and has a
protocol for recovery. Here a replica syncs its state before it speaks of it, so a restart only loses messages.

The number of a view names its primary. The primary puts each operation, reads too, into its log, and answers when a
majority has it. If the primary falls silent, the replicas move to the next view. The new primary collects the logs of
a majority and adopts the longest one from the latest view in which any of them worked.

Why it is linearizable: a majority that committed an operation meets the majority of every later view change, and
a replica that has moved on accepts nothing from older views. So each later view begins with that operation in the
same place. Clocks decide only when a view change begins. It is live while a majority can talk.
"""

import asyncio
import json
import os
import random
import time
import zlib
from asyncio import StreamReader, StreamWriter
from contextlib import closing, suppress
from typing import Any

from splitbrain import SECOND, Invocation, Refused, Site, Tolerance, Value, minority, service

HEARTBEAT = 1.0  # seconds, like all times here
PATIENCE = 3.0  # for a silent primary, and for a view change
CONNECT_TIMEOUT = 1.0
CLIENT_TIMEOUT = 2.0
CLIENT_BACKOFF = 1.0
LONGEST_LINE = 2**26  # a view change sends whole logs

Operation = list[Any]  # [name, key, argument]


def encode(message: object) -> bytes:
    return json.dumps(message).encode() + b"\n"


class Journal:
    """What a replica must not forget. Each change is one line of a file, so it happens wholly or not at all."""

    def __init__(self, directory: str) -> None:
        self.view = 0
        self.normal_view = 0  # the latest view whose log we have adopted
        self.log: list[Operation] = []
        self.file = open(os.path.join(directory, "journal"), "a+b")  # noqa: SIM115 - open until the power cut
        self.recover()
        descriptor = os.open(directory, os.O_RDONLY)
        os.fsync(descriptor)  # or the name of a new file could be lost
        os.close(descriptor)

    def recover(self) -> None:
        """Replay the file. Only its last line can be damaged, and nobody has heard of that one."""
        self.file.seek(0)
        intact = 0
        for line in self.file.readlines():
            checksum, _, body = line.partition(b" ")
            if not body.endswith(b"\n") or checksum != b"%08x" % zlib.crc32(body):
                break
            self.apply(**json.loads(body))
            intact += len(line)
        self.file.truncate(intact)
        os.fsync(self.file.fileno())

    def write(self, **change: Any) -> None:
        body = encode(change)
        self.file.write(b"%08x %s" % (zlib.crc32(body), body))
        self.file.flush()
        os.fsync(self.file.fileno())
        self.apply(**change)

    def apply(self, view: int, log: list[Operation] | None = None, more: list[Operation] | None = None) -> None:
        self.view = view
        if log is not None:
            self.normal_view, self.log = view, list(log)
        if more:
            self.log += more


class Link:
    """Carries messages to one peer. It may lose some, because the protocol repeats all that matters."""

    def __init__(self, host: str, port: int) -> None:
        self.host, self.port = host, port
        self.queue: asyncio.Queue[bytes] = asyncio.Queue(maxsize=64)

    def send(self, message: object) -> None:
        if self.queue.full():
            self.queue.get_nowait()  # the oldest message is worth the least
        self.queue.put_nowait(encode(message))

    async def run(self) -> None:
        while True:
            with suppress(OSError):  # which includes TimeoutError
                await self.connect_and_send(await self.queue.get())

    async def connect_and_send(self, data: bytes) -> None:
        async with asyncio.timeout(CONNECT_TIMEOUT):
            reader, writer = await asyncio.open_connection(self.host, self.port)
        with closing(writer):
            while not reader.at_eof():
                writer.write(data)
                async with asyncio.timeout(PATIENCE):
                    await writer.drain()
                data = await self.queue.get()


class Replica:
    def __init__(self, name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
        self.name, self.peers = name, sorted(peers)
        self.majority = len(peers) // 2 + 1
        self.links = {peer: Link(peer, port) for peer in self.peers if peer != name}
        self.disk = Journal(directory)
        self.values: dict[str, str] = {}
        self.executed = 0  # so many operations of the log are committed and applied to `values`
        self.waiting: dict[int, asyncio.Future[dict[str, Any]]] = {}  # clients, by their place in the log
        self.reset_view()

    def reset_view(self) -> None:
        """Forget all that belongs to one view."""
        self.heard = time.monotonic()
        self.lengths: dict[str, int] = {}  # how much of the log each backup has confirmed
        self.changing = {self.name}  # who is known to have left the older views
        self.offers: dict[str, tuple[int, list[Operation]]] = {}
        for client in self.waiting.values():
            client.set_result({"unknown": "the view changed"})  # the next view may keep the operation or drop it
        self.waiting.clear()

    @property
    def primary(self) -> str:
        return self.peers[self.disk.view % len(self.peers)]

    @property
    def normal(self) -> bool:
        return self.disk.normal_view == self.disk.view

    @property
    def leads(self) -> bool:
        return self.normal and self.primary == self.name

    def send(self, peer: str, kind: str, **fields: Any) -> None:
        self.links[peer].send({"kind": kind, "sender": self.name, "view": self.disk.view, **fields})

    def receive(self, kind: str, sender: str, view: int, **fields: Any) -> None:
        """Hand a message to its handler, which can rely on it being of our view."""
        if view > self.disk.view:
            self.enter_view(view)
        if view == self.disk.view:
            getattr(self, f"on_{kind}")(sender, **fields)

    def tick(self) -> None:
        overdue = time.monotonic() - self.heard > PATIENCE
        if self.leads:
            self.replicate()
        elif overdue and (self.normal or len(self.changing) >= self.majority):
            # A replica that is alone stays in its view change, so that its view does not run away.
            self.enter_view(self.disk.view + 1)
        elif not self.normal:
            self.announce_view_change()

    # Normal operation

    async def submit(self, operation: Operation) -> dict[str, Any]:
        if not self.leads:
            return {"redirect": self.primary if self.normal else None}
        self.disk.write(view=self.disk.view, more=[operation])
        answer = self.waiting[len(self.disk.log) - 1] = asyncio.get_running_loop().create_future()
        self.replicate()
        self.commit()
        return await answer

    def replicate(self) -> None:
        """Send each backup what it has not confirmed. With nothing to send, this is the heartbeat."""
        for peer in self.links:
            start = self.lengths.get(peer, 0)
            self.send(peer, "prepare", start=start, operations=self.disk.log[start:], committed=self.executed)

    def on_prepare(self, sender: str, start: int, operations: list[Operation], committed: int) -> None:
        self.heard = time.monotonic()
        if not self.normal:
            self.send(sender, "get_state")  # we missed the start of this view, so our log may differ
            return
        # Within a view our log is a prefix of the primary's, and we have confirmed at least `start` operations.
        if more := operations[len(self.disk.log) - start :]:
            self.disk.write(view=self.disk.view, more=more)
        self.send(sender, "prepare_ok", length=len(self.disk.log))
        self.execute(committed)

    def on_prepare_ok(self, sender: str, length: int) -> None:
        self.lengths[sender] = max(length, self.lengths.get(sender, 0))
        self.commit()

    def commit(self) -> None:
        lengths = sorted([len(self.disk.log), *self.lengths.values()], reverse=True)
        if len(lengths) >= self.majority:
            self.execute(lengths[self.majority - 1])

    def execute(self, committed: int) -> None:
        while self.executed < committed:
            name, key, argument = self.disk.log[self.executed]
            value = self.values.get(key, "")
            if name != "get":
                self.values[key] = value + argument if name == "append" else argument
            if client := self.waiting.pop(self.executed, None):
                client.set_result({"output": value if name == "get" else None})
            self.executed += 1

    # View changes

    def enter_view(self, view: int) -> None:
        self.disk.write(view=view)  # a promise to ignore older views, which must outlast a restart
        self.reset_view()
        self.announce_view_change()

    def announce_view_change(self) -> None:
        for peer in self.links:
            self.send(peer, "start_view_change")
        self.offer_log()

    def on_start_view_change(self, sender: str) -> None:
        if not self.normal and sender not in self.changing:
            self.changing.add(sender)
            self.offer_log()

    def offer_log(self) -> None:
        if len(self.changing) >= self.majority and self.primary != self.name:
            self.send(self.primary, "do_view_change", normal_view=self.disk.normal_view, log=self.disk.log)

    def on_do_view_change(self, sender: str, normal_view: int, log: list[Operation]) -> None:
        if self.normal:
            return
        self.offers[sender] = (normal_view, log)
        self.offers[self.name] = (self.disk.normal_view, self.disk.log)
        if len(self.offers) >= self.majority:
            # A later view beats a longer log, whose tail that view may have replaced.
            _, best = max(self.offers.values(), key=lambda offer: (offer[0], len(offer[1])))
            self.disk.write(view=self.disk.view, log=best)
            for peer in self.links:
                self.send(peer, "start_view", log=self.disk.log)

    def on_get_state(self, sender: str) -> None:
        self.send(sender, "start_view", log=self.disk.log)

    def on_start_view(self, sender: str, log: list[Operation]) -> None:
        if not self.normal:  # a late copy must not shorten a log that we have confirmed
            self.disk.write(view=self.disk.view, log=log)
            self.heard = time.monotonic()
            self.send(sender, "prepare_ok", length=len(log))

    async def serve(self, reader: StreamReader, writer: StreamWriter) -> None:
        """Read from a peer or a client. Only clients get answers on the same connection."""
        with closing(writer), suppress(OSError, EOFError):
            while True:
                message = json.loads(await reader.readuntil())
                if "operation" in message:
                    writer.write(encode(await self.submit(message["operation"])))
                else:
                    self.receive(**message)


replica: Replica | None = None


async def main(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    global replica
    replica = Replica(name, port, peers, directory)
    server = await asyncio.start_server(replica.serve, "0.0.0.0", port, limit=LONGEST_LINE)
    async with server, asyncio.TaskGroup() as tasks:
        for link in replica.links.values():
            tasks.create_task(link.run())
        while True:
            await asyncio.sleep(HEARTBEAT)
            replica.tick()


def leads() -> bool:
    return replica is not None and replica.leads


class Session:
    """Follows redirects. It sends an operation again only if the last server has certainly not taken it."""

    async def open(self, site: Site) -> None:
        self.sites = {server.name: server for server in site.servers()}
        self.target: str | None = None
        self.writer: StreamWriter | None = None

    async def invoke(self, op: Invocation) -> Value:
        for _ in range(len(self.sites) + 1):
            if self.writer is None and not await self.connect():
                continue
            answer = await self.ask([op.f, op.key, op.input])
            if "output" in answer:
                return answer["output"]
            if "unknown" in answer:
                raise ConnectionError(answer["unknown"])
            await self.close()
            self.target = answer["redirect"]
        await asyncio.sleep(CLIENT_BACKOFF)  # a view change takes seconds, so asking again at once is no use
        raise Refused("no primary was found")

    async def connect(self) -> bool:
        # Without a hint any server will do. Always beginning with the same one would fail while it is away.
        site = self.sites[self.target or random.choice(list(self.sites))]
        self.target = None
        with suppress(OSError):
            async with asyncio.timeout(CONNECT_TIMEOUT):
                self.reader, self.writer = await asyncio.open_connection(site.address, site.port, limit=LONGEST_LINE)
        return self.writer is not None

    async def ask(self, operation: Operation) -> dict[str, Any]:
        assert self.writer is not None
        self.writer.write(encode({"operation": operation}))
        async with asyncio.timeout(CLIENT_TIMEOUT):
            return json.loads(await self.reader.readuntil())

    async def close(self) -> None:
        if self.writer is not None:
            self.writer.close()
            self.writer = None


def everyone(servers: int) -> int:
    return servers


system = service(
    "viewstamped",
    main,
    Session,
    workloads="kv",
    servers=3,
    tolerance=Tolerance(
        kill=everyone, pause=everyone, crash=minority, reorder=True, torn=True, drift=0.25, jump=3600 * SECOND
    ),
    leads=leads,
    failover="12s",  # two turns of PATIENCE + HEARTBEAT, if the next primary is away too, on slow clocks
    liveness="30s",
    defaults={"timeout": 3 * SECOND},
    summary="Viewstamped Replication on a log with checksums",
    note="a replica that loses its disk forgets its promises",
)
