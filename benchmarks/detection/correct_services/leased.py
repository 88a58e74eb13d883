"""Registers with a leased leader, which writes to a majority and reads from memory. A log and snapshots keep them.

Source: master leases and snapshots as in Chandra, Griesemer and Redstone, "Paxos Made Live" (2007). Unlike there, no
log is replicated: each key has a version, and a replica keeps the entry with the highest.

A candidate gets a majority to promise its epoch and to send their entries. It stores the newest entry of each key
again, in its own epoch, and then serves. Each second it renews its lease: a replica that grants it votes for nobody
during the next LEASE seconds.

Why it is linearizable: majorities meet, so a new leader sees each acknowledged write, and older leaders can finish no
more writes. A leader counts its lease from before it asked, and shortens it by the drift of clocks, so the lease ends
before another leader can be elected. Leases use the monotonic clock, so the time of day may jump. It is live while a
majority can talk.
"""

import asyncio
import json
import os
import random
import struct
import time
import zlib
from asyncio import StreamReader, StreamWriter
from collections import defaultdict
from contextlib import closing, suppress
from typing import Any

from splitbrain import SECOND, Invocation, Refused, Site, Tolerance, Value, minority, service

LEASE = 4.0  # seconds, like all times here
RENEWAL = 1.0
CALL_TIMEOUT = 2.0
CLIENT_BACKOFF = 1.0
DRIFT = 0.1  # no clock runs faster or slower by more than this share
SAFE_LEASE = LEASE * (1 - DRIFT) / (1 + DRIFT)  # on a slow leader's clock, while the replicas' clocks are fast
RECORDS_PER_SNAPSHOT = 20
LONGEST_LINE = 2**26  # a vote carries all entries
HEADER = struct.Struct(">II")  # the length and the checksum of a record

Epoch = list[Any]  # [number, name of the candidate]
Entry = list[Any]  # [epoch, number of the write in that epoch, value]
Message = dict[str, Any]
NO_EPOCH: Epoch = [0, ""]


def encode(message: object) -> bytes:
    return json.dumps(message).encode() + b"\n"


async def call(host: str, port: int, kind: str, **fields: Any) -> Message:
    """Send a request on a connection of its own, so that an answer cannot be taken for that of another."""
    async with asyncio.timeout(CALL_TIMEOUT):
        reader, writer = await asyncio.open_connection(host, port, limit=LONGEST_LINE)
        with closing(writer):
            writer.write(encode([kind, fields]))
            return json.loads(await reader.readuntil())


class Store:
    """The promised epoch and the entries, as a snapshot and a log of the changes since."""

    def __init__(self, directory: str) -> None:
        self.directory, self.snapshot = directory, os.path.join(directory, "snapshot")
        self.promised = NO_EPOCH
        self.entries: dict[str, Entry] = {}
        self.records = 0
        with suppress(FileNotFoundError), open(self.snapshot, "rb") as file:
            self.merge(*json.load(file))
        self.log = open(os.path.join(directory, "log"), "a+b")  # noqa: SIM115 - open until the power cut
        self.log.seek(0)
        self.replay(self.log.read())
        self.compact()  # this also drops a torn record, and makes the name of a new log durable

    def replay(self, data: bytes) -> None:
        offset = 0
        while offset + HEADER.size <= len(data):
            length, checksum = HEADER.unpack_from(data, offset)
            offset += HEADER.size + length
            body = data[offset - length : offset]
            if not body or len(body) < length or zlib.crc32(body) != checksum:
                return  # each record is synced before the next, so this is the last one and was never acknowledged
            self.merge(*json.loads(body))

    def merge(self, epoch: Epoch, entries: dict[str, Entry]) -> None:
        """Keep the newer of everything. So it is harmless to replay records that the snapshot already has."""
        self.promised = max(self.promised, epoch)
        for key, entry in entries.items():
            if key not in self.entries or entry[:2] > self.entries[key][:2]:
                self.entries[key] = entry

    def write(self, epoch: Epoch, entries: dict[str, Entry]) -> None:
        body = encode([epoch, entries])
        self.log.write(HEADER.pack(len(body), zlib.crc32(body)) + body)
        self.log.flush()
        os.fsync(self.log.fileno())
        self.merge(epoch, entries)
        self.records += 1
        if self.records >= RECORDS_PER_SNAPSHOT:
            self.compact()

    def compact(self) -> None:
        with open(self.snapshot + ".new", "wb") as file:
            file.write(encode([self.promised, self.entries]))
            file.flush()
            os.fsync(file.fileno())
        os.replace(self.snapshot + ".new", self.snapshot)
        descriptor = os.open(self.directory, os.O_RDONLY)
        os.fsync(descriptor)  # the log may go only when the snapshot's name is durable
        os.close(descriptor)
        self.log.seek(0)
        self.log.truncate()
        os.fsync(self.log.fileno())
        self.records = 0


