"""Tells a request between two services, and its answer, as a step of a story."""

from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from ..faults import Span
from ..story.event_sentences import LATE
from ..story.story import Mark, Sentence
from ..words import clipped, counted, duration
from .exchanges import Exchange
from .selection import Selection
from .wording import reply_text, request_text


def exchange_steps(selection: Selection, faults: Sequence[Span], until: int) -> Iterator[Sentence]:
    """The steps on the chosen exchanges, as far as they had come at the time `until`."""
    for each in (each for each in selection.chains.exchanges if each in selection.chosen):
        step = _step(each, selection.words, faults, selection.repeats(each))
        step = step.halves[0] if step.halves and step.halves[1].time > until else step
        if step.time <= until:
            yield step


def _step(exchange: Exchange, wanted: Collection[str], faults: Sequence[Span], repeats: int) -> Sentence:
    """Such as: api1 → db1 (connection 4): `UPDATE orders SET paid = true WHERE id = $1 [7]` ⇒ `UPDATE 1`.

    A request is told when it arrives, because that is the order in which its server works. If it was late or a fault
    began on its way, it is told when it was sent. A long reply shows the rows with the `wanted` words.
    """
    it, answer = exchange, _answer(exchange, wanted)
    back = f"{it.server} → {it.client} (connection {it.connection})"
    if it.request is None:
        assert answer is not None
        return replace(answer, text=f"{back}, unasked: {answer.text}")
    asked, delay = request_text(it.request), _delay(it.sent, it.arrived)
    is_prompt = not delay and not any(it.sent <= each.start <= (it.arrived or 0) for each in faults)
    time = (it.arrived or it.sent) if is_prompt else it.sent
    text = f"{it.client} → {it.server} (connection {it.connection}): `{asked}`{delay}"
    sequel = f"; it is sent {counted(repeats, 'more time')} later" * bool(repeats)
    sequel += "; no commit of this transaction is seen" * it.is_left_open
    request = _message(time, it.client, it.server, asked, text, is_lost=it.arrived is None)
    if answer is None:
        return replace(request, text=text + ", and is never answered" * (it.arrived is not None) + sequel)
    waited = answer.time - (it.arrived or it.sent)
    slowly = f", after {duration(waited)}" * (waited >= LATE)
    late_answer = replace(answer, text=f"{back}, for `{clipped(asked, 50)}`{slowly}: {answer.text}{sequel}")
    is_echo = answer.text == f"`{asked}`"  # as of BEGIN
    whole = text + f" ⇒ {answer.text}" * (not is_echo) + slowly + sequel
    return replace(request, text=whole, marks=(*request.marks, *answer.marks), halves=(request, late_answer))


def _answer(it: Exchange, wanted: Collection[str]) -> Sentence | None:
    if it.reply is None or it.answered is None:
        return None
    said = reply_text(it.reply, wanted)
    text = f"`{said}`{_delay(it.answered, it.returned)}"
    return _message(it.answered, it.server, it.client, said, text, is_lost=it.returned is None)


def _message(time: int, sender: str, receiver: str, content: str, text: str, *, is_lost: bool) -> Sentence:
    mark = Mark(time=time, kind="message", sender=sender, node=receiver, label=clipped(content, 36), text=content)
    return Sentence(time=time, node=sender, text=text, marks=(replace(mark, kind="lost") if is_lost else mark,))


def _delay(sent: int, arrived: int | None) -> str:
    if arrived is None:
        return " (never arrives)"
    return f" (arrives {duration(arrived - sent)} later)" if arrived - sent >= LATE else ""
