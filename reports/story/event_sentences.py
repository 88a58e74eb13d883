"""Phrases for the actions of clients and servers: `c2 writes x = 8`, `s1 (leader) gets Copy from s2`."""

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import replace

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.lists import listed
from splitbrain.support.units import MILLISECOND

from ..implied_values import READS, WRITERS, refused
from ..words import NO_CONNECTION, answer, clipped, duration, keyed_request, name, plain, request, show
from .services import NOUNS, content, is_control, is_packet, place_of
from .steps import ABSENT, Sent, Step
from .story import Sentence

if TYPE_CHECKING:
    from .trace import Trace

SHOWN = 40
"""How many characters of a value are shown in a sentence."""


VERBS: Final = {
    "acquire": "acquires",
    "add": "adds",
    "commit": "commits",
    "delete": "deletes",
    "dequeue": "dequeues",
    "enqueue": "enqueues",
    "increment": "increments",
    "poll": "polls",
    "release": "releases",
    "send": "sends",
    "swap": "swaps",
    "transfer": "transfers",
}
"""What clients do, for names of operations that are verbs. Others are asked for."""


PHRASES: Final = {
    "committed": "asks for the committed offset",
    "generate": "asks for a new id",
    "snapshot": "asks for a snapshot",
    "time": "asks for the time",
}
"""What clients do, where the name of the operation is what they want."""

GIVES: Final = frozenset({"add", "enqueue", "send"})
"""What puts something into its key."""

MOVES: Final = frozenset({"increment", "multi_put", "swap", "transfer"})
"""What changes something and is not known by its input afterwards."""

ASKS: Final = READS | {"committed", "dequeue", "drain", "generate", "multi_get", "poll", "query", "snapshot", "time"}
"""What writes nothing: its input only says what is asked for."""

LATE: Final = 50 * MILLISECOND
"""A message that takes longer than that is told to be late."""


def asks(operation: Operation) -> str:
    """What a client does: `writes x = 8`, `reads x`."""
    key = "" if operation.key is None else called(operation.key)
    given = operation.input
    if operation.f in READS:
        return f"reads {key}".rstrip()
    if operation.f in PHRASES:
        return f"{PHRASES[operation.f]}{key and f' of {key}'}"
    if operation.f == "put" and isinstance(given, tuple) and len(given) == 2 and isinstance(given[1], int):
        return f"writes {value(operation, given[0])} over version {given[1]}"
    if operation.f in WRITERS:
        return f"writes {value(operation, given)}"
    if operation.f == "cas" and isinstance(given, tuple) and len(given) == 2:
        verb = "replaces" if operation.outcome == "ok" and not refused(operation) else "tries to replace"
        return f"{verb} {value(operation, given[0])} with {show(given[1], SHOWN)}"
    if operation.f == "append":
        return f"appends {show(given, SHOWN)}{key and f' to {key}'}"
    if operation.f == "txn":
        return f"runs a transaction ({clipped(request(operation, 400), 2 * SHOWN)})"
    what = plain(operation.f) if given is None else request(operation, SHOWN)
    if operation.f == "poll" and given is not None:
        return f"polls {key} from {show(given, SHOWN)}"
    to = "" if given is None and operation.f in VERBS else "to " if operation.f in GIVES else "on "
    where = key and f" {to}{key}"
    if operation.f in VERBS:
        return f"{VERBS[operation.f]}{what.removeprefix(operation.f)}{where}"
    return f"asks for {what}{where}"


def waits(client: str, operation: Operation, server: str = "") -> str:
    """A request whose answer is a later step: `c1 writes x = 8 at s2, and waits`."""
    return f"{client} {asks(replace(operation, outcome='info'))}{server and f' at {server}'}, and waits"


def ends(client: str, operation: Operation) -> str:
    """The start of that later step: `c1's write x = 8 ends`."""
    return f"{client}'s {'transaction' if operation.f == 'txn' else clipped(keyed_request(operation), SHOWN)} ends"


def with_name(sentence: Sentence, evidence: Evidence) -> Sentence:
    """The sentence on an operation, with the name that the evidence gives to a transaction: `c1 runs T2 (…)`."""
    indexes = [each.index for each in evidence.operations if evidence.sentences]
    if sentence.operation not in indexes:
        return sentence
    label = f"T{indexes.index(sentence.operation) + 1}"
    whole, *halves = (
        replace(each, text=re.sub(r"(?<=runs )a transaction|transaction(?= ends)", label, each.text, count=1))
        for each in (sentence, *sentence.halves)
    )
    return replace(whole, halves=tuple(halves))


def called(key: Value) -> str:
    """A key in a sentence: `x`, or `key 3`."""
    return f"key {key}" if type(key) is int else name(key)


def does(operation: Operation) -> str:
    """What a server does for the operation, as in `appends "a"`."""
    shown = show(operation.input, SHOWN)
    return f"{operation.f}s {shown}" if operation.f in ("append", "write", "put", "add") else "carries it out"


def denied(operation: Operation) -> bool:
    """Whether the system said that the operation did not take effect, as of a put on another version, too."""
    return refused(operation) or (isinstance(operation.input, tuple) and operation.output is False)


def answers(operation: Operation) -> str:
    """What a server does that answers: `answers 8`, `refuses`, or `answers` alone where there is nothing in it."""
    said = clipped(answer(operation, 400), 60)
    alone = {"done": "answers", "refused": "refuses", "no answer": "gives no definite answer"}
    alone[NO_CONNECTION] = "cannot be reached"
    return alone.get(said, f"answers {'that it ' if said == 'found another value' else ''}{said}")


