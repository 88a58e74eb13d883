"""Tells what the servers did while clients waited in vain, and what each of them waits for in the end."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import islice, takewhile
from typing import Final

from splitbrain.support.lists import listed

from ..times import TimeFormat
from ..words import clipped, counted, plain
from .event_sentences import noun
from .services import is_control, place_of
from .state_changes import describe
from .steps import LastState, Step
from .story import Sentence
from .trace import Trace

SERVERS: Final = 4
"""Number of sentences on servers."""

LONGEST: Final = 90
"""Number of characters of a variable that is shown as a whole."""

ROUND: Final = 8
"""Number of events that show what the servers still do in the end."""

_AWAY: Final = {"pause": "is still paused", "kill": "is still down"}


def waiting(trace: Trace, states: Sequence[LastState], since: int, end: int, clock: TimeFormat) -> list[Sentence]:
    """A sentence for each server, or for several that did the same, between the times `since` and `end`."""
    first = trace.at(since)
    said: dict[str, list[str]] = {}
    for state in sorted(states, key=lambda state: bool(state.timers or state.coming)):
        role = trace.role(state.node, len(trace.steps)) if trace.has_roles else ""
        then = f"Then its role is {role}, and it" if role not in ("", state.node) else "Then it"
        steps = trace.of(state.node, first + 1, len(trace.steps))
        text = _absence(trace, state.node) or f"{_activity(trace, steps)}. {then} {_rest(trace, state)}"
        said.setdefault(text, []).append(state.node)
    span = f"From {clock.at(since)} to {clock.at(end)}"
    texts = (
        f"In the end {_each(names)} {text}" if text in _AWAY.values() else f"{span}, {_each(names)} {text}"
        for text, names in said.items()
    )
    return [Sentence(time=end, node="", text=text) for text in islice(texts, SERVERS)]


def before_the_return(steps: Sequence[Step], servers: Collection[str]) -> Sequence[Step]:
    """The steps without those at the very end in which servers come back, after clients have waited for them."""
    last = takewhile(lambda step: step.time == steps[-1].time, reversed(steps))
    returns = [step.position for step in last if step.kind in ("resume", "start") and step.node in servers]
    return steps[: returns[-1]] if returns and returns[-1] else steps


def last_round(trace: Trace, since: int) -> list[Step]:
    """The last step of each kind at each node after a time, if it changed or sent something."""
    steps = (step for step in trace.steps[trace.at(since) + 1 :] if step.kind in ("deliver", "timer"))
    busy = (step for step in steps if step.node in trace.servers and not is_control(step.subject))
    last = {(step.role, _event(trace, step)): step for step in busy if step.changes or step.sends or step.calls}
    return sorted(last.values(), key=lambda step: step.position)[-ROUND:]


def memories(states: Sequence[LastState]) -> tuple[str, ...]:
    """The variables of each server in the end. Those with equal values at all servers are listed once."""
    found = {state.node: dict(_variables(state.memory, "", 3)) for state in states if state.memory}
    first = next(iter(found.values()), {})
    common = {name: it for name, it in first.items() if all(each.get(name) == it for each in found.values())}
    common = common if len(found) > 1 else {}
    own = {node: {name: it for name, it in each.items() if name not in common} for node, each in found.items()}
    return tuple(
        f"{node}: {clipped(', '.join(f'{name} {it}' for name, it in variables.items()), 600)}"
        for node, variables in [("all", common), *own.items()][: SERVERS + 3]
        if variables
    )


def _variables(memory: object, path: str, depth: int) -> Iterator[tuple[str, str]]:
    """The short values in a memory, without constants."""
    is_large = isinstance(memory, dict) and (not path or len(describe(memory)) > LONGEST)
    if isinstance(memory, dict) and is_large and depth and all(isinstance(name, str) for name in memory):
        for name, value in memory.items():
            if not name.isupper():
                inner = name.rpartition("/")[2]
                yield from _variables(value, f"{path}.{inner}" if path else inner, depth - 1)
    elif memory != "…" and len(text := describe(memory)) <= LONGEST:
        yield plain(path), text


def _absence(trace: Trace, node: str) -> str:
    """That the server is paused or down in the end; "" if it is neither."""
    kinds = (step.kind for step in reversed(trace.steps) if step.node == node)
    return _AWAY.get(next((kind for kind in kinds if kind in (*_AWAY, "resume", "start")), ""), "")


def _each(names: Sequence[str]) -> str:
    return names[0] if len(names) == 1 else f"each of {listed(names)}"


def _event(trace: Trace, step: Step) -> str:
    if step.kind == "timer":
        return f"goes on{place_of(step)}" if trace.has_programs else f"runs its timer {plain(str(step.subject))}"
    return f"gets {noun(step.subject)}"


def _activity(trace: Trace, steps: Sequence[Step]) -> str:
    """The most frequent events of a server, which are not counted so that servers can share a sentence."""
    if trace.has_programs:
        heard = sorted({step.src for step in steps if step.kind == "deliver" and not is_control(step.subject)})
        told = sorted({dst for step in steps for dst, message in step.sends if not is_control(message)})
        return f"gets messages from {listed(heard or ['nobody'])} and sends to {listed(told or ['nobody'])}"
    got = Counter(noun(step.subject) for step in steps if step.kind == "deliver")
    sent = Counter(noun(message) for step in steps for _, message in step.sends)
    return f"gets {_kinds(got)}, and sends {_kinds(sent)}"


def _kinds(messages: Counter[str]) -> str:
    kinds = sorted(kind for kind, _ in messages.most_common(4))
    return listed([*kinds, "others"] if len(messages) > len(kinds) else kinds or ["nothing"])


def _rest(trace: Trace, state: LastState) -> str:
    tasks = f"waits in {listed(state.waits[:4])}" if state.waits else ""
    if state.timers and trace.has_programs:
        return tasks or "waits for a timer"
    if state.timers:
        return f"has the timer{'s' * (len(state.timers) > 1)} {listed(sorted(map(plain, state.timers)))}"
    coming = f"{counted(state.coming, 'message')} {'is' if state.coming == 1 else 'are'} on the way to it"
    rest = f"has no timer, and {coming if state.coming else 'no message is on its way to it'}"
    return f"{tasks}, {rest}" if tasks else rest
