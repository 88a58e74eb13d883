"""Infers the meaning of each distinct answer that is no value, and the kinds of operations that answers show."""

import re
from collections.abc import Collection, Sequence
from itertools import chain, islice
from operator import countOf
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...history import History
from ...reading import ALL, ECHO, Doubt, word
from ..application.answers import Answers
from ..jepsen.kafka_steps import are_kafka_steps
from ..vocabulary import (
    CHANGING,
    COMPARING,
    CONDITIONAL,
    COUNTING,
    FAILURE,
    READING,
    REFUSABLE,
    UNMET,
    WRITING,
    is_blank,
    known_meaning,
)
from .draft import Draft
from .signs import is_negative, is_taken, types

_FEW: Final = 4
"""With more distinct unknown texts than this, the answers of an operation are values and no words."""

_SPECIAL: Final = frozenset((None, 0, 1, -1, ()))
"""Answers other than texts that may be words. The numbers also stand for false and true."""

_TESTING: Final = CONDITIONAL | {"cas"}
"""Operations that answer false if their condition does not hold."""

_SPELLED: Final = Doubt("written values inside other text", "record the answers as the values that were read")


def infer_answers(draft: Draft, history: History) -> None:
    """Decide the words in the answers of a history. Raises `HistoryError` if inputs are missing."""
    if are_kafka_steps(history.columns):
        draft.names = {f: draft.options.get(("f", f), f) for f in sorted(history.columns.functions)}
        return
    has_conditions = bool(draft.having("ifabsent", "ifmatch", "expected"))  # then some writes have other names now
    draft.name({*history.columns.functions, *(draft.names if has_conditions else ())})
    answers = Answers(history, draft.reading())
    if draft.options or not (answers.are_all_written() or answers.are_all_tags()):
        search = _Search(draft, history)
        search.require_inputs()
        for step in (search.echoes, search.spelling, search.previous, search.words, search.blanks):
            for f in search.said:
                step(f)


