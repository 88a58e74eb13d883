"""Infers the meaning of each field that the layout leaves: by its name, its values, or as a question."""

from collections.abc import Collection, Sequence
from itertools import permutations
from typing import Final

from ....errors import HistoryError
from ...reading import field_option
from ..application.operations import PARTS, failure_in
from ..rows.table import Table
from ..vocabulary import (
    CHANGING,
    COUNTING,
    OPERATIONS,
    READING,
    WRITING,
    is_negative,
    known_meaning,
    operation,
)
from .accounting import FEW, Accounting
from .candidates import named
from .draft import Draft
from .field_names import (
    CIRCUMSTANCES,
    HARMLESS,
    MACHINES,
    NUMBERED_SPACES,
    OFFICIAL,
    SPACES,
    head,
    stem,
    suggested,
)
from .sample import elements

_LISTS: Final = ("args", "arguments", "params", "parameters", "argv")
_ARGUMENTS: Final = {
    **dict.fromkeys(("read", "get", "dequeue", "pop", "peek", "take", "drain", "delete", "acquire", "release"), (0,)),
    **dict.fromkeys(WRITING, (1,)),
    **dict.fromkeys(COUNTING, (0, 1)),
    "cas": (1, 2),
}
"""How many arguments operations have beside the key."""

_THINGS: Final = ("item", "object", "obj")
"""Names of keys that are also names of the values in a queue."""


def infer_fields(draft: Draft, table: Table) -> None:
    """Give every field a meaning, or `none`. Raises `HistoryError` if a needed one is missing."""
    initial = [each for each in named("initial", draft.free(table.raw)) if len({*table.column(each)} - {None}) == 1]
    draft.give("initial", *initial[:1])
    search = _Search(draft, table)
    search.argument_lists()
    search.outcomes()
    search.identities()
    search.values()
    search.arguments()
    search.parts()
    search.missing_values()
    search.parts(is_last=True)
    search.swaps()
    search.require_no_conditions()
    search.require_no_shared_locks()
    if not draft.having("key"):
        draft.give("key", *[each for each in search.named("key") if stem(each) in _THINGS][:1])
    for field in sorted(search.free(), key=search.fit_as_answer, reverse=True):
        search.account(field)
    search.require_names()


