"""Replaces the words in answers by their meanings."""

import re
from array import array
from collections.abc import Iterator, Mapping, Set
from contextlib import suppress
from functools import cached_property
from itertools import chain, count
from typing import Any

import msgspec
from msgspec.structs import replace

from ...column_functions import among, distinct, kinds, rows_with, scatter, take_rows
from ...columns import NEVER, OUTCOMES, Columns
from ...field_mapping import ALL, COUNT, ECHO, MEANINGS, FieldMapping
from ...history import History
from ...operation import Value, is_of_lock
from ...value import ATOMS, to_value
from ..rows.numbering import combinations, recoded
from ..vocabulary import COMPARING, CONDITIONAL, COUNTER_OPS, READ_OPS

_STORES = ({"read", "write"}, {"get", "put"}, {"get", "append"}, {"get", "put", "append"})
_OF_OBJECTS = CONDITIONAL | {"get", "put", "delete"}


class Answers:
    """The distinct inputs and answers of each operation, as numbers of `columns.values`."""

    def __init__(self, history: History, reading: FieldMapping) -> None:
        self.columns, self.names = history.columns, reading.names
        self.values: Any = self.columns.values
        self.functions = {number: str(self.values[number]) for number in sorted(distinct(self.columns.f))}
        self._inputs: dict[str, Set[Any]] = {}
        self._rows: dict[tuple[str, bool], array[int]] = {}

    def rows(self, f: str, *, ok: bool = True) -> "array[int]":
        """The rows of the operations of this name; by default only of those that are ok."""
        if (f, ok) not in self._rows:
            rows = rows_with(self.columns.f, {number for number, name in self.functions.items() if name == f})
            self._rows[f, ok] = take_rows(rows, rows_with(take_rows(self.columns.outcome, rows), {0})) if ok else rows
        return self._rows[f, ok]

    def of(self, f: str, column: "array[int]", *, ok: bool = True) -> "array[int]":
        """The cells of the column in these rows."""
        return take_rows(column, self.rows(f, ok=ok))

    def inputs(self, f: str) -> Set[Any]:
        """The distinct inputs of these operations."""
        if f not in self._inputs:
            self._inputs[f] = self.distinct(self.of(f, self.columns.input, ok=False))
        return self._inputs[f]

    def distinct(self, cells: "array[int]") -> set[Any]:
        """The values in the cells. Of equal ones, such as 1 and true, the first counts."""
        return {*map(self.values.__getitem__, take_rows(cells, kinds(cells)[1]) if len(cells) > 100 else cells)}

    @cached_property
    def written(self) -> Set[Any]:
        """All values that operations wrote, or tried to write."""
        found: set[Any] = set()
        for f, kind in self.names.items():
            if kind in COMPARING:
                found.update(each[-1] for each in self.inputs(f) if type(each) is tuple and each)
            elif kind not in READ_OPS | COUNTER_OPS | {"delete", "delete-if", "acquire", "release", "txn", "transfer"}:
                found |= self.inputs(f)
        found.discard(None)
        return found

    def are_all_written(self) -> bool:
        """Whether only reads answer, and only with written values or appended texts, so that no answer is a word.

        This spares most long histories the sets of all their values.
        """
        names, given, answered = self.names, self.columns.input, self.columns.output
        if {*names} not in _STORES or any(f != kind for f, kind in names.items()):
            return False
        read = "read" if "read" in names else "get"
        written, unused = array("i", [0]), self.of(read, given, ok=False)
        for f in names.keys() - {read}:
            written, unused = written + self.of(f, given, ok=False), unused + self.of(f, answered)
        if distinct(unused) != {0} or not any(written):
            return False
        found, values = self.of(read, answered), self.values
        if "append" not in names:
            return kinds(written + found)[1][-1] < len(written)
        texts = [values[number] for number in take_rows(found, kinds(found)[1]) if number]
        if not {*map(type, texts)} <= {str}:
            return False
        beginnings = {text[:3] for text in texts} - {""}
        for numbers in (written[:1000], written):  # As a rule, the first texts explain all beginnings.
            pieces = {text[:3] for number in numbers if type(text := values[number]) is str}
            if not any(pieces.isdisjoint((each, each[:1], each[:2])) for each in beginnings):
                return True
        return False

    def are_all_tags(self) -> bool:
        """Whether these are the operations of an object store in our words, and no answer looks like a word."""
        names = self.names
        if "put-if" not in names or any(f != kind or f not in _OF_OBJECTS for f, kind in names.items()):
            return False
        found = {*map(type, map(self.values.__getitem__, self.of("get", self.columns.output)))}
        said = (map(self.values.__getitem__, self.of(f, self.columns.output)) for f in names.keys() - {"get"})
        texts = "\n".join([each for each in chain.from_iterable(said) if type(each) is str])
        has_words = any(sign in texts for sign in " :(") or re.search(r"\n[^0-9\n]*+\n", f"\n{texts}\n")
        return found <= {tuple, type(None)} and not has_words

    @cached_property
    def are_numbers(self) -> bool:
        """Whether only integers are written, if anything is."""
        return {*map(type, self.written)} <= {int}

    def is_written(self, value: Any) -> bool:
        """Whether the value was written, or is a text that begins with an appended one."""
        ends = range(1, min(len(value), 200)) if type(value) is str and "append" in self.names.values() else ()
        return value in self.written or any(value[:end] in self.written for end in ends)

    def decoded(self, answer: Any) -> Any:
        """The written value that the answer spells in another way, such as 5 for `b'5'`; else the answer itself."""
        if type(answer) is tuple and self.written >= {*answer}:  # the elements of a set, and no bytes
            return answer
        for each in _spellings(answer):
            if type(each) is str and each.removeprefix("-").isdecimal() and len(each) < 20 and self.are_numbers:
                return int(each)
            if type(each) in (int, str, float) and (self.is_written(each) or (type(each) is int and self.are_numbers)):
                return each
            if type(each) is list and "add" in self.names.values() and ATOMS.issuperset(map(type, each)):
                return tuple(map(self.decoded, each))
        return tuple(map(self.decoded, answer)) if type(answer) is tuple else answer


