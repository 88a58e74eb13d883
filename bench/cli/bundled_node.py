"""Runs a bundled system, such as Raft, as a program that Maelstrom can test.

Maelstrom starts several processes, with IDs such as `n0`, and exchanges JSON lines with them. Each process hosts
several of our nodes: one server, and a pool of the system's own clients. A request is handled like this:

1. Maelstrom sends `{"src": "c1", "body": {"type": "read", "key": 1}}`, which is translated into operations.
2. An idle client executes them in order. Messages to nodes in other processes are wrapped in Maelstrom messages, so
   that Maelstrom can record them and inject faults.
3. The results become the reply.

The error codes are Maelstrom's: 10 not supported, 11 temporarily unavailable, 12 malformed request. The *epoch* is the
number of times that this process has been restarted.
"""

import asyncio
import base64
import os
import sys
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final, NoReturn

import msgspec

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.systems.node import Node
from splitbrain.systems.system import System, deployment_of

from ..runtimes.maelstrom.operations import RequestedOperation, failure, operations_of, reply_of
from ..runtimes.maelstrom.requests import Body
from ..runtimes.maelstrom.services import error
from ..runtimes.node_processes.boot import codec_of
from ..runtimes.node_processes.disk import FileDisk
from ..runtimes.node_processes.node import LinkGuarantees, LocalNode
from ..runtimes.nodes.clock import MonotonicClock
from ..runtimes.nodes.host import Host
from ..runtimes.processes.networks.framing import SocketAddress

CLIENTS_PER_PROCESS: Final = 50
"""The maximum number of concurrent requests per process."""
WRAPPER_TYPE: Final = "splitbrain"
"""The body type that wraps a bundled system's internal messages."""
READ_BYTES: Final = 1 << 16
"""The maximum number of bytes per read."""


def serve(system: System, bug: str | None, directory: Path | None) -> None:
    """Serve on standard input and output until EOF. Exit with code 1 if a node fails.

    The server's storage is in `directory`, in files named after the node, or in memory if `directory` is None.
    """
    loop = asyncio.new_event_loop()
    hosted = _NodeProcess(system, bug, directory, loop)
    loop.add_reader(sys.stdin.fileno(), hosted.read_input)
    loop.run_forever()


class _LoggingHost(Host):
    """A node whose log goes to standard error."""

    def write(self, text: str) -> None:
        sys.stderr.write(f"{self._reference_clock.now / 1e9:.6f} {self.name} {text}\n")


class _Route:
    """A route to another node: directly within this process, or through a Maelstrom message."""

    def __init__(self, send: Callable[[bytes], None]) -> None:
        self.send = send

    def set_address(self, address: SocketAddress) -> None:
        """Do nothing: the other node is found by its name."""

    def close(self) -> None:
        """Do nothing: there is no connection."""


class _Request:
    """A request in progress, with its operations and their results so far."""

    def __init__(self, src: str, body: Body, operations: list[RequestedOperation]) -> None:
        self.src = src
        self.body = body
        self.operations = operations
        self.outputs: list[Value] = []


