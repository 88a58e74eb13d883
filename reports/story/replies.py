"""Finds the servers to which a server sent a value before it answered, and their replies.

For runs of which only the messages are known: whether others have a value is what they say.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from splitbrain.histories.operation import Value
from splitbrain.support.lists import listed

from .event_sentences import kind, with_fields
from .steps import Step
from .trace import Trace


class Told(NamedTuple):
    """A message to another server: where it came or was lost by then, and where the answer to it came."""

    server: str
    message: object
    fate: Step | None
    reply: Step | None
    heard: bool = False
    """Whether anything came back from that server. Without `in_reply_to` it may be an answer, or not."""


def messages_about(trace: Trace, key: Value, it: Value, begun: Step, last: Step) -> Iterator[Told]:
    """What the server of the step `last` told others of a value since another step, and what came of that by then."""
    for step in trace.of(last.node, begun.position, last.position):
        for dst, message in step.sends:
            if dst in trace.servers and dst != last.node and trace.tells(message, key, it):
                fate = next(iter(trace.fates(step, dst, message)), None)
                reply = None if fate is None else trace.reply(fate)
                came = reply is not None and reply.kind == "deliver" and reply.position < last.position
                later = () if fate is None else trace.of(last.node, fate.position, last.position)
                heard = any(each.kind == "deliver" and each.src == dst for each in later)
                yield Told(dst, message, fate, reply if came else None, heard)


def in_words(messages: Sequence[Told]) -> tuple[str, str]:
    """To whom they went, and which answers came: what goes before and after a server's answer in a sentence.

    As in `sends copy to s2, and without success to s3 and s4, and ` and ` after copy_ok from s2`.
    """
    if not messages:
        return "", ""
    reached = {each.server for each in messages if each.fate is None or each.fate.kind != "drop"}
    lost = {each.server for each in messages} - reached
    to = [
        f"{how} {listed(sorted(servers))}"
        for how, servers in (("to", reached), ("without success to", lost))
        if servers
    ]
    said: dict[str, list[str]] = {}
    for server, reply in sorted({each.server: each.reply for each in messages if each.reply is not None}.items()):
        said.setdefault(_shown(reply), []).append(server)
    if not said and (heard := sorted({each.server for each in messages if each.heard})):
        said["hearing"] = heard
    after = listed([f"{what} from {listed(servers)}" for what, servers in said.items()]) if said else "any answer"
    sent = " and ".join(dict.fromkeys(kind(each.message) for each in messages))
    return f"sends {sent} {', and '.join(to)}{',' if lost else ''} and ", f" {'after' if said else 'before'} {after}"


def replied(trace: Trace, key: Value, it: Value, last: Step) -> str:
    """What the server of the step `last` had said to those who told it of a value, as in ` and answered copy_ok`."""
    heard = [step for step in trace.of(last.node, 0, last.position) if step.src in trace.servers]
    replies = [trace.reply(step) for step in heard if trace.tells(step.subject, key, it)]
    said = next((reply for reply in reversed(replies) if reply is not None), None)
    return "" if said is None else f" and answered that with {_shown(said)}"


def _shown(reply: Step) -> str:
    return f"{kind(reply.subject)}{with_fields(reply.subject)}"