def with_meanings(reading: FieldMapping, history: History) -> History:
    """The history with the meaning of each word in place of the word."""
    history = _with_one_key(history)
    changes = {f: words for f, words in reading.answers.items() if {*words.values()} - {"value"}}
    if not changes:
        return history
    answers, old = Answers(history, reading), history.columns
    changed = ("process", "input", "output", "outcome", "return_", "error")
    values: list[Any] = [*old.values]
    new = replace(old, values=values, **{name: getattr(old, name)[:] for name in changed})
    fresh = count(1 + max(old.process)) if max(old.process) < 2**62 else count(min(old.process) - 1, -1)
    clients = dict(history.labels.clients)

    def number(value: Value) -> int:
        values.append(value)
        return 0 if value is None else len(values) - 1

    for f, words in changes.items():
        kind = reading.names[f]
        meanings = {(type(value), value): meaning for said, meaning in words.items() for value in [_value(said)]}
        done = number(kind == "cas" or None)
        outputs, outcomes = {}, {}
        for each in distinct(answers.of(f, old.output)):
            meaning = meanings.get((type(values[each]), values[each]), words.get(ALL, "value"))
            if meaning in ("fail", "info"):
                outcomes[each] = meaning, number(None if values[each] is None else str(values[each]))
            elif meaning == "decoded":
                outputs[each] = number(answers.decoded(values[each]))
            elif meaning not in ("value", "previous", COUNT):
                outputs[each] = done if meaning == "ok" else 0 if meaning in MEANINGS else number(_value(meaning))
        echoes, tells_old_text = words.get(ECHO) == "ok", words.get(ALL) == "previous"
        _replace_cells(new.output, answers.rows(f), outputs, len(old.values))
        candidate_rows = (
            answers.rows(f) if echoes or tells_old_text else among(answers.rows(f), old.output, outcomes.keys())
        )
        for row in candidate_rows:
            each = old.output[row]
            if echoes and each and values[each] == values[old.input[row]]:
                new.output[row] = done
            elif each in outcomes:
                _end(new, row, *outcomes[each])
                if outcomes[each][0] == "info" and not is_of_lock(kind):
                    new.process[row] = next(fresh)
                    clients[new.process[row]] = clients.get(old.process[row], old.process[row])
            elif tells_old_text and each not in outputs and type(values[each]) is type(values[old.input[row]]) is str:
                new.output[row] = number(values[each] + values[old.input[row]])
        nothing = {value for (_, value), meaning in meanings.items() if meaning == "null"}
        if nothing and kind in COMPARING | COUNTER_OPS | READ_OPS:
            for row in answers.rows(f, ok=False):
                if (given := values[old.input[row]]) in nothing:
                    new.input[row] = 0
                elif kind in COMPARING and given[0] in nothing:
                    new.input[row] = number((None, given[1]))
    if reading.is_for_own_model:  # which may ask who made a call
        history = history.with_labels(replace(history.labels, clients=tuple(clients.items())))
    return history.with_columns(new)


