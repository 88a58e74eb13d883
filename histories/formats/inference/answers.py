"""Infers the meaning of each distinct answer that is no value, and the kinds of operations that answers show."""

import re
from collections.abc import Sequence
from itertools import chain, islice
from operator import countOf
from typing import Any, Final

from ....errors import HistoryError
from ...history import History
from ...reading import ALL, ECHO, word
from ..application.answers import Answers
from ..vocabulary import (
    CHANGING,
    COMPARING,
    COUNTING,
    FAILURE,
    READING,
    REFUSABLE,
    TAKEN,
    WRITING,
    is_blank,
    is_negative,
    known_meaning,
    stems,
)
from .draft import Draft

_FEW: Final = 4
"""With more distinct unknown texts than this, the answers of an operation are values and no words."""

_TAKING: Final = ("dequeue", "pop", "take")


def infer_answers(draft: Draft, history: History) -> None:
    """Decide the words in the answers of a history. Raises `HistoryError` if inputs are missing."""
    draft.name(history.columns.functions)
    if not draft.options and Answers(history, draft.reading()).are_all_written():
        return
    search = _Search(draft, history)
    search.collections()
    search.require_inputs()
    for f in search.said:
        search.echoes(f)
    search.spelling()
    for f in search.said:
        search.previous(f)
        search.words(f)
    for f in search.said:
        search.blank_inputs(f)


