"""Reads transactions from the text of a file directly into columns, without creating operations.

It takes plain files as Splitbrain, Jepsen and elle-cli write them: keys and values are integers or names, and events
are in order. All other files go to `histories.store`, which reads more forms and reports errors.
"""

import re
from array import array
from collections.abc import Sequence
from contextlib import suppress
from io import BytesIO
from itertools import accumulate
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias, cast

import msgspec
from msgspec.structs import replace

from ...histories.columns import NO_TIME
from ...histories.formats.detect import is_edn
from ...histories.operation import Value
from ...histories.value import to_value
from ...support.garbage_collection import without_collector
from . import kernel
from .assembly import Assembly
from .columns import FAIL, INFO, OK, Step, Transactions
from .problems import Problem

if TYPE_CHECKING:
    from .outline import Outline

_OURS: Final = re.compile(rb'\s*\{"format":"splitbrain","version":1\}\s*\n')
"""The header of our own format, if there is nothing else in it."""


def read(data: bytes) -> Transactions | None:
    """The transactions in the text of a file; None if it is not plain, or holds other operations."""
    given = _read(data)
    return None if given is None or Problem.AMBIGUOUS in given.odd[::3] else given


def _read(data: bytes) -> Transactions | None:
    ours = _OURS.match(data)
    if kernel.NATIVE:
        if ours:
            return _in_text("ours", data, ours.end())
        if data.lstrip()[:2] in (b'{"', b"[{"):
            return _in_text("json", data, 0)
        return _in_text("edn", data, 0) if is_edn(data[:1000]) else None
    if not ours:
        return None
    with suppress(msgspec.DecodeError, UnicodeDecodeError, _NotPlainError), without_collector():
        return _Lines(data, ours.end()).read()
    return None


def _in_text(notation: str, data: bytes, begin: int) -> Transactions | None:
    """What native code reads, with names and values that are read where they stand in the text."""
    found = kernel.read(notation, data, begin)
    if not found:
        return None
    *columns, steps, names, elements, values, outline = found
    types = "qBiiiiiBiiiiBi"
    spans = [array("q", each) for each in (steps, names, elements, values)]
    (process, outcome, call, return_, first, last, standing, kind, key, place, versions, writers, ordered, odd) = (
        array(type_, column) for type_, column in zip(types, columns, strict=True)
    )
    starts = [0, *accumulate(0 if order else versions[k + 1] - versions[k] for k, order in enumerate(ordered))]

    def form(span: "array[int]", place: int) -> Value:
        return _value(data[span[2 * place] : span[2 * place + 1]])

    def elements_of(k: int) -> Sequence[Value]:
        if ordered[k]:
            begin, end = spans[2][2 * k : 2 * k + 2]
            return cast("Sequence[Value]", _value(b"[" + data[begin:end] + b"]"))
        return [form(spans[3], place) for place in range(starts[k], starts[k + 1])]

    return Transactions(
        process=process,
        outcome=outcome,
        call=call,
        return_=return_,
        first=first,
        last=last,
        standing=standing,
        kind=kind,
        key=key,
        place=place,
        versions=versions,
        writers=writers,
        ordered=ordered,
        odd=odd,
        steps_of=lambda t: cast("Sequence[Step]", form(spans[0], t)),
        key_named=lambda k: form(spans[1], k),
        elements_of=elements_of,
        rows=range(len(process)),
        outline=lambda: _outline(notation, data, outline),
    )


def _outline(notation: str, data: bytes, columns: Sequence[Any]) -> "Outline | None":
    *outline, has_times = columns
    if not has_times:
        return None
    from .outline import outline_in_text  # which takes long to load, and most verdicts do not need

    return outline_in_text(notation, data, outline)


_TOKENS: Final = re.compile(r'[\[\]]|"[^"]*"|[^\s,\[\]"]+')


def _value(text: bytes) -> Value:
    """The value in a plain text, of JSON or EDN: a list, an integer, a name, or nothing."""
    stack: list[list[Value]] = [[]]
    for token in _TOKENS.findall(text.decode()):
        if token == "[":
            stack.append([])
        elif token == "]":
            own = tuple(stack.pop())
            stack[-1].append(own)
        elif token in ("nil", "null"):
            stack[-1].append(None)
        else:
            stack[-1].append(int(token) if token.lstrip("-").isdecimal() else token.strip('"').lstrip(":"))
    return stack[0][0]


