"""The events of a journal: invocations, completions and nemesis events."""

import msgspec

from .operation import Outcome, Value


class Invocation(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A process invokes `f` on `key` with `input`. Recorded before anything is sent.

    `operation` numbers the invocations of one history from 0. `time` is in nanoseconds on the run's clock.
    """

    operation: int
    process: int
    f: str
    key: Value = None
    input: Value = None
    time: int
    node: str | None = None

    @property
    def pause(self) -> int:
        """The nanoseconds to wait after the first step of a transaction, while it is open. Usually 0."""
        return 0


class SlowInvocation(Invocation, frozen=True, kw_only=True, gc=False):
    """An invocation with a pause, which histories do not store.

    A field in `Invocation` would change the event hash of every stored run.
    """

    pause: int


class DirectInvocation(Invocation, frozen=True, kw_only=True, gc=False):
    """An invocation that its client sends only once, to its own server. Only the client sees this class."""


class Completion(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The response to the invocation with the same `operation` number, recorded after it arrived."""

    operation: int
    process: int
    outcome: Outcome
    output: Value = None
    time: int
    error: str | None = None


class NemesisEvent(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A fault began (`start`), ended (`stop`), or everything was healed (`heal`).

    `unit` is the number of the fault in the run's fault schedule (None for `heal`), `fault` its type, `targets` the
    nodes it hit, `detail` a short description.
    """

    what: str
    time: int
    unit: int | None = None
    fault: str | None = None
    targets: tuple[str, ...] = ()
    detail: str | None = None


type Event = Invocation | Completion | NemesisEvent


def with_pause(op: Invocation, pause: int = 0) -> Invocation:
    """Add a pause in nanoseconds to an invocation that has none."""
    return SlowInvocation(**msgspec.structs.asdict(op), pause=pause) if pause else op