class _Search(Answers):
    def __init__(self, draft: Draft, history: History) -> None:
        super().__init__(history, draft.reading())
        self.draft, self.initial = draft, history.initial
        self.said = {
            f: self.distinct(self.of(f, self.columns.output)) for f, kind in self.names.items() if kind != "txn"
        }
        """The distinct answers of each operation."""
        self.kinds = {*self.names.values()}
        reads = [f for f in self.said if self.names[f] in READING]
        self.read = set[Any]().union(*(self.said[f] for f in reads))
        self.read_types = {*map(type, self.read)}
        self.has_lists = tuple in self.read_types
        self.counts = bool(self.kinds & COUNTING) or ("add" in self.kinds and not self.has_lists and self.are_numbers)
        self.outcomes = {said: meaning for words in draft.outcomes.values() for said, meaning in words.items()}
        self.has_outcomes = bool(draft.having("outcome", "type", "error"))
        asked = set[Any]().union(*map(self.inputs, reads))
        self.placeholders = asked - {None} if len(asked) == 1 else set()
        """The input of all reads, which need none."""

    def is_sum(self, f: str) -> bool:
        """Whether the operation changes a counter, and so may answer its sum."""
        return self.counts and self.names[f] in COUNTING | {"add"}

    def has_codes(self, f: str) -> bool:
        """Whether an acquire may answer as in C: 0 if it got the lock, else the number of an error."""
        said = self.said[f]
        return self.names[f] == "acquire" and 0 in said and len(said) <= _FEW and said.isdisjoint((1, -1))

    def rename(self, f: str, *kinds: str) -> None:
        """Take the operation for the first kind, and ask about the others."""
        self.draft.doubted += (f,) * (len(kinds) > 1 or ("f", f) in self.draft.options)
        if ("f", f) not in self.draft.options:
            self.draft.ask(f"what `{f}` does", {kind: {("f", f): kind} for kind in kinds})
            self.draft.names[f] = kinds[0]

    def decide(self, f: str, said: str, meanings: Sequence[str], *, anywhere: bool = True) -> str:
        given = self.draft.given_meaning(f, said, anywhere=anywhere)
        found = given or self.draft.meaning(said, meanings, f)
        if given or meanings != ["value"]:
            self.draft.answers.setdefault(f, {})[said] = found
        return found

    def collections(self) -> None:
        """Names such as `pop` and `insert` depend on the operations beside them."""
        for f in [f for f, kind in self.names.items() if kind == "pop"]:
            self.rename(
                f,
                *(["pop", "dequeue"] if "push" in self.kinds else ["dequeue"] if "enqueue" in self.kinds else ["pop"]),
            )
        for f, kind in self.names.items():
            if kind.lower() == "take" and self.kinds & {"put", "enqueue"}:
                self.rename(f, "dequeue")
        for f, kind in self.names.items():
            if kind in ("push", "put", "add") and "dequeue" in self.names.values():
                self.rename(f, "enqueue")
                self.counts = False
            elif kind == "insert" and self.has_lists:
                self.rename(f, "add")

    def require_inputs(self) -> None:
        writes = [f for f in self.said if self.names[f] in WRITING]
        has_inputs = self.draft.is_given("input") or any(any(self.of(f, self.columns.input, ok=False)) for f in writes)
        if writes and not has_inputs and all(known_meaning(each) for f in writes for each in self.said[f]):
            why = "every write writes null: say which field has the value, as in --fields input=NAME"
            unused = ", ".join(self.draft.having("none"))
            raise HistoryError(f"{why} (these have no meaning yet: {unused})" if unused else why)
        for f in [f for f in self.said if self.names[f] in COMPARING]:
            for each in self.inputs(f):
                if type(each) is not tuple or len(each) != 2:
                    raise HistoryError(f"the input of {f} is {each!r}: it must be the list [expected, new]")

    def pairs(self, f: str) -> list[tuple[Any, Any]]:
        """The distinct inputs of the operation with their answers, where there is an answer."""
        found = dict.fromkeys(zip(self.of(f, self.columns.input), self.of(f, self.columns.output), strict=True))
        return [(self.values[given], self.values[answer]) for given, answer in found if answer]

    def echoes(self, f: str) -> None:
        """Recorders repeat the input as the answer of a change. A counter may also answer a sum that is equal to it."""
        kind = self.names[f]
        if kind not in CHANGING - {"exchange", "fetch-add"} or all(
            each is None or type(each) is bool for each in self.said[f]
        ):
            return
        pairs = self.pairs(f)
        others = {answer for given, answer in pairs if given != answer}
        if not any(given == answer and not is_blank(given) for given, answer in pairs):
            return
        repeats = kind == "cas" or all(type(each) is bool or _known(each) for each in others)
        if repeats and self.decide(f, ECHO, ["value", "ok"] if self.is_sum(f) else ["ok"]) == "ok":
            self.said[f] = others | (self.said[f] & {None})

    def spelling(self) -> None:
        """Clients get texts or bytes from many servers, and record them as they are: `"5"` where 5 was written."""
        if not self.kinds & CHANGING or self.kinds & {"append", "transfer"}:
            return
        lists = (each for each in self.read if type(each) is tuple and self.kinds & {"add", "drain"})
        if (
            self.read_types <= {int, type(None)}
            and self.counts
            and all(str not in map(type, each) for each in self.said.values())
        ):
            return
        if not self.counts and not all(map(self.written.isdisjoint, chain([self.read], lists))):
            return
        answering = [f for f in self.said if self.names[f] in READING or self.is_sum(f)]
        found = {f: sorted(filter(None, self.said[f]), key=repr)[:50] for f in answering}
        other = {f: {each for each in found[f] if self.decoded(each) != each} for f in answering}
        other = {f: values for f, values in other.items() if values}
        number = sum(self.values[each] in other[f] for f in other for each in self.of(f, self.columns.output))
        for f, values in other.items():
            is_clear = number > 1 or self.counts or "b'" in str(values)  # a single answer may be a fault of the system
            if self.decide(f, ALL, ["decoded"] if is_clear else ["value", "decoded"]) == "decoded":
                self.said[f] = {*map(self.decoded, self.said[f])}

    def previous(self, f: str) -> None:
        """A change may answer the value that it replaced."""
        kind = self.names[f]
        if kind not in ("write", "put", "cas", "inc", "add") or self.has_lists or self.said[f] == {None}:
            return
        values = {each for each in self.said[f] - {None} if type(each) is not bool and not _known(each)}
        if not values:
            return
        if kind in ("inc", "add"):
            grows = "decr" not in self.kinds and all(type(each) is not int or each > 0 for each in self.inputs(f))
            if 0 in values and self.counts and grows:
                self.rename(f, kind, "fetch-add")
        elif kind != "cas":
            are_written = 2 * len(values & self.written) >= len(values)
            if are_written and (any(map(is_blank, self.said[f])) or len(values) > 2 or str in map(type, values)):
                self.rename(f, kind, "exchange")
        elif values <= {0, 1}:
            if 0 in values <= self.written | {given[0] for given in self.inputs(f)}:
                self.rename(f, "cas", "compare-exchange")
        elif values & self.written and bool not in map(type, self.said[f]):
            places = {given.index(answer) for given, answer in self.pairs(f) if answer in given}
            if places != {1}:  # or it answers the new value
                self.rename(f, "compare-exchange")

    def words(self, f: str) -> None:
        """Decide each answer that may be a word. A value that was written is never one."""
        kind, said = self.names[f], self.said[f]
        if kind == "append" and int in map(type, said) and not self.are_numbers and str not in map(type, said):
            self.decide(f, ALL, ["ok"], anywhere=False)  # the new length, as in Redis
        is_read = kind not in CHANGING or kind in ("exchange", "compare-exchange")
        strange = said - self.written if is_read and said - {None} else said
        texts = [each for each in strange if type(each) is str]
        if "append" in self.kinds and texts:  # most of them are made of the appended pieces
            pieces = {each[:3] for each in self.written if type(each) is str and each}
            texts = [each for each in texts if each[:3] not in pieces and pieces.isdisjoint((each[:1], each[:2]))]
        unknown = {each for each in texts if _known(each) is None}
        given = {key.rpartition(":")[2] for flag, key in self.draft.options if flag == "answers"}
        chosen: set[Any] = {*texts} - (unknown if len(unknown) > _FEW else set())
        chosen |= {each for each in strange if each in _SPECIAL} if not _SPECIAL.isdisjoint(strange) else set()
        chosen |= {each for each in said if type(each) is not tuple and word(each) in given} if given else set()
        chosen |= said if self.has_codes(f) else set()
        for value in sorted(chosen, key=repr):
            is_value = value not in strange or (value is not None and value == self.initial)
            meanings = ["value"] if is_value else self._of_read(f, value) if is_read else self._of_change(f, value)
            is_for_others = value not in strange or self.draft.options.get(("answers", word(value))) == "ok"
            is_general = word(value) not in self.outcomes and not (is_read and is_for_others)
            if not (kind == "cas" and type(value) is bool):
                self.decide(f, word(value), meanings, anywhere=is_general)

    def blank_inputs(self, f: str) -> None:
        """A word for nothing may also be the input of an increment, or the value that a cas expects."""
        kind = self.names[f]
        nothing = {said for words in self.draft.answers.values() for said in words if words[said] == "null"}
        inputs = (
            {each[0] for each in self.inputs(f)} if kind in COMPARING else self.inputs(f) if kind in COUNTING else ()
        )
        for value in sorted(each for each in inputs if type(each) is str and each not in self.written):
            is_nothing = is_blank(value) or value in self.placeholders | nothing
            if is_nothing and value != self.initial and (kind in COUNTING or value not in self.said[f]):
                self.decide(f, word(value), ["null"])

    def _of_read(self, f: str, value: Any) -> Sequence[str]:
        """The meanings that this answer of a read may have, the likeliest first."""
        kind, known = self.names[f], _known(value)
        if kind not in READING | CHANGING or kind == "generate":
            return ["info" if known == "info" and re.match("(?i)err|time", value) else "value"]
        is_set = "add" in self.kinds and self.has_lists
        is_counter = self.counts and self.kinds <= COUNTING | READING | {"add"}
        nothing = (
            "[]" if is_set else "0" if is_counter and (self.kinds & COUNTING or int in self.read_types) else "null"
        )
        if value is None:
            return ["value"] if nothing == "null" or self.draft.format.startswith("jepsen") else [nothing]
        nothing = "info" if "transfer" in self.kinds else nothing  # a bank always has balances
        if value == "" and (
            self.draft.having("found") or "append" in self.kinds or self.kinds <= {"get", "put", "delete"}
        ):
            return ["value"]
        if type(value) is not str:
            if kind in _TAKING and value != 1:
                return ["null", "value"] if type(value) is int and not value else ["null"]
            is_odd = value == -1 or value is False or (value == 0 and value in self.placeholders)
            if not (is_odd and kind in ("read", "get") and not self.counts and self.kinds & CHANGING):
                return ["value"]
            return ["null"] if self._is_habit(f, value) else ["value", "null"]
        if known in ("null", "absent") or value in self.placeholders or (kind in _TAKING and "empty" in value.lower()):
            return [nothing]
        if known in ("fail", "info") and len(value) > 2:
            is_error = " " not in value or re.search(FAILURE, value.split()[0]) or re.match(FAILURE, value)
            ended = known if kind in _TAKING else "info"  # a refused dequeue has taken nothing
            return [ended] if is_error else [ended, "value"]
        if ALL in self.draft.answers.get(f, ()) and self.decoded(value) != value:
            return ["value"]
        shapes = {_shape(each) for each in islice(self.written, 1000)}
        is_word = any(value in self.said[each] for each in self.said if self.names[each] in CHANGING)
        if (_shape(value) in shapes and not is_word) or value.lstrip("-").isdecimal():
            return ["value"] if re.search(r"\d", value) else ["value", nothing]
        if self._is_habit(f, value):
            return [nothing] if self.has_outcomes and not is_negative(value) else [nothing, "info"]
        return ["value", nothing, "info"]

    def _is_habit(self, f: str, value: Any) -> bool:
        """Whether this is the only answer that nobody wrote, and it recurs. A fault of the system would be rare."""
        strange = {each for each in self.said[f] - self.written if type(each) is not tuple}
        answers = map(self.values.__getitem__, self.of(f, self.columns.output))
        return strange == {value} and countOf(answers, value) > 1

    def _of_change(self, f: str, value: Any) -> Sequence[str]:
        """The meanings that this answer of a change may have, the likeliest first."""
        kind, said, known = self.names[f], self.said[f], _known(value)
        if value is None or known == "null" or (type(value) is str and value in self.placeholders):
            others = [*islice((each for each in said if not is_blank(each) and each != value), 50)]
            is_confirmed = any(each is True or _known(each) == "ok" for each in others)
            if kind == "cas":
                return ["ok"] if self.has_outcomes and not is_confirmed else ["info", "ok", "false"]
            if kind == "acquire" and (is_confirmed or int in map(type, others)):
                return ["fail"]
            if kind == "acquire" and any(
                type(each) is str and not _known(each) and stems(each)[0] not in TAKEN for each in others
            ):
                return ["fail", "ok"]  # the others may be tokens
            if is_confirmed and not self.has_outcomes and kind in ("write", "put"):
                return ["info"]
            return ["value" if value is None else "null"]
        if type(value) is bool:
            if kind == "put" and tuple in map(type, self.written):  # a put with a version answers whether it was done
                return ["value"]
            return ["ok" if value or kind == "delete" else "fail" if kind in REFUSABLE | {"enqueue"} else "info"]
        if type(value) is not str:
            numbers = {each for each in said if type(each) is int}
            if self.is_sum(f) and all(self.said[each] <= {0, None} for each in filter(self.is_sum, self.said)):
                return ["value", "null"]  # Go writes 0 where there is no answer
            if value and self.has_codes(f):
                return ["fail", "value"]
            if kind == "cas" and value in (0, 1) and numbers <= {0, 1}:
                return ["true" if value else "false"]
            if (
                (value, numbers) in ((0, {0, 1}), (-1, {0, -1}))
                and not self.is_sum(f)
                and kind not in ("delete", "add")
            ):
                return ["fail" if kind in REFUSABLE else "info"]
            return (
                ["ok", "fail"]
                if numbers == {0} == {value} and kind in REFUSABLE and not self.has_outcomes
                else ["value"]
            )
        if known:
            if known == "absent" and kind not in REFUSABLE | {"delete"}:  # it may tell of the previous value
                return ["null", "fail"]
            is_refusal = known == "absent" or (kind in REFUSABLE and value.lower() in ("no", "n", "false"))
            return [known if not is_refusal else "ok" if kind == "delete" else "false" if kind == "cas" else "fail"]
        if kind == "acquire" and stems(value)[0] in TAKEN:
            is_grant = stems(value)[0] == "locked" and not any(
                each in (None, True) or _known(each) == "ok" for each in said
            )
            return ["ok" if is_grant else "fail"]
        is_appended = kind == "append" and any(value[at:] in self.written for at in range(len(value)))
        if is_appended or value in self.written or (re.search(r"\d", value) and " " not in value):
            return ["value"]
        plain = [name for name in self.said if self.names[name] in CHANGING - REFUSABLE | {"release"}]
        alike = [
            name
            for name in plain
            if {each for each in self.said[name] if _known(each) not in ("fail", "info")} == {value}
        ]
        refusal = "false" if kind == "cas" else "fail"
        if is_negative(value) and kind != "delete":
            return ["info", refusal]
        has_echoes = any(ECHO in self.draft.answers.get(name, ()) for name in alike)
        if sum(len(self.rows(name)) for name in alike) > 1 and not has_echoes and value not in self.read:
            return ["ok"]  # the only answer that changes get
        return ["info", "ok", refusal]


_SPECIAL: Final = frozenset((None, 0, 1, -1, ()))
"""Answers other than texts that may be words. The numbers also stand for false and true."""


def _known(answer: Any) -> str | None:
    """The known meaning of a text. A number in an answer is no HTTP status."""
    return known_meaning(answer) if type(answer) is str and not answer.isdecimal() else None


def _shape(value: Any) -> tuple[bool, ...]:
    return tuple(re.search(each, str(value)) is not None for each in (r"\d", "[a-z]", "[A-Z]", r"[\W_]"))