class _Search(Answers):
    """`said` has the distinct answers of each operation, and `placeholders` what stands where no value is needed."""

    def __init__(self, draft: Draft, history: History) -> None:
        super().__init__(history, draft.reading())
        self.draft, self.initial, self.kinds = draft, history.initial, {*self.names.values()}
        self.said = {f: self.distinct(self.of(f, self.columns.output)) for f in self.names if self.names[f] != "txn"}
        self.read = set[Any]().union(*map(self.said.__getitem__, self.named(READING)))
        self.has_lists, self.has_outcomes = tuple in types(self.read), bool(draft.having("outcome", "type", "error"))
        asked = set[Any]().union(*map(self.inputs, self.named(READING)))
        self.placeholders = asked - {None} if len(asked) == 1 else set()
        self.placeholders |= {0 for f in self.named(WRITING) if types(self.said[f]) == {int} and self.said[f] == {0}}
        self.collections()
        self.kinds = {*self.names.values()}
        is_counter = "add" in self.kinds and not self.has_lists and self.are_numbers
        self.counts = bool(self.kinds & COUNTING) or is_counter

    def named(self, kinds: Collection[str]) -> list[str]:
        """The recorded names of the operations of these kinds."""
        return [f for f, kind in self.names.items() if kind in kinds]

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

    def decide(
        self, f: str, said: str, meanings: Sequence[str], *, anywhere: bool = True, doubt: Doubt | None = None
    ) -> str:
        """The meaning of a word for this operation: the user's, or the first, with a question about the others."""
        given = self.draft.given_meaning(f, said, anywhere=anywhere)
        found = given or self.draft.meaning(said, meanings, f, doubt)
        if given or doubt or meanings != ["value"]:
            self.draft.answers.setdefault(f, {})[said] = found
        return found

    def collections(self) -> None:
        """Names such as `pop` and `insert` depend on the operations beside them."""
        for f in self.named({"pop"}):
            kinds = ["pop", "dequeue"] if "push" in self.kinds else ["dequeue" if "enqueue" in self.kinds else "pop"]
            self.rename(f, *kinds)
        for f in self.named({"take"} if self.kinds & {"put", "enqueue"} else ()):
            self.rename(f, "dequeue")
        for f in self.named({"push", "put", "add"} if self.named({"dequeue"}) else ()):
            self.rename(f, "enqueue")
        for f in self.named({"insert"} if self.has_lists or self.kinds <= {"insert", "read", "get", "delete"} else ()):
            keys = self.of(f, self.columns.key)
            is_repeated = not self.has_lists and len(self.distinct(keys)) < len(keys)
            self.rename(f, "add" if self.has_lists else "write", *["create"] * is_repeated)

    def require_inputs(self) -> None:
        has_only_tags = bool(self.draft.having("tag")) and self.read <= {None}
        writes = [] if self.draft.is_given("input") or has_only_tags else self.named(WRITING)
        is_lost = writes and not any(any(self.of(f, self.columns.input, ok=False)) for f in writes)
        if is_lost and all(known_meaning(each) for f in writes for each in self.said[f]):
            why = "every write writes null: say which field has the value, as in --fields input=NAME"
            unused = ", ".join(self.draft.having("none"))
            raise HistoryError(f"{why} (these have no meaning yet: {unused})" if unused else why)

    def pairs(self, f: str) -> list[tuple[Any, Any]]:
        """The distinct inputs of the operation with their answers, where there is an answer."""
        found = dict.fromkeys(zip(self.of(f, self.columns.input), self.of(f, self.columns.output), strict=True))
        return [(self.values[given], self.values[answer]) for given, answer in found if answer]

    def echoes(self, f: str) -> None:
        """Recorders repeat the input as the answer of a change. A counter may also answer a sum that is equal to it."""
        may_echo = self.names[f] in CHANGING - {"exchange", "fetch-add"} and types(self.said[f] - {None}) - {bool}
        pairs = self.pairs(f) if may_echo else []
        others = {answer for given, answer in pairs if given != answer}
        repeats = any(given == answer and not is_blank(given) for given, answer in pairs)
        repeats &= self.names[f] == "cas" or all(type(each) is bool or _known(each) for each in others)
        if repeats and self.decide(f, ECHO, ["value", "ok"] if self.is_sum(f) else ["ok"]) == "ok":
            self.said[f] = others | (self.said[f] & {None})

    def spelling(self, f: str) -> None:
        """Clients get texts or bytes from many servers, and record them as they are: `"5"` where 5 was written."""
        is_answering = self.names[f] in READING or self.is_sum(f)
        if not is_answering or not self.kinds & CHANGING or "transfer" in self.kinds:
            return
        lists = (each for each in self.read if type(each) is tuple and self.kinds & {"add", "drain"})
        is_plain = types(self.said[f] - {None}) <= {int}
        if is_plain if self.counts else not all(map(self.written.isdisjoint, chain([self.read], lists))):
            return
        found = sorted(filter(None, self.said[f]), key=repr)[:50]
        other = {each for each in found if not self.is_written(each) and self.decoded(each) != each}
        number = sum(self.values[each] in other for each in self.of(f, self.columns.output)) if other else 0
        is_clear = number > 1 or self.counts or "b'" in str(other)  # a single answer may be a fault of the system
        is_clear &= not self.draft.is_jepsen  # whose checkers take "5" for another value than 5
        if other and self.decide(f, ALL, ["decoded"] if is_clear else ["value", "decoded"]) == "decoded":
            self.said[f] = {*map(self.decoded, self.said[f])}
        elif not other and any(map(self._mentions_written, found)):
            self.decide(f, ALL, ["value"], doubt=_SPELLED)
        elif not self.counts and len(texts := [v for v in found if type(v) is str and not _known(v)]) > _FEW:
            self.decide(f, ALL, ["value"] if any(map(self.is_written, texts)) else ["value", "info"])

    def _mentions_written(self, answer: Any) -> bool:
        """Whether a text that is no known word has a written value in it, as `n=4` and `4;9` have."""
        if type(answer) is not str or _known(answer) or "append" in self.kinds or self.is_written(answer):
            return False
        pieces = re.findall(r"[^\s,;:=|/@#\'\"()\[\]{}<>]+", answer[:1000])
        return any(self.is_written(self.decoded(each)) for each in pieces)

    def previous(self, f: str) -> None:
        """A change may answer the value that it replaced."""
        kind, said = self.names[f], self.said[f]
        may_tell = kind in ("write", "put", "cas", "inc", "add") and not self.has_lists
        values = {each for each in said - {None} if type(each) is not bool and not _known(each)} if may_tell else set()
        if kind == "compare-exchange" and types(said - {None}) <= {bool}:
            self.rename(f, *(["cas"] if bool in types(said) else [kind, "cas"]))
        elif 0 in values and self.is_sum(f) and "decr" not in self.kinds:
            grows = all(type(each) is not int or each > 0 for each in self.inputs(f))
            self.rename(f, kind, *["fetch-add"] * grows)
        elif values and kind in ("write", "put") and 2 * len(values & self.written) >= len(values):
            is_value = any(map(is_blank, said)) or len(values) > 2 or str in types(values)
            self.rename(f, kind, *["exchange"] * is_value)
        elif kind == "cas" and 0 in values <= {0, 1} & (self.written | {given[0] for given in self.inputs(f)}):
            self.rename(f, "cas", "compare-exchange")
        elif kind == "cas" and values - {0, 1} and values & self.written and bool not in types(said):
            is_new = {answer == given[1] for given, answer in self.pairs(f) if answer in given}
            self.rename(f, "cas" if is_new == {True} else "compare-exchange")

    def words(self, f: str) -> None:
        """Decide each answer that may be a word. A value that was written is never one."""
        kind, said = self.names[f], self.said[f]
        if kind == "append" and types(said) & {int, str} == {int} and not self.are_numbers:
            self.decide(f, ALL, ["ok"], anywhere=False)  # the new length, as in Redis
        is_read = kind not in CHANGING or kind in ("exchange", "compare-exchange")
        strange = said - self.written if is_read and said - {None} else said
        texts = {each for each in strange if type(each) is str}
        if "append" in self.kinds and texts:  # most of them are made of the appended pieces
            pieces = {each[:3] for each in self.written if type(each) is str and each}
            texts = {each for each in texts if pieces.isdisjoint((each[:1], each[:2], each[:3]))}
        unknown = {each for each in texts if _known(each) is None}
        given = {key.rpartition(":")[2] for flag, key in self.draft.options if flag == "answers"}
        chosen: set[Any] = texts - unknown if len(unknown) > _FEW else texts
        chosen |= {each for each in strange if each in _SPECIAL} if not _SPECIAL.isdisjoint(strange) else set()
        chosen |= {each for each in said if type(each) is not tuple and word(each) in given} if given else set()
        for value in sorted(chosen | said if self.has_codes(f) else chosen, key=repr):
            is_value = value not in strange or (value is not None and value == self.initial)
            meanings = ["value"] if is_value else self._of_read(f, value) if is_read else self._of_change(f, value)
            is_for_others = value not in strange or self.draft.options.get(("answers", word(value))) == "ok"
            is_outcome = any(word(value) in words for words in self.draft.outcomes.values())
            if not (kind in _TESTING and type(value) is bool):
                self.decide(f, word(value), meanings, anywhere=not (is_outcome or (is_read and is_for_others)))

    def blanks(self, f: str) -> None:
        """A word for nothing may also be the input of an increment, or the value that a cas expects."""
        kind = self.names[f]
        nothing = {said for words in self.draft.answers.values() for said in words if words[said] == "null"}
        inputs = self.inputs(f) if kind in COUNTING else {each[0] for each in self.inputs(f) if kind in COMPARING}
        for value in sorted(each for each in inputs if type(each) is str and each not in self.written):
            is_nothing = is_blank(value) or value in self.placeholders | nothing
            if is_nothing and value != self.initial and (kind in COUNTING or value not in self.said[f]):
                self.decide(f, word(value), ["null"])

    def _of_read(self, f: str, value: Any) -> Sequence[str]:
        """The meanings that this answer of a read may have, the likeliest first."""
        kind, known, takes = self.names[f], _known(value), self.names[f] in ("dequeue", "pop", "take")
        if kind not in READING | CHANGING or kind == "generate":
            return ["info" if known == "info" and re.match("(?i)err|time", value) else "value"]
        is_counter = self.counts and self.kinds <= COUNTING | READING | {"add"}
        is_counter &= bool(self.kinds & COUNTING) or int in types(self.read)
        nothing = "[]" if "add" in self.kinds and self.has_lists else "0" if is_counter else "null"
        if value is None:
            return ["value" if nothing == "null" else nothing]
        nothing = "info" if "transfer" in self.kinds else nothing  # a bank always has balances
        if value == () and ALL in self.draft.answers.get(f, ()) and tuple not in types(self.said[f] - {()}):
            return [nothing]  # a query that found no row
        has_texts = self.draft.having("found") or "append" in self.kinds or self.kinds <= {"get", "put", "delete"}
        if type(value) is not str and takes and value != 1:
            return ["null", "value"] if type(value) is int else ["null"]
        if type(value) is not str or (value == "" and has_texts):
            is_unknown_recorder = self.draft.format == "records" and not self.draft.is_jepsen
            is_odd = value == -1 or (value == 0 and (is_unknown_recorder or value in self.placeholders))
            is_odd |= value is False
            is_odd &= kind in ("read", "get") and not self.counts and bool(self.kinds & CHANGING)
            if not is_odd:
                return ["value"]
            is_usual = (value is False or value == -1 or value in self.placeholders) and self._is_habit(f, value)
            return ["null", *["value"] * (value not in self.placeholders)] if is_usual else ["value", "null"]
        is_alike = _shape(value) in map(_shape, islice(self.written, 1000))  # `pending`, where words are written
        if known in ("null", "absent") or value in self.placeholders or (takes and "empty" in value.lower()):
            return [nothing, *["value"] * (is_alike and not is_blank(value) and value not in self.placeholders)]
        if known in ("fail", "info") and len(value) > 2:
            is_error = " " not in value or re.search(FAILURE, value.split()[0]) or re.match(FAILURE, value)
            is_sure = is_error and not is_alike and not self.has_outcomes  # else the outcome says that it was answered
            return [known if takes else "info", *["value"] * (not is_sure)]  # a refused dequeue has taken nothing
        if ALL in self.draft.answers.get(f, ()) and self.decoded(value) != value:
            return ["value"]
        is_word = any(value in self.said[each] for each in self.named(CHANGING))
        if (is_alike and not is_word) or value.lstrip("-").isdecimal():
            return ["value"] if re.search(r"\d", value) else ["value", nothing]
        if self._is_habit(f, value):
            return [nothing, "value", *["info"] * (not self.has_outcomes or is_negative(value))]
        return ["value", nothing, "info"]

    def _is_habit(self, f: str, value: Any) -> bool:
        """Whether this is the only answer that nobody wrote, and it recurs. A fault of the system would be rare."""
        strange = {each for each in self.said[f] - self.written if type(each) is not tuple}
        return strange == {value} and countOf(map(self.values.__getitem__, self.of(f, self.columns.output)), value) > 1

    def _of_change(self, f: str, value: Any) -> Sequence[str]:
        """The meanings that this answer of a change may have, the likeliest first."""
        kind, said, known = self.names[f], self.said[f], _known(value)
        refusal = "false" if kind in _TESTING else "fail"
        if value in (None, ()) or known == "null" or (type(value) is str and value in self.placeholders):
            return self._of_silence(f, value)
        if type(value) is bool and not (kind == "put" and tuple in types(self.written)):  # that has a version
            return ["ok" if value or kind == "delete" else "fail" if kind in REFUSABLE | {"enqueue"} else "info"]
        if type(value) is not str:
            return self._of_number(f, value) if type(value) is int else ["value"]
        if kind in CONDITIONAL and re.search(UNMET, value):
            return [refusal]
        if known == "absent":  # for a write, it may tell of the previous value
            return ["ok"] if kind == "delete" else [refusal] if kind in REFUSABLE else ["null", "fail"]
        if known:
            return [refusal if kind in REFUSABLE and value.lower() in ("no", "n", "false", "mismatch") else known]
        if kind == "acquire" and is_taken(value):
            is_only = not any(each in (None, True) or _known(each) == "ok" for each in said)
            return ["ok" if is_only and value.lower() == "locked" else "fail"]
        is_appended = kind == "append" and any(value[at:] in self.written for at in range(len(value)))
        is_tag = "put-if" in self.kinds and not self.draft.having("ifmatch") and not is_negative(value)
        if is_appended or is_tag or value in self.written or (re.search(r"\d", value) and " " not in value):
            return ["value"]
        plain = self.named(CHANGING - REFUSABLE | {"release"})
        alike = [name for name in plain if {w for w in self.said[name] if _known(w) not in ("fail", "info")} == {value}]
        has_echoes = any(ECHO in self.draft.answers.get(name, ()) for name in alike)
        is_usual = sum(len(self.rows(name)) for name in alike) > 1 and not has_echoes and value not in self.read
        return ["ok"] if is_usual and not is_negative(value) else ["info", "ok", refusal]

    def _of_silence(self, f: str, value: Any) -> Sequence[str]:
        """The meanings of an empty answer of a change. They depend on what the same operation answers elsewhere."""
        kind, others = self.names[f], [*islice((w for w in self.said[f] if not is_blank(w) and w != value), 50)]
        is_confirmed = any(each is True or _known(each) == "ok" for each in others)
        if kind in CONDITIONAL and is_confirmed:  # Redis answers nil
            return ["false", "info"]
        if kind == "cas":
            return ["ok"] if self.has_outcomes and not is_confirmed else ["info", "ok", "false"]
        if kind == "acquire" and (is_confirmed or int in types(others)):
            return ["fail"]
        if kind == "acquire" and any(type(each) is str and not _known(each) and not is_taken(each) for each in others):
            return ["fail", "ok"]  # the others may be tokens
        is_missing = is_confirmed and not self.has_outcomes and kind in ("write", "put")
        return ["info" if is_missing else "value" if value is None else "null"]

    def _of_number(self, f: str, value: int) -> Sequence[str]:
        """The meanings of a small number as the answer of a change."""
        kind, numbers = self.names[f], {each for each in self.said[f] if type(each) is int}
        if self.is_sum(f) and kind != "fetch-add":  # Go writes 0 where there is no answer
            return ["value", *["null"] * all(self.said[each] <= {0, None} for each in filter(self.is_sum, self.said))]
        if value and self.has_codes(f):
            return ["fail", "value"]
        if kind in CONDITIONAL and numbers == {0}:  # it may be the first version
            return ["false", "value"]
        if kind in _TESTING and numbers <= {0, 1}:
            return ["true" if value else "false"]
        if (value, numbers) in ((0, {0, 1}), (-1, {0, -1})) and kind not in ("delete", "add", "fetch-add"):
            return ["fail" if kind in REFUSABLE else "info"]
        return ["ok", "fail"] if numbers == {0} and kind in REFUSABLE and not self.has_outcomes else ["value"]


def _known(answer: Any) -> str | None:
    """The known meaning of a text. A number in an answer is no HTTP status."""
    return known_meaning(answer) if type(answer) is str and not answer.isdecimal() else None


def _shape(value: Any) -> tuple[bool, ...]:
    return tuple(re.search(each, str(value)) is not None for each in (r"\d", "[a-z]", "[A-Z]", r"[\W_]"))