class Replica:
    """Votes, grants leases and stores entries."""

    def __init__(self, directory: str) -> None:
        self.disk = Store(directory)
        # A restart forgets the last lease, so assume that we granted one just now.
        self.bound_until = time.monotonic() + (LEASE if self.disk.promised != NO_EPOCH else 0)

    @property
    def free(self) -> bool:
        return time.monotonic() >= self.bound_until

    def poll(self) -> Message:
        return {"ok": self.free, "promised": self.disk.promised}

    def vote(self, epoch: Epoch) -> Message:
        if not self.free or epoch <= self.disk.promised:
            return {"ok": False}
        self.disk.write(epoch, {})
        return {"ok": True, "entries": self.disk.entries}

    def store(self, epoch: Epoch, entries: dict[str, Entry]) -> Message:
        if epoch < self.disk.promised:
            return {"ok": False}
        if entries or epoch > self.disk.promised:
            self.disk.write(epoch, entries)
        return {"ok": True}

    def renew(self, epoch: Epoch) -> Message:
        answer = self.store(epoch, {})
        if answer["ok"]:
            self.bound_until = time.monotonic() + LEASE
        return answer


class NoMajorityError(ConnectionError):
    """Too few replicas agreed in time. Some may have done what they were asked."""


class Cluster:
    def __init__(self, port: int, peers: tuple[str, ...]) -> None:
        self.port, self.peers = port, peers
        self.calls: set[asyncio.Task[Message]] = set()  # keeps the calls to slow replicas alive

    async def ask_majority(self, kind: str, **fields: Any) -> list[Message]:
        calls = [asyncio.create_task(self.ask(peer, kind, fields)) for peer in self.peers]
        for task in calls:
            self.calls.add(task)
            task.add_done_callback(self.calls.discard)
        agreed = []
        for next_answer in asyncio.as_completed(calls):
            if (answer := await next_answer)["ok"]:
                agreed.append(answer)
            if len(agreed) > len(self.peers) // 2:
                return agreed
        raise NoMajorityError(kind)

    async def ask(self, peer: str, kind: str, fields: Message) -> Message:
        try:
            return await call(peer, self.port, kind, **fields)
        except OSError, EOFError:
            return {"ok": False}


class Leader:
    """One term of office. After any failure it is over for good."""

    def __init__(self, cluster: Cluster, epoch: Epoch, values: dict[str, Any]) -> None:
        self.cluster, self.epoch = cluster, epoch
        self.values = values  # only what a majority has stored
        self.writes = 0
        self.lease_ends = float("-inf")
        self.resigned = False
        self.locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    @property
    def leads(self) -> bool:
        return not self.resigned and time.monotonic() < self.lease_ends

    async def keep_lease(self) -> None:
        try:
            while not self.resigned:
                asked = time.monotonic()  # answers may be slow, but no replica began its lease before this
                await self.cluster.ask_majority("renew", epoch=self.epoch)
                self.lease_ends = asked + SAFE_LEASE
                await asyncio.sleep(RENEWAL)
        finally:
            self.resigned = True

    async def perform(self, name: str, key: str, argument: Any) -> Message:
        if name == "read":
            value = self.values.get(key)  # first, so that a pause cannot come between the check and the read
            return {"output": value} if self.leads else {"refused": "no lease"}
        async with self.locks[key]:
            value = self.values.get(key)
            if not self.leads:
                return {"refused": "no lease"}
            if name == "cas" and value != argument[0]:
                return {"output": False}
            await self.write(key, argument[1] if name == "cas" else argument)
            return {"output": True if name == "cas" else None}

    async def write(self, key: str, value: Any) -> None:
        self.writes += 1
        try:
            await self.cluster.ask_majority("store", epoch=self.epoch, entries={key: [self.epoch, self.writes, value]})
        except NoMajorityError:
            self.resigned = True  # we no longer know the value of this key; an election settles it
            raise
        self.values[key] = value