def _replace_cells(column: "array[int]", rows: "array[int]", replacements: Mapping[int, int], numbers: int) -> None:
    """Replace cells in these rows of a column, whose cells are below `numbers`."""
    table = array("i", [0]) * numbers
    scatter(table, array("i", replacements), array("i", replacements.values()))
    rows = among(rows, column, replacements.keys())
    scatter(column, rows, take_rows(table, take_rows(column, rows)))


def _end(columns: Columns, row: int, outcome: str, error: int) -> None:
    columns.outcome[row], columns.output[row] = OUTCOMES.index(outcome), 0
    columns.error[row] = columns.error[row] or error
    columns.return_[row] = NEVER if outcome == "info" else columns.return_[row]


def _value(said: str) -> Value:
    """The value that a word of `--answers` names."""
    try:
        return said if said[0] in "{[" and said != "[]" else to_value(msgspec.json.decode(said))
    except msgspec.DecodeError:
        return said


def _with_one_key(history: History) -> History:
    """The history with the key 1 also where it is written `"1"`, as clients in different languages do."""
    keys = {key for (key,) in combinations(history.columns, "key")}
    numbers = {str(key): key for key in keys if type(key) is int and str(key) in keys}
    if not numbers:
        return history
    changed, key = recoded(history.columns, "key", lambda key: numbers.get(key, key)), min(numbers.values())
    return history.with_columns(changed, f'keys mix numbers and strings: "{key}" was interpreted as {key}')


def _spellings(answer: Any) -> Iterator[Any]:
    """The values that the answer may spell: as a text, a literal, bytes, base64, JSON, or one row of a query."""
    from ast import literal_eval
    from binascii import a2b_base64

    if type(answer) is int:
        yield str(answer)
    if type(answer) is tuple and len(answer) == 1 and type(answer[0]) is tuple and len(answer[0]) == 1:
        yield answer[0][0]
    elif type(answer) is tuple and answer:
        with suppress(ValueError, TypeError):
            yield bytes(answer).decode()
    if type(answer) is str:
        yield re.sub(r"^(?:Optional|Some)[(\[]\"?(.*?)\"?[)\]]$", r"\1", answer.strip())
        with suppress(ValueError, SyntaxError, RecursionError, MemoryError, msgspec.DecodeError):
            found = literal_eval(answer) if answer.startswith(("b'", 'b"', "'")) else msgspec.json.decode(answer)
            if isinstance(found, dict):
                yield from (v for n, v in found.items() if len(found) == 1 or n.lower() in ("value", "val", "data"))
            yield found.decode() if isinstance(found, bytes) else found
        with suppress(ValueError):
            yield a2b_base64(answer, strict_mode=True).decode()