class _NotPlainError(Exception):
    """The file is for others."""


_Atom: TypeAlias = int | str
_Steps: TypeAlias = list[tuple[str, _Atom, _Atom | list[_Atom] | None]]


class _Line(msgspec.Struct, gc=False):
    type: Literal["invoke", "ok", "fail", "info", "nemesis"]
    operation: int = -1
    process: int = -1
    time: int = 0
    input: msgspec.Raw = msgspec.Raw()
    output: _Steps | None = None
    node: str | None = None
    error: str | None = None
    key: None = None


class _Lines:
    """Reads our own format, line by line."""

    def __init__(self, data: bytes, begin: int) -> None:
        self.data, self.begin = data, begin
        self.calls = array("q")
        """Where the line of each invocation stands."""
        self.places = array("q")
        """Where the line stands that has the steps of each transaction."""
        self.invoked = array("q")
        self.completed = array("q")
        self.node = array("i")
        self.error = array("i")
        self.texts: dict[str | None, int] = {None: 0}
        self.others: list[bytes] = []

    def read(self) -> Transactions:
        """All transactions. Raises _NotPlainError, or an error of msgspec."""
        assembly = Assembly()
        inputs: list[msgspec.Raw | None] = []
        busy: dict[int, int] = {}
        decode = msgspec.json.Decoder(_Line).decode
        lines = BytesIO(self.data)
        begin = lines.seek(self.begin)
        position = 0
        for text in lines:
            line = decode(text)
            t, kind, process = line.operation, line.type, line.process
            if kind == "invoke":
                if busy.get(process, -1) != -1 or t != len(inputs) or not line.input:
                    raise _NotPlainError
                assembly.begin(process, position)
                busy[process] = t
                inputs.append(line.input)
                self.places.append(begin)
                self.calls.append(begin)
                self.invoked.append(line.time)
                self.completed.append(NO_TIME)
                self.node.append(self._number(line.node) if line.node else 0)
                self.error.append(0)
            elif kind == "nemesis":
                self.others.append(text)
            else:
                if busy.get(process) != t:
                    raise _NotPlainError
                assembly.end(t, _OUTCOMES[kind], position)
                self.completed[t] = line.time
                if line.error:
                    self.error[t] = self._number(line.error)
                if kind == "ok":
                    if line.output is None or bytes(inputs[t] or b"").count(b"[") != len(line.output) + 1:
                        raise _NotPlainError
                    assembly.add(t, line.output)
                    if assembly.written_whole:
                        raise _NotPlainError
                    self.places[t] = begin
                    inputs[t] = None
                busy[process] = -2 if kind == "info" else -1
            begin += len(text)
            position += kind != "nemesis"
        steps = msgspec.json.Decoder(_Steps).decode
        for t, given in enumerate(inputs):
            if given is not None:
                assembly.add(t, steps(given))
        if assembly.written_whole or not inputs:
            raise _NotPlainError
        return replace(assembly.transactions(self.steps_of), outline=self._outline)

    def _number(self, text: str) -> int:
        return self.texts.setdefault(text, len(self.texts))

    def _outline(self) -> "Outline":
        from .outline import Outline

        return Outline(
            invoked=self.invoked,
            completed=self.completed,
            node=self.node,
            error=self.error,
            texts=[*self.texts],
            asked=lambda t: to_value(self._line(self.calls[t]).get("input")),
            answered=lambda t: to_value(self._line(self.places[t]).get("output")),
            others=self.others,
            notation="ours",
        )

    def _line(self, begin: int) -> dict[str, Any]:
        end = self.data.find(b"\n", begin)
        found: dict[str, Any] = msgspec.json.decode(self.data[begin : end if end >= 0 else None])
        return found

    def steps_of(self, t: int) -> Sequence[Step]:
        """The steps of a transaction, from its line."""
        end = self.data.find(b"\n", self.places[t])
        line = msgspec.json.decode(self.data[self.places[t] : end if end >= 0 else None], type=_Answered)
        return [
            (f, key, tuple(value) if isinstance(value, list) else value) for f, key, value in line.output or line.input
        ]


class _Answered(msgspec.Struct):
    input: _Steps = []
    output: _Steps | None = None


_OUTCOMES: Final = {"ok": OK, "fail": FAIL, "info": INFO}
