"""The rules by which a node's handlers take effect, in virtual time and in real time.

A handler does not act directly. It appends *outputs* (messages, timers and completed operations) to its `Host`, the
object that holds the node's state (host.py). For example, a server stores a value, syncs, and responds:

1. The runtime calls the request's handler, and then `_settle`, which follows every handler.
2. The handler requested a sync, so `_hold` keeps the response, and the runtime starts the sync.
3. When that is done, `_synced` makes the value durable, and the runtime's `_emit` sends the response.

Along the way, `_fire` starts any fault that waits for such an event (its *trigger*). That may kill or pause the host,
so the code checks it again afterwards: `host.parts` (the node and its nested nodes) is empty while it is down, and
`host.blocked` is true while it is down or paused.
"""

from abc import ABC, abstractmethod
from collections.abc import Set
from typing import Any, Final

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.nemesis.fault import TriggerEvent
from splitbrain.systems.node import ClientNode, Message

from .host import SEND, Handler, Held, Host, Outputs

OUTPUT_TRIGGERS: Final = frozenset(("before_send", "after_send", "complete"))
"""The trigger events that can stop a node between two outputs of one handler."""


class Interpreter(ABC):
    """Runs the handlers of hosts, and orders their outputs. A subclass supplies the time, the network and the disk."""

    _triggers: Set[TriggerEvent] = frozenset()
    """The types of event that faults wait for."""

    @abstractmethod
    def _handle(self, host: Host, function: Handler, *arguments: Any) -> None:
        """Call a handler, and report its exception."""

    @abstractmethod
    def _after_handler(self, host: Host, event: object) -> None:
        """Inspect the host while the handler's outputs are still in `host.outputs`."""

    @abstractmethod
    def _emit(self, host: Host, outputs: Outputs) -> None:
        """Send messages, set timers, and pass completed operations to `_complete`, in order."""

    @abstractmethod
    def _start_sync(self, host: Host, mark: int) -> None:
        """Have `_synced` called once the writes up to `mark` are durable. Syncs must finish in order."""

    @abstractmethod
    def _report_completion(
        self, host: Host, op: Invocation, outcome: Outcome, output: Value, error: str | None
    ) -> None:
        """Pass on the result of a client's pending operation."""

    @abstractmethod
    def _report_trigger(self, trigger: TriggerEvent, type_: str, host: Host) -> None:
        """Start the faults that wait for this event, and return when the host may continue."""

    @abstractmethod
    def _log_event(self, kind: str, host: Host, subject: object) -> None:
        """Record an event, if the runtime has an event log."""

    def _boot(self, host: Host) -> None:
        """Boot a node, nested nodes first, as one handler."""
        parts = host.boot()
        self._log_event("start", host, host.epoch)
        for part in parts:
            self._handle(host, type(part.instance).start, part.instance, part.context)
        self._settle(host, "start")

    def _invoke(self, host: Host, op: Invocation) -> None:
        host.open = op.operation
        if op.operation >= 0:  # The injector's own operations have negative ids, and trigger nothing.
            self._fire("invoke", op, host)
        self._log_event("invoke", host, op)
        node = host.node
        assert isinstance(node, ClientNode)
        self._handle(host, type(node).on_invoke, node, host.parts[""].context, op)
        self._settle(host, op)

    def _expire(self, host: Host, name: str, ticket: int) -> None:
        timer = host.timers.get(name)
        if timer is None or timer[0] != ticket:
            return  # Cancelled or replaced. The runtime leaves such timers running, because finding them is costly.
        if host.blocked:
            host.backlog.append((self._expire, (host, name, ticket)))
            return
        del host.timers[name]
        self._log_event("timer", host, name)
        _, part, function, arguments = timer
        self._handle(host, function, part.instance, part.context, *arguments)
        self._settle(host, name)

    def _settle(self, host: Host, event: object) -> None:
        """Release or hold the outputs of the handler that has just run."""
        self._after_handler(host, event)
        if host.mark is not None or host.held or host.blocked:  # `mark` is set if the handler requested a sync.
            self._hold(host, event)
        elif outputs := host.outputs:
            host.outputs = []
            if self._triggers:
                self._release(host, outputs)
            else:  # the common case, which saves a call
                self._emit(host, outputs)

    def _hold(self, host: Host, event: object) -> None:
        """Hold a handler's outputs until its sync is done and the outputs of earlier handlers have been released.

        So a response after a sync implies durable data, and a kill can occur while the sync is pending. Outputs leave
        in handler order, because a later handler may reveal an earlier one's write, which must be durable first.
        """
        if not host.parts:
            return  # The node was killed during the handler.
        mark, outputs = host.mark, host.outputs
        if mark is None and not outputs:
            return
        host.mark, host.outputs = None, []
        host.held.append(Held(mark is not None, outputs, event))
        if mark is not None:
            self._start_sync(host, mark)
            self._fire("sync_start", event, host)

    def _synced(self, host: Host, epoch: int, mark: int, requests: int = 1) -> None:
        """Finish a sync of the writes up to `mark`, which serves the oldest `requests` of the waiting handlers."""
        if host.epoch != epoch or not host.parts:  # It was killed after the sync began.
            return
        host.disk.finish(mark)
        self._log_event("sync", host, mark)
        for entry in tuple(host.held):
            if entry.waiting:
                entry.waiting = False
                self._fire("sync_done", entry.event, host)
                if not (requests := requests - 1):
                    break
        self._drain(host)

    def _drain(self, host: Host) -> None:
        """Release held outputs in order, up to the first that still wait for a sync."""
        held = host.held
        while held and not held[0].waiting and not host.blocked:
            self._release(host, held.popleft().outputs)

    def _release(self, host: Host, outputs: Outputs) -> None:
        """Emit outputs, one at a time if a trigger can fire between them. A node that it pauses holds the rest."""
        if self._triggers.isdisjoint(OUTPUT_TRIGGERS):
            self._emit(host, outputs)
            return
        for position, output in enumerate(outputs):
            is_send = output[0] == SEND
            if is_send:
                self._fire("before_send", output[2], host)
            if not host.blocked:
                self._emit(host, [output])
                position += 1
                if is_send:
                    self._fire("after_send", output[2], host)
            if host.blocked:
                if host.parts and outputs[position:]:
                    host.held.appendleft(Held(False, outputs[position:], None))
                break

    def _complete(self, host: Host, op: Invocation, outcome: Outcome, output: Value, error: str | None) -> None:
        if op.operation != host.open:
            return  # Already completed, or abandoned by the runner.
        host.open = None
        self._report_completion(host, op, outcome, output, error)
        if op.operation >= 0:
            self._fire("complete", op, host)

    def _report_role_change(self, host: Host) -> None:
        """Report the node's role if it differs from the last one reported."""
        if host.parts and (role := host.believes()) != host.role:
            host.role = role
            self._report_trigger("role", role, host)

    def _fire(self, trigger: TriggerEvent, event: object, host: Host) -> None:
        if trigger in self._triggers:
            self._report_trigger(trigger, type_of(event), host)


def type_of(event: object) -> str:
    """Return an event's name for triggers: a message's class, an operation's `f`, a timer's name, or "start"."""
    if isinstance(event, Message):
        return type(event).__name__
    return event.f if isinstance(event, Invocation) else str(event)