class Server:
    def __init__(self, name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
        self.name = name
        self.cluster = Cluster(port, peers)
        self.replica = Replica(directory)
        self.leader: Leader | None = None

    async def run(self) -> None:
        while True:
            await asyncio.sleep(random.uniform(RENEWAL, 2 * RENEWAL))  # at random, so that candidates seldom collide
            if self.replica.free:
                with suppress(NoMajorityError):
                    self.leader = await self.campaign()
                    await self.leader.keep_lease()

    async def campaign(self) -> Leader:
        # The poll changes nothing, so a server that is cut off does not raise its epoch above the leader's.
        polls = await self.cluster.ask_majority("poll")
        # No epoch is won twice, even after a restart, because a replica votes for each at most once.
        epoch = [max(poll["promised"][0] for poll in polls) + 1, self.name]
        votes = await self.cluster.ask_majority("vote", epoch=epoch)
        found = [item for vote in votes for item in vote["entries"].items()]
        values = {key: entry[2] for key, entry in sorted(found, key=lambda item: item[1][:2])}  # the newest wins
        # Some of these may be on one replica only. Nobody may read them until they are on a majority.
        entries = {key: [epoch, 0, value] for key, value in values.items()}
        await self.cluster.ask_majority("store", epoch=epoch, entries=entries)
        return Leader(self.cluster, epoch, values)

    async def answer(self, kind: str, fields: Message) -> Message:
        if kind == "status":
            return {"leads": leads()}
        if kind == "perform":
            return await self.leader.perform(**fields) if self.leader else {"refused": "not the leader"}
        return getattr(self.replica, kind)(**fields)

    async def serve(self, reader: StreamReader, writer: StreamWriter) -> None:
        """Answer one request. If a write fails, the connection closes without an answer: its outcome is unknown."""
        with closing(writer), suppress(OSError, EOFError):
            kind, fields = json.loads(await reader.readuntil())
            writer.write(encode(await self.answer(kind, fields)))


server: Server | None = None


async def main(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    global server
    server = Server(name, port, peers, directory)
    async with await asyncio.start_server(server.serve, "0.0.0.0", port, limit=LONGEST_LINE):
        await server.run()


def leads() -> bool:
    return server is not None and server.leader is not None and server.leader.leads


async def find_leader(site: Site) -> Site | None:
    """Ask all servers at once, so that a silent one delays nobody."""

    async def probe(candidate: Site) -> Site | None:
        with suppress(OSError, EOFError):
            if (await call(candidate.address, candidate.port, "status"))["leads"]:
                return candidate
        return None

    probes = [asyncio.create_task(probe(candidate)) for candidate in site.servers()]
    try:
        for next_probe in asyncio.as_completed(probes):
            if leader := await next_probe:
                return leader
        return None
    finally:
        for task in probes:
            task.cancel()


async def ready(site: Site) -> bool:
    return await find_leader(site) is not None


class Session:
    """Searches for the leader, and stays with it until it refuses or fails."""

    async def open(self, site: Site) -> None:
        self.site = site
        self.leader: Site | None = None

    async def invoke(self, op: Invocation) -> Value:
        self.leader = self.leader or await find_leader(self.site)
        if self.leader is None:
            await asyncio.sleep(CLIENT_BACKOFF)  # an election takes seconds, so asking again at once is no use
            raise Refused("no server leads")
        answer = await call(self.leader.address, self.leader.port, "perform", name=op.f, key=op.key, argument=op.input)
        if "refused" in answer:
            self.leader = None
            raise Refused(answer["refused"])
        return answer["output"]


def everyone(servers: int) -> int:
    return servers


system = service(
    "leased",
    main,
    Session,
    workloads=("register", "readers", "read_write"),
    servers=3,
    tolerance=Tolerance(
        kill=everyone, pause=everyone, crash=minority, reorder=True, torn=True, drift=DRIFT, jump=3600 * SECOND
    ),
    ready=ready,
    leads=leads,
    failover="12s",  # the lease, the wait of a candidate, and a second election after a collision
    liveness="30s",
    defaults={"timeout": 5 * SECOND},
    summary="a leased leader with quorum writes, on a log with snapshots",
    note="reads can be stale if a monotonic clock jumps or drifts by more than a tenth; no disk may be lost",
)