def acknowledges(operation: Operation) -> str:
    """The same of an operation that is only told of because it was done: `acknowledges it`, or what it was answered."""
    return "acknowledges it" if answers(operation) == "answers" else answers(operation)


def value(operation: Operation, it: object) -> str:
    """The key of the operation with a value: `x = 8`."""
    return state(it) if operation.key is None else f"{called(operation.key)} = {state(it)}"


def state(it: object) -> str:
    """What a server has: a plain value, or the plain parts of something made of them."""
    if isinstance(it, msgspec.Struct):
        return f"({fields({part: getattr(it, part) for part in it.__struct_fields__})})"
    if isinstance(it, tuple):
        it = tuple(part for part in it if _is_plain(part))
    known = _is_plain(it)
    return "nothing" if it == ABSENT else show(it, SHOWN) if known else plain(repr(it), SHOWN)  # type: ignore[arg-type]


def _is_plain(it: object) -> bool:
    """Whether it can be written as JSON."""
    return all(map(_is_plain, it)) if isinstance(it, tuple) else it is None or isinstance(it, bool | int | float | str)


def fields(parts: Mapping[str, object]) -> str:
    """The parts that are plain, four at most: `count 8, token 3`."""
    plainly = [f"{name} {show(it, SHOWN)}" for name, it in parts.items() if isinstance(it, bool | int | float | str)]
    return plain(", ".join(plainly[:4]), 2 * SHOWN)


def with_fields(message: object) -> str:
    """What is in a message: ` (count 8, token 3)`."""
    parts: Mapping[str, object] = {}
    if isinstance(message, msgspec.Struct):
        parts = {name: getattr(message, name) for name in message.__struct_fields__}
    elif isinstance(message, Sent):
        parts = {name: it for name, it in message.fields.items() if name not in ("msg_id", "in_reply_to")}
    return f" ({fields(parts)})" if fields(parts) else ""


def invoked_operation(invocation: Invocation) -> Operation:
    """The operation, as far as its invocation tells."""
    given = invocation
    return Operation(
        index=given.operation,
        process=given.process,
        f=given.f,
        key=given.key,
        input=given.input,
        call=0,
        invoked=given.time,
    )


def written(operation: Operation) -> Value:
    """What the operation is to write or add, by which it is known in messages and states; None if there is nothing."""
    if operation.f in ASKS or operation.f in MOVES or operation.f == "txn":
        return None
    return operation.input[-1] if operation.f == "cas" and isinstance(operation.input, tuple) else operation.input


def kind(message: object) -> str:
    """The name of a message's class."""
    return message.type if isinstance(message, Sent) else type(message).__name__


def noun(message: object) -> str:
    """A message in a sentence: the name of its class, or `a message` for the data of a service."""
    return NOUNS.get(type(message)) or kind(message)


def capitalized(text: str) -> str:
    """The text as the start of a sentence, if it begins with an article."""
    return text[0].upper() + text[1:] if text.startswith(("a ", "the ")) else text


def begins(step: Step, trace: "Trace | None" = None, *, full: bool = False, limit: int = 2 * SHOWN) -> str:
    """What made a node act, after its name: `gets Copy from s1`, with what is odd about it if there is a trace.

    A client's request is shown with its operation. `full` shows the fields of other messages, and `limit` is the
    number of characters of a service's message.
    """
    match step.kind:
        case "deliver":
            if is_packet(step.subject):
                what = payload(step.subject, limit) or noun(step.subject)
            else:
                asked = "" if trace is None else with_request(step, trace)
                what = kind(step.subject) + (asked or (with_fields(step.subject) if full else ""))
            where = place_of(step) if is_packet(step.subject) else ""
            return f"gets {what} from {step.src}{'' if trace is None else oddity(step, trace)}{where}"
        case "timer" if trace is not None and trace.has_programs:
            unread = [f"{payload(each.subject, limit)} from {each.src}" for each in _unread(step, trace)]
            return f"goes on{place_of(step)}{f' after it got {listed(unread)}' if unread else ''}"
        case "timer":
            return f"runs its timer {plain(str(step.subject))}"
        case "start":
            return "starts" if not step.subject else "restarts"
        case _:
            return step.kind


def with_request(step: Step, trace: "Trace") -> str:
    """The operation that the message of a step asks for: ` (write x = 8)`; "" if it is no request of a client."""
    asked = trace.asked_in(step)
    return "" if asked is None else f" ({clipped(keyed_request(invoked_operation(asked)), SHOWN)})"


def payload(message: object, limit: int = SHOWN) -> str:
    """The data that a service has sent, as in `["get", "x"]`; "" for other messages."""
    return content(getattr(message, "data", None), limit) if is_packet(message) and not is_control(message) else ""


def _unread(step: Step, trace: "Trace") -> list[Step]:
    """The last messages for a service that came while it was held up, so that none of its code ran."""
    found: list[Step] = []
    before = trace.before(step.node, step.position - 1) if step.calls else None
    while before and not before.calls and before.kind in ("deliver", "timer") and step.time - before.time < LATE:
        found += [before] if payload(before.subject) else []
        before = trace.before(step.node, before.position - 1)
    return found[1::-1]


def oddity(step: Step, trace: "Trace") -> str:
    """Whether a message comes for the second time, or long after it was sent."""
    came = [] if step.caused_by is None else trace.fates(trace.steps[step.caused_by], step.node, step.subject)
    if any(fate.kind == "deliver" and fate.position < step.position for fate in came):
        return " for the second time"
    late = step.time - step.sent
    retry = " again" if trace.is_retry(step) else ""
    return retry + (f" ({duration(late)} after it was sent)" if late >= LATE else "")
