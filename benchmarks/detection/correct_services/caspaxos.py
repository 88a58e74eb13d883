"""CASPaxos: registers with compare-and-set, without a leader or a log. Servers talk over UDP.

Source: Rystsov, "CASPaxos: Replicated State Machines without logs" (2018).

Each key is a Paxos instance of its own. The server that a client asks gets a majority to promise a new ballot, takes
the state with the highest ballot among their answers, changes it, and gets a majority to accept the result. A read
does the same without a change. Acceptors keep each key in a file, which they replace by a rename.

Why it is linearizable: majorities meet, so each chosen state descends from all that were chosen before. A proposal
that seemed to fail may still be adopted by a rival, so a blind retry could apply an operation twice. Therefore the
state has a receipt for the latest operation of each server, which works on one operation of a key at a time.

Clocks decide only when to retry. It is live while a majority can talk, because random waits end the duels of proposers.
"""

import asyncio
import json
import os
import random
import uuid
from asyncio import StreamReader, StreamWriter
from collections import defaultdict
from contextlib import closing, suppress
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from splitbrain import SECOND, Invocation, Site, Tolerance, Value, minority, service

ROUND_TIMEOUT = 1.0  # seconds, like all times here
FIRST_BACKOFF = 0.02
LONGEST_BACKOFF = 1.0
OPERATION_TIMEOUT = 3.0
CLIENT_TIMEOUT = 4.0

Ballot = list[Any]  # [number, the proposer's name for this life]
State = dict[str, Any]  # the "value", and the "receipts": for each server [id of an operation, its output]
Message = dict[str, Any]


def encode(message: object) -> bytes:
    return json.dumps(message).encode() + b"\n"


@dataclass(frozen=True)
class Slot:
    """What an acceptor knows of one key."""

    promised: Ballot = field(default_factory=lambda: [0, ""])
    accepted: Ballot = field(default_factory=lambda: [0, ""])
    state: State = field(default_factory=lambda: {"value": None, "receipts": {}})