class _NodeProcess:
    """The nodes of this process, which are created when `init` arrives."""

    def __init__(
        self, system: System, bug: str | None, directory: Path | None, loop: asyncio.AbstractEventLoop
    ) -> None:
        self._system = system
        self._bug = bug
        self._directory = directory
        self._loop = loop
        self._unread = bytearray()
        self._id = ""
        self._ids: list[str] = []
        self._nodes: dict[str, LocalNode] = {}
        self._idle_clients: list[str] = []
        self._requests: dict[str, _Request] = {}
        self._invocations = 0
        self._read_field = "value"
        """The result field of a `read` response. The broadcast workload uses `messages`."""

    def read_input(self) -> None:
        """Read the available input, and handle each complete message."""
        data = os.read(sys.stdin.fileno(), READ_BYTES)
        if not data:
            os._exit(0)
        self._unread += data
        *lines, rest = self._unread.split(b"\n")
        self._unread = bytearray(rest)
        for line in lines:
            if line.strip():
                message = msgspec.json.decode(line)
                self._handle_message(message["src"], message["body"])

    def _handle_message(self, src: str, body: Body) -> None:
        if body["type"] == WRAPPER_TYPE:
            node = self._nodes.get(body["to"])
            if node is not None:
                node.deliver(body["from"], base64.b64decode(body["data"]))
        elif body["type"] == "init":
            self._create_nodes(body["node_id"], body["node_ids"])
            self._reply(src, body, {"type": "init_ok"})
        elif body["type"] == "topology":
            # Only the broadcast workload sends a topology.
            self._read_field = "messages"
            self._reply(src, body, {"type": "topology_ok"})
        else:
            self._begin_request(src, body)

    # Requests

    def _begin_request(self, src: str, body: Body) -> None:
        try:
            operations = operations_of(body)
        except (KeyError, TypeError, ValueError, AttributeError) as problem:
            self._reply(src, body, error(12, f"malformed {body['type']} request: {problem}"))
            return
        if operations is None:
            self._reply(src, body, error(10, f"{self._system.name} does not support {body['type']}"))
        elif not self._idle_clients:
            self._reply(src, body, error(11, f"too many pending requests (limit {CLIENTS_PER_PROCESS})"))
        else:
            client = self._idle_clients.pop()
            self._requests[client] = _Request(src, body, list(operations))
            self._continue_request(client)

    def _continue_request(self, client: str) -> None:
        """Invoke the next operation of the client's request, or respond if none is left."""
        request = self._requests[client]
        done = len(request.outputs)
        if done < len(request.operations):
            f, key, value = request.operations[done]
            node = self._nodes[client]
            self._invocations += 1
            # The epoch keeps operation numbers unique across restarts.
            number = (node.host.epoch << 32) + self._invocations
            now = self._clock.now
            node.invoke(Invocation(operation=number, process=0, f=f, key=key, input=value, time=now, node=client))
        else:
            self._finish_request(client, reply_of(request.body, request.operations, request.outputs, self._read_field))

    def _on_response(
        self, client: str, op: Invocation, outcome: Outcome, output: Value, error_text: str | None, _server: str
    ) -> None:
        if outcome != "ok":
            self._finish_request(client, failure(outcome, error_text))
            return
        self._requests[client].outputs.append(output)
        self._loop.call_soon(self._continue_request, client)

    def _finish_request(self, client: str, reply: Body) -> None:
        request = self._requests.pop(client)
        self._idle_clients.append(client)
        self._reply(request.src, request.body, reply)

    # Nodes

    def _create_nodes(self, node_id: str, ids: list[str]) -> None:
        self._id, self._ids = node_id, ids
        deployment = deployment_of(self._system, len(ids), self._bug)
        self._clock = MonotonicClock(0)
        self._codec = codec_of(deployment)
        model = self._system.fault_model
        self._links = LinkGuarantees(root=0, fifo=model.fifo, reliable=model.reliable)
        index = ids.index(node_id)
        epoch = 0 if self._directory is None else _epoch(self._directory / f"{node_id}.epoch")

        # Assign all nodes to processes, by name: one server each, and the clients round-robin.
        servers = dict(zip(deployment.servers, ids, strict=True))
        clients = {f"c{number}": ids[number % len(ids)] for number in range(CLIENTS_PER_PROCESS * len(ids))}

        # Create this process's share of them.
        server = self._node(list(servers)[index], deployment.servers, epoch, {**servers, **clients})
        if self._directory is not None:
            server.host.disk = FileDisk(self._directory / f"{node_id}.disk")

        local_clients = [name for name, id_ in clients.items() if id_ == node_id]
        for name in reversed(local_clients):
            self._node(name, dict.fromkeys(local_clients, deployment.client), epoch, servers)
            self._idle_clients.append(name)
        for node in self._nodes.values():
            node.start()

    def _node(
        self, name: str, factories: Mapping[str, Callable[[], Node]], epoch: int, peers: Mapping[str, str]
    ) -> LocalNode:
        """Create a node in this process. `peers` maps each node that it can contact to its process's Maelstrom ID."""
        # The server is created first, so every later node is a client.
        host = _LoggingHost(name, factories[name], epoch, self._clock, is_client=len(self._nodes) > 0)
        # Starting the node increments this.
        host.epoch = epoch - 1
        node = self._nodes[name] = LocalNode(
            host,
            self._codec,
            self._links,
            self._clock,
            self._loop,
            on_trigger=lambda moment, type_: None,
            on_error=_exit_with_error,
            on_completion=partial(self._on_response, name),
        )
        for peer, maelstrom_id in peers.items():
            node.add_peer(peer, _Route(partial(self._send, name, peer, maelstrom_id)))
        return node

    # Messages

    def _send(self, src: str, dst: str, maelstrom_id: str, data: bytes) -> None:
        if dst in self._nodes:
            self._loop.call_soon(self._nodes[dst].deliver, src, data)
        else:
            encoded = base64.b64encode(data).decode()
            self._write(maelstrom_id, {"type": WRAPPER_TYPE, "from": src, "to": dst, "data": encoded})

    def _reply(self, dst: str, request: Body, reply: Body) -> None:
        self._write(dst, {**reply, "in_reply_to": request.get("msg_id")})

    def _write(self, dst: str, body: dict[str, Any]) -> None:
        sys.stdout.buffer.write(msgspec.json.encode({"src": self._id, "dest": dst, "body": body}) + b"\n")
        sys.stdout.buffer.flush()


def _epoch(path: Path) -> int:
    """Increment the start counter in a file, and return its previous value."""
    epoch = int(path.read_text()) if path.exists() else 0
    new = path.with_suffix(".new")
    new.write_text(str(epoch + 1))
    new.replace(path)
    return epoch


def _exit_with_error(problem: ContractError) -> NoReturn:
    sys.stderr.write(f"{problem}\n")
    sys.stderr.flush()
    os._exit(1)