class _Search(Accounting):
    def argument_lists(self) -> None:
        """Find a field with all arguments by the lengths of its lists: `[]` for a read, `[3]` for a write."""
        draft, kinds = self.draft, {*self.kinds}
        if any(map(draft.is_given, ("input", "value"))) or not kinds <= _ARGUMENTS.keys() or kinds <= WRITING:
            return
        has_reads = not kinds.isdisjoint(("read", "get", "dequeue", "pop"))
        is_exact = self.table.format != "records" and not has_reads  # then native code takes lists as they are
        for field in (each for each in self.free() if not is_exact or stem(each) in _LISTS):
            cells = [*zip(self.column(field), self.kinds, strict=True)]
            if dict in self.table.types[field] or any(type(each) is not tuple for each, _ in cells):
                continue
            for keys in (0, 1) if suggested(field).keys().isdisjoint(("output", "key", "error")) else ():
                fits = all(len(each) - keys in _ARGUMENTS[kind] for each, kind in cells)
                if fits and kinds - READING and not (keys and any(type(each[0]) is tuple for each, _ in cells)):
                    if not keys and kinds <= COUNTING and all(each for each, _ in cells):
                        choices = {f"the {each}": field_option(each, f"{field}.0") for each in ("input", "key")}
                        draft.ask(f"what `{field}.0` is", choices)
                    self._split(field, bool(keys), self.answers([field], READING) - self.inputs([field], READING))
                    return

    def _split(self, field: str, keyed: bool, has_answers: object) -> None:
        """Take the elements of a list for the key and the inputs."""
        draft = self.draft
        if keyed and not (draft.having("key") and self.determines(draft.having("key"), f"{field}.0")):
            draft.give("key", f"{field}.0")
        draft.fields["input"] = (f"{field}.{keyed:d}",)
        self.leaves = [each for each in self.leaves if each != field]
        draft.give("output", *[field] * bool(has_answers))
        if any(len(each) == 2 + keyed for each in self.inputs([field], PARTS)):
            draft.choose("", [{"expected": f"{field}.{keyed:d}", "new": f"{field}.{keyed + 1}"}])

    def outcomes(self) -> None:
        """The fields that say how operations ended."""
        draft = self.draft
        for meaning in ("found", "swapped", "unknown"):
            if draft.is_given(meaning):  # `found=ok` still says whether writes were done
                draft.give(
                    "outcome", *(f for f in named("outcome", draft.having(meaning)) if "output" not in suggested(f))
                )
            flags = [f for f in self.named(meaning) if {*map(type, self.answers([f]))} == {bool}]
            draft.give(meaning, *flags[: meaning != "swapped" or "cas" in self.kinds])
        for field in dict.fromkeys((*self.named("outcome"), *(f for f in self.free() if stem(f) == "type"))):
            if self._holds_outcomes(field):
                draft.give("outcome", field)
        errors = self.named("error")
        draft.give("error", *(f for f in errors if suggested(f)["error"] < 1000 or True not in self.answers([f])))
        if not draft.having("outcome", "error") and not self.has_outcomes():
            remarks = self.named("remark")
            draft.give("remark", *(f for f in remarks if len({not failure_in(v) for v in self.table.column(f)}) > 1))

    def _holds_outcomes(self, field: str) -> bool:
        """Whether a field such as `result` says how operations ended, and not what they answered."""
        said = self.answers([field])
        known = {*map(known_meaning, said)}
        if "output" not in suggested(field):
            is_weak = stem(field) in ("state", "type", "kind", "event", "msg", "message", "op", "action")
            return tuple not in map(type, said) and (not is_weak or "ok" in known or self._is_surely_outcome(field))
        others = [each for each in self.free() if each != field]
        values = [each for each in others if suggested(each).keys() & {"input", "value", "new"}]
        if not said or (None in known and {*map(type, said)} != {str}) or said & self.inputs(values, CHANGING) - {True}:
            return False
        read = self.answers([field], READING)
        if any(type(each) is int and each == 1 for each in read):  # a set takes it for true
            return False
        rivals = [each for each in others if suggested(each).keys() & {"output", "value"}]
        if None in known:
            return bool(read and self.answers(rivals, READING) - read) and len(read) <= 3
        is_text = {*map(type, said)} == {str} and not any(each.isdecimal() for each in said)
        is_everywhere = None not in self.column(field, answered=True) and len(read) < len(self.kinds)
        if is_text:
            return "ok" in map(known_meaning, read) or bool(named("output", rivals)) or (is_everywhere and bool(read))
        is_http = is_everywhere and said <= {200, 201, 204, 404, 409, 412, 500, 503, 504}
        return is_http or bool(read and rivals and said & {True, 200} and self.answers([field], CHANGING))

    def identities(self) -> None:
        """The client, the key and the server."""
        draft = self.draft
        for meaning in [each for each in ("client", "key")[bool(draft.invocations) :] if not draft.having(each)]:
            fields = [each for each in self.named(meaning) if stem(each) not in _THINGS and self._names_objects(each)]
            fields.sort(
                key=lambda each: (
                    len(self.inputs([each])) <= 1 and stem(each) not in OFFICIAL,
                    None in self.column(each),
                )
            )
            if fields:
                first = fields[0]
                rivals = [f for f in fields[1:] if not self.determines([first], f) and stem(first) not in OFFICIAL]
                apart = [
                    f for f in fields[1:] if self.inputs([f]) and all(None in both for both in self.rows([first, f]))
                ]
                choices = ["+".join((first, *apart))] if apart else [first, *rivals]
                draft.choose(f"which field is the {meaning}", [{meaning: each} for each in choices])
        for field in self.free():
            said, name = self.inputs([field]), stem(field)
            is_space = name in NUMBERED_SPACES or (name in SPACES and int not in map(type, said))
            if is_space and 1 < len(said) < len(self.kinds) and not draft.is_given("key"):
                things = [each for each in self.named("key") if stem(each) in _THINGS and self.named("value")]
                draft.fields["key"] = (field, *(draft.having("key") or things[:1]))
            client = draft.having("client")
            if name in MACHINES | {"host"} and client and not draft.invocations and not self.determines(client, field):
                both = [field, *client]
                if name != "host" or draft.fields.get("node") == () or self._overlap(client) > 0 == self._overlap(both):
                    draft.choose("", [{"client": "+".join(both)}])
                elif "release" in self.kinds:
                    draft.choose(f"what `{field}` is", [{"client": "+".join(each)} for each in (client, both)])
        if draft.having("client"):  # else the node may be the client
            draft.give("node", *self.named("node")[:1])

    def _names_objects(self, field: str) -> bool:
        """Whether a URL ends with the name of an object, and not with that of an operation."""
        ends = (str(each).rstrip("/").rpartition("/")[2] for each in self.inputs([field]))
        return stem(field) not in ("url", "uri") or not any("?" in e or operation(e) in OPERATIONS for e in ends)

    def values(self) -> None:
        """Inputs and answers under known names."""
        draft = self.draft
        simple = {*self.kinds} - PARTS.keys()
        if "acquire" in self.kinds:
            draft.give("fence", *self.named("fence")[:1])
        if "put" in self.kinds and self.named("versionfound") and self.inputs(self.named("version"), {"put"}):
            for meaning in ("version", "versionfound"):
                draft.give(meaning, self.named(meaning)[0])
        for meaning in ("output", "value", "input"):
            fields = [each for each in self.named(meaning) if stem(each) not in _THINGS]
            if meaning == "input":
                fields = [f for f in fields if self.inputs([f], simple) or not suggested(f).keys() & {"new", "amount"}]
                fields = [each for each in fields if not self._counts_requests(each)]
                fields = [f for f in fields if stem(f) != "step" or not simple.isdisjoint(COUNTING | {"add"})]
            taken: list[str] = []
            for field in fields:
                rows = self.rows([field, *taken], answered=meaning != "input")
                if all(row[0] is None or {*row} <= {row[0], None} for row in rows):
                    taken.append(field)
            is_open = taken and stem(taken[0]) not in OFFICIAL
            choices = ["+".join(taken), *(each for each in fields if each not in taken and is_open)]
            draft.choose(f"which field is the {meaning}", [{meaning: each} for each in choices if each])
        inputs, values = draft.having("input"), draft.having("value")
        if not self.answers(draft.having("output") + values, READING) and not draft.is_given("output"):
            shared = self.answers(inputs, READING) - (self.inputs(inputs, READING) if draft.invocations else set())
            are_arguments = tuple in map(type, shared) and any(stem(each) in _LISTS for each in inputs)
            is_placeholder = (
                {*map(type, shared)} == {str} and len(shared) == 1 and not shared & self.inputs(inputs, WRITING)
            )
            is_placeholder &= any(self.answers([each], READING) > shared for each in self.free())
            if shared and not are_arguments and not is_placeholder and not draft.having("output"):
                answering = [each for each in inputs if self.answers([each], READING)]
                draft.fields["input"] = tuple(each for each in inputs if each not in answering)
                draft.give("output" if draft.having("input") else "value", *answering)
        if values and not draft.invocations and not draft.is_given("value"):
            self._value_as_answer(values)

    def _counts_requests(self, field: str) -> bool:
        """Whether the field has a number beside every read, although the answers are elsewhere."""
        cells = [each for each, kind in zip(self.column(field), self.kinds, strict=True) if kind in READING]
        are_ids = len({*self.column(field)}) == len(self.kinds) and bool(cells)
        is_weak = stem(field) in ("req", "request", "step", "by") and (
            self.draft.having("output", "value") or self.draft.invocations or are_ids
        )
        return (
            bool(is_weak)
            and None not in self.column(field)
            and tuple not in map(type, cells)
            and (any(cells) or not cells)
        )

    def _value_as_answer(self, values: Sequence[str]) -> None:
        """Decide whether a field such as `value` holds the answers of changes, and not their inputs."""
        draft = self.draft
        said, inputs = self.inputs(values, CHANGING), draft.having("input")
        as_answer = {"output": "+".join((*draft.having("output"), *values)), "value": ""}
        are_words = all(type(w) is bool or (type(w) is str and (known_meaning(w) or is_negative(w))) for w in said)
        if {*map(type, said)} == {str} and {*self.kinds} <= COUNTING | READING | {"acquire", "release"}:
            is_name = all(self.is_filled(each, {"acquire"}) for each in values) and "acquire" in self.kinds
            are_words |= not is_name and not any(each.lstrip("-").isdecimal() for each in said)
        has_inputs = all(self.inputs(inputs, {kind}) for kind in {*self.kinds} & WRITING)
        has_parts = PARTS.keys().isdisjoint(self.kinds) or self.inputs(inputs, PARTS)
        confirms = said and are_words and said.isdisjoint(self.read(whole=True))
        counted = sum(map(COUNTING.__contains__, self.kinds))
        are_sums = {*map(type, said)} == {int} and said != {1} and max(map(abs, said)) <= counted
        confirms = confirms and (has_inputs or ("ok" in map(known_meaning, said) and bool(self.free())))
        if confirms or (inputs and has_inputs and has_parts and not draft.having("output")):
            draft.choose("", [as_answer])
        elif are_sums and {*self.kinds} <= COUNTING | READING and not self.answers(draft.having("output"), COUNTING):
            draft.choose(f"what `{values[0]}` is", [{"value": "+".join(values)}, as_answer])

    def arguments(self) -> None:
        """Split a list of arguments, such as `["x", 3]`, into key and input."""
        draft = self.draft
        fields = draft.having("input") or draft.having("value")
        if len(fields) != 1 or fields[0] not in self.table.raw or not {*self.kinds} <= OPERATIONS.keys() - {"txn"}:
            return
        field, is_shared = fields[0], not draft.having("input")
        read, written = self.inputs(fields, READING), self.inputs(fields, WRITING | PARTS.keys())
        if dict in self.table.types[field] or "transfer" in self.kinds or {*map(type, written)} - {tuple}:
            return
        lists = [each if type(each) is tuple else (each,) for each in read]
        if is_shared and not draft.invocations:
            are_pairs = lists and all(len(each) == 2 for each in (*lists, *written)) and not draft.having("key")
            if are_pairs and any(type(each[0]) is str or each[1] is None for each in lists):
                draft.choose(f"what `{field}` is", [{"value": field}, {"key": f"{field}.0", "value": f"{field}.1"}])
            return
        rests = [()] if is_shared else [(), (None,)]  # Jepsen's `[key nil]` is among its conventions
        keyed = bool(lists) and all(each and type(each[0]) in (int, str) and each[1:] in rests for each in lists)
        keyed = keyed and all(len(each) > 1 for each in written) and (bool(written) or int not in map(type, read))
        keyed = keyed and int not in map(type, self.inputs(fields, COUNTING))  # an amount without a key
        sizes = {len(each) for each in self.inputs(fields, CHANGING - PARTS.keys()) if type(each) is tuple}
        is_listed = stem(field) in _LISTS and tuple in map(type, read | self.inputs(fields))
        is_lock = {*self.kinds} <= {"acquire", "release"}
        keyed |= is_listed and READING.isdisjoint(self.kinds) and sizes == {2 - is_lock} and not draft.having("key")
        if not keyed and not (
            is_listed and sizes <= {0, 1} and ("add" in self.kinds or not written & self.read(whole=True))
        ):
            return
        self._split(field, keyed, is_shared and draft.fields.pop("value"))

    def parts(self, *, is_last: bool = False) -> None:
        """The fields of a compare-and-set or a transfer, unless its input is a list."""
        draft = self.draft
        for kind in sorted(PARTS.keys() & self.kinds):
            meanings, inputs = PARTS[kind], draft.having("input", "value")
            lists = [each for each in (*inputs, *self.free()) if self.are_lists(each, kind)]
            if lists and lists[0] not in inputs and is_last:
                is_shared = self._lacks_answers() and self.answers(lists[:1], READING)
                draft.give("value" if is_shared else "input", lists[0])
            if lists or all(map(draft.having, meanings)):
                continue
            inner = [each for each in self.table.raw if each.rpartition(".")[0] in inputs]
            fields = [
                f
                for f in dict.fromkeys((*self.free(), *inner, *inputs))
                if tuple not in map(type, self.inputs([f], {kind}))
            ]
            own = [f for f in fields if self.inputs([f], {kind}) and (f in inputs or self.is_only_of(f, {kind}))]
            own = [each for each in own if bool not in map(type, self.inputs([each], {kind})) or each in inputs]
            for meaning in meanings:
                others = [each for each in fields if len({*self.column(each)}) > 1 or not self.inputs([each])]
                if not draft.having(meaning):
                    may_be_null = named(meaning, others) if meaning == "expected" else []  # as for a missing key
                    shared = [each for each in named(meaning, others) if self.inputs([each], {kind})]
                    draft.give(meaning, *(named(meaning, own) or shared or may_be_null)[:1])
            lacking = [meaning for meaning in meanings if not draft.having(meaning)]
            rest = [each for each in own if each not in draft.having(*meanings)][:4]
            choices = [dict(zip(lacking, each, strict=True)) for each in permutations(rest, len(lacking))]
            if "amount" in lacking:
                choices = [each for each in choices if {*map(type, self.inputs([each["amount"]], {kind}))} == {int}]
            if kind == "cas" and len(lacking) == 2:  # a cas expects the values of writes, and brings its own
                written = self.inputs(inputs, WRITING)
                were = [[bool(self.inputs([f], {kind}) & written) for f in each.values()] for each in choices]
                choices = [each for each, s in zip(choices, were, strict=True) if s == [True, False]] or choices
            draft.choose(f"which field of a {kind} is which", choices)
            if not choices and is_last:
                option = ",".join(f"{meaning}=NAME" for meaning in meanings)
                why = f"the input of {kind} must be the list [{', '.join(meanings)}], or fields: say --fields {option}"
                raise self.table.blame(self.layout.asked[self.kind_rows[kind][0]], why)

    def swaps(self) -> None:
        """A field such as `value` holds the answers of compare-and-sets if it holds none of their inputs."""
        values = self.inputs(self.draft.having("expected", "new")) | self.inputs(self.draft.having("value"), WRITING)
        for field in self.draft.having("value") if not self.draft.invocations else ():
            said = self.answers([field], {"cas"})
            are_words = len(said) <= FEW and {*map(type, said)} == {str} and said.isdisjoint(values)
            is_free = self.draft.having("new") and not self.answers(self.draft.having("output", "swapped"), {"cas"})
            are_answers = said and (said <= {False, True} or (are_words and is_free))
            if are_answers and field not in self.draft.having("expected", "new"):
                self.draft.give("swapped", field)

    def require_no_conditions(self) -> None:
        """Raises `HistoryError` if writes have a further input that may be a condition, such as `NX` in Redis."""
        fields = [each for each in self.free() if stem(each).startswith(("expect", "ifmatch"))]
        fields += self.draft.free(f"{each[:-1]}2" for each in self.draft.having("input") if each.endswith(".1"))
        for field in fields:
            if field in self.table and any(self.inputs([field], {"write", "put"})):
                why = f"`{field}` may be a condition of writes: record these as cas, or say --fields none={field}"
                raise HistoryError(why, self.table.source.path)

    def require_no_shared_locks(self) -> None:
        """Raises `HistoryError` if a field marks locks as shared, because a mutex would call their holders a bug."""
        for field in self.free() if "acquire" in self.kinds else ():
            modes = {stem(field) if each is True else str(each).lower() for each in self.inputs([field], {"acquire"})}
            if modes & {"shared", "read", "readonly"}:
                why = f"`{field}` marks shared locks, which have no model: leave them out, or say --fields none={field}"
                raise HistoryError(why, self.table.source.path)

    def missing_values(self) -> None:
        """Inputs and answers under unknown names. The best evidence is that reads answer the values of writes."""
        draft = self.draft
        lacking = {kind for kind in WRITING & {*self.kinds} if not self.inputs(draft.having("input", "value"), {kind})}
        if lacking and not draft.is_given("input"):
            writes = sum(map(lacking.__contains__, self.kinds))
            fields = [each for each in (*self.free(), *draft.having("new")) if self.is_filled(each, lacking)]
            fields = [f for f in fields if len({*self.column(f)}) > 1 or stem(f) in _THINGS or writes == 1]
            fields = [
                f
                for f in fields
                if self.is_only_of(f, CHANGING) or not self.read() or self.inputs([f], lacking) >= self.read()
            ]
            fields = [each for each in fields if stem(each) not in HARMLESS | {"logged", "level"}]
            others = [f for f in fields if suggested(f).keys() & {"id", "index"} or head(f) != stem(f)]
            others += [f for f in fields if len({*self.column(f)} - {None}) == len(self.kinds) > 3]  # request ids
            fields = [each for each in fields if each not in others or self.is_only_of(each, CHANGING)] or fields
            own = [each for each in fields if self.is_only_of(each, CHANGING) and self._is_late(each)]
            fields = [each for each in fields if self.inputs([each], lacking) & self.read()] or fields
            fields = [each for each in fields if self._carries_values(each, lacking)] or fields
            if {*fields}.isdisjoint(own) and not self.read():  # small numbers agree by chance
                fields += own
            answer = [self.answers([f], READING) or self.answers([f], {"cas"}) & {False, True} for f in fields]
            meanings = ["input" if self.read() or not each else "value" for each in answer]
            choices = [{m: "+".join((*draft.having(m), f))} for m, f in zip(meanings, fields, strict=True)]
            draft.choose("which field holds the written values", choices)
        if not self.read() and COUNTING.isdisjoint(self.kinds) and not {*self.kinds} <= {"add", "read", "get"}:
            fields = [f for f in self.free() if self.is_only_of(f, READING, answered=True)]
            fields = [f for f in fields if self._is_late(f) or int not in map(type, self.answers([f]))]
            fields = [each for each in fields if elements(self.answers([each], READING)) & self.written()]
            draft.give("output", *fields[: len(fields) == 1])

    def _carries_values(self, field: str, writes: Collection[str]) -> bool:
        """Whether each write has another value in the field, and most reads answer one of these in some field."""
        written = [str(each) for each, kind in zip(self.column(field), self.kinds, strict=True) if kind in writes]
        if len({*written}) < max(len(written), 3) or field in self.draft.having("key"):
            return False
        for other in self.draft.having("output", "value") or self.free():
            read = {*map(str, elements(self.answers([other], READING)))}
            if read and len(read - {*written}) <= len(read) // 2 and stem(other) not in CIRCUMSTANCES:
                return True
        return False

    def require_names(self) -> None:
        """Raises `HistoryError` for a record that looks like an operation and has no name."""
        draft, table = self.draft, self.table
        if not draft.invocations and len(self.layout.asked) < len(table.lines):
            began, rest = (
                table.first(draft.having("call")),
                table.first(draft.having("client", "key", "value", "input")),
            )
            for row in sorted({*range(len(table.lines))} - {*self.layout.asked}):
                if began[row] is not None and rest[row] not in (None, "nemesis"):
                    raise table.blame(row, "an operation without a name of what it did")