class Slots:
    """A file for each key. After a power cut it has the old content or the new one, never a mixture."""

    def __init__(self, directory: str) -> None:
        self.directory = directory
        self.sync_directory()  # our last life may have ended between a rename and its sync

    def path(self, key: str) -> str:
        return os.path.join(self.directory, key.encode().hex() + ".json")

    def load(self, key: str) -> Slot:
        try:
            with open(self.path(key), "rb") as file:
                return Slot(**json.load(file))
        except FileNotFoundError:
            return Slot()

    def save(self, key: str, slot: Slot) -> None:
        draft = self.path(key) + ".new"
        with open(draft, "wb") as file:
            file.write(encode(asdict(slot)))
            file.flush()
            os.fsync(file.fileno())  # the content must be durable before the name leads to it
        os.replace(draft, self.path(key))
        self.sync_directory()

    def sync_directory(self) -> None:
        descriptor = os.open(self.directory, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


class Acceptor:
    """Answers proposers. A request may arrive twice or very late, and then does no harm."""

    def __init__(self, directory: str) -> None:
        self.slots = Slots(directory)

    def prepare(self, key: str, ballot: Ballot) -> Message:
        slot = self.slots.load(key)
        if ballot < slot.promised:
            return {"rival": slot.promised}
        if ballot > slot.promised:
            self.slots.save(key, replace(slot, promised=ballot))
        return {"accepted": slot.accepted, "state": slot.state}

    def accept(self, key: str, ballot: Ballot, state: State) -> Message:
        slot = self.slots.load(key)
        if ballot < slot.promised:
            return {"rival": slot.promised}
        if ballot > slot.accepted:
            self.slots.save(key, Slot(promised=ballot, accepted=ballot, state=state))
        return {}


class OutbidError(Exception):
    """An acceptor has promised a higher ballot."""

    def __init__(self, rival: Ballot) -> None:
        self.rival = rival


class Network(asyncio.DatagramProtocol):
    """Takes requests to all acceptors, our own too, and brings their answers back."""

    def __init__(self, name: str, port: int, peers: tuple[str, ...], acceptor: Acceptor) -> None:
        self.name, self.port, self.peers = name, port, peers
        self.handlers = {"prepare": acceptor.prepare, "accept": acceptor.accept}
        self.inboxes: dict[str, asyncio.Queue[tuple[str, Message]]] = {}

    def connection_made(self, transport: Any) -> None:
        self.transport = transport

    def datagram_received(self, data: bytes, address: Any) -> None:
        kind, sender, exchange, body = json.loads(data)
        if kind in self.handlers:
            answer = self.handlers[kind](**body)
            self.transport.sendto(encode(["answer", self.name, exchange, answer]), address)
        elif exchange in self.inboxes:
            self.inboxes[exchange].put_nowait((sender, body))

    async def ask_majority(self, kind: str, **body: Any) -> list[Message]:
        """Return the answers of a majority, or raise OutbidError or TimeoutError."""
        exchange = uuid.uuid4().hex  # a counter would let answers to our last life count in this one
        inbox = self.inboxes[exchange] = asyncio.Queue()
        try:
            for peer in self.peers:
                self.transport.sendto(encode([kind, self.name, exchange, body]), (peer, self.port))
            async with asyncio.timeout(ROUND_TIMEOUT):
                return await self.collect(inbox)
        finally:
            del self.inboxes[exchange]

    async def collect(self, inbox: asyncio.Queue[tuple[str, Message]]) -> list[Message]:
        answers: dict[str, Message] = {}  # by sender, so that a doubled datagram counts once
        while len(answers) <= len(self.peers) // 2:
            sender, answer = await inbox.get()
            if "rival" in answer:
                raise OutbidError(answer["rival"])
            answers[sender] = answer
        return list(answers.values())


def evaluate(value: Any, name: str, argument: Any) -> tuple[Any, Any]:
    """Return the value of a register after a write or a compare-and-set, and the output."""
    if name == "write":
        return argument, None
    expected, new = argument
    return (new, True) if value == expected else (value, False)


class Proposer:
    def __init__(self, name: str, network: Network) -> None:
        self.name, self.network = name, network
        self.life = f"{name}/{uuid.uuid4().hex}"  # keeps ballots unique, although a restart forgets their numbers
        self.number = 0
        self.locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def perform(self, name: str, key: str, argument: Any) -> Any:
        """Propose the operation until it is chosen. After a TimeoutError it may or may not take effect."""
        identity = uuid.uuid4().hex
        backoff = FIRST_BACKOFF
        # The lock keeps our next operation from replacing the receipt while this one may still look for it.
        async with asyncio.timeout(OPERATION_TIMEOUT), self.locks[key]:
            while True:
                try:
                    return await self.propose(identity, name, key, argument)
                except OutbidError as outbid:
                    self.number = max(self.number, outbid.rival[0])
                except TimeoutError:
                    pass  # datagrams were lost, or a majority is away
                await asyncio.sleep(random.uniform(0, backoff))
                backoff = min(2 * backoff, LONGEST_BACKOFF)
                # Rivals have gone on while we waited. Without a leap, a busy one could outbid us for ever.
                self.number += round(backoff / FIRST_BACKOFF) ** 2

    async def propose(self, identity: str, name: str, key: str, argument: Any) -> Any:
        self.number += 1
        ballot = [self.number, self.life]
        promises = await self.network.ask_majority("prepare", key=key, ballot=ballot)
        latest = max(promises, key=lambda promise: promise["accepted"])["state"]
        state, output = self.change(latest, identity, name, argument)
        # Even an unchanged state must be accepted: a minority may be all that has it so far.
        await self.network.ask_majority("accept", key=key, ballot=ballot, state=state)
        return output

    def change(self, state: State, identity: str, name: str, argument: Any) -> tuple[State, Any]:
        """Return the state to propose, and the output if it is chosen."""
        if name == "read":
            return state, state["value"]
        receipt = state["receipts"].get(self.name)
        if receipt and receipt[0] == identity:
            return state, receipt[1]  # an earlier attempt got through
        value, output = evaluate(state["value"], name, argument)
        return {"value": value, "receipts": {**state["receipts"], self.name: [identity, output]}}, output

    async def serve(self, reader: StreamReader, writer: StreamWriter) -> None:
        """Answer a client over TCP. A timeout closes the connection, which says that the outcome is unknown."""
        with closing(writer), suppress(OSError, EOFError):
            while True:
                name, key, argument = json.loads(await reader.readuntil())
                writer.write(encode(await self.perform(name, key, argument)))


async def main(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    network = Network(name, port, peers, Acceptor(directory))
    await asyncio.get_running_loop().create_datagram_endpoint(lambda: network, ("0.0.0.0", port))
    async with await asyncio.start_server(Proposer(name, network).serve, "0.0.0.0", port) as server:
        await server.serve_forever()


class Session:
    """Stays with its own server, because every server can propose."""

    writer: StreamWriter | None = None

    async def open(self, site: Site) -> None:
        async with asyncio.timeout(CLIENT_TIMEOUT):
            self.reader, self.writer = await asyncio.open_connection(site.address, site.port)

    async def invoke(self, op: Invocation) -> Value:
        assert self.writer is not None
        self.writer.write(encode([op.f, op.key, op.input]))
        async with asyncio.timeout(CLIENT_TIMEOUT):
            return json.loads(await self.reader.readuntil())

    async def close(self) -> None:
        if self.writer is not None:
            self.writer.close()


def everyone(servers: int) -> int:
    return servers


system = service(
    "caspaxos",
    main,
    Session,
    workloads=("register", "read_write"),
    servers=3,
    tolerance=Tolerance(
        kill=everyone, pause=everyone, crash=minority, reorder=True, torn=True, drift=0.25, jump=3600 * SECOND
    ),
    failover=0,  # there is no leader to replace
    liveness="20s",
    defaults={"timeout": 5 * SECOND},
    summary="CASPaxos over UDP, on files that are replaced by renaming",
    note="an acceptor that loses its disk forgets its promises; a client is served only while its own server is up",
)
