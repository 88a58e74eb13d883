"""Infers which fields hold the inputs and the answers of operations."""

from itertools import product
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...reading import field_option
from ..application.cells import PARTS
from ..field_names import HARMLESS, LISTS, OFFICIAL, head
from ..vocabulary import CHANGING, COUNTING, READING, WRITING, known_meaning
from .glance import Glance
from .sample import FEW, Field, Sample
from .signs import elements, is_taken, types
from .value_field import infer_value_field

_ARGUMENTS: Final = {
    **dict.fromkeys(READING | {"delete", "acquire", "release"}, (0,)),
    **dict.fromkeys(WRITING - {"put-if"}, (1,)),
    **dict.fromkeys(COUNTING, (0, 1)),
    "cas": (2,),
}
"""How many arguments operations have beside the key."""


class Values(Sample):
    """The search for inputs and answers: by names, and by the evidence that reads answer the values of writes."""

    def argument_lists(self) -> None:
        """Find a field with all arguments by the lengths of its lists: `[]` for a read, `["x", 3]` for a write."""
        draft, kinds = self.draft, self.present
        is_given = draft.is_given("input") or draft.is_given("value")
        is_unclear = kinds.isdisjoint(READING) and (kinds <= WRITING or self.table.format != "records")
        for field, keys in product(self.free() if kinds <= _ARGUMENTS.keys() and not is_given else (), (0, 1)):
            is_other = dict in self.table.types[field.name] or field.suggests("output", "key", "error")
            if is_other or (is_unclear and field.stem not in LISTS) or tuple not in types(field.asked):
                continue
            are_read = "add" not in kinds and any(field.inputs(WRITING) & each.answers(READING) for each in self.free())
            is_named = field.suggests("input") or (field.suggests("value") and draft.invocations)
            may_lack = is_named and (keys or (field.stem in LISTS and not are_read))
            cells = zip(field.asked, self.kinds, strict=True)
            if all(_fits(_listed(field, *e) if may_lack else e[0], e[1], keys) for e in cells):
                self._split(field, keys)
                break

    def _split(self, field: Field, keys: int) -> None:
        """Take the elements of a list for the key and the inputs."""
        draft, (first, second, third) = self.draft, (f"{field.name}.{place}" for place in range(3))
        if not keys and self.present <= COUNTING and all(field.asked):
            draft.ask(f"what `{first}` is", {f"the {each}": field_option(each, first) for each in ("input", "key")})
        draft.give("key", *[first] * keys)
        draft.give("input", second if keys else first)
        self.leaves = [each for each in self.leaves if each != field.name]
        if field.answers(READING) - field.inputs(READING):
            draft.give("output", field.name)
        if any(len(each) == 2 + keys for each in field.inputs(PARTS)):
            draft.choose("", [{"expected": second if keys else first, "new": third if keys else second}])

    def named_values(self) -> None:
        """Inputs and answers under known names."""
        draft = self.draft
        self.give("fence", self.free("fence")[: "acquire" in self.present])
        if self.free("versionfound") and any(each.inputs({"put"}) for each in self.free("version")):
            for meaning in ("version", "versionfound"):
                self.give(meaning, self.free(meaning)[:1])
        for meaning in ("output", "value", "input"):
            fields = [each for each in self.free(meaning) if not each.is_thing or None in each.asked]
            fields = [*filter(self._is_input, fields)] if meaning == "input" else fields
            taken: list[str] = []
            for field in fields:  # several fields have one meaning if they never disagree
                cells = (each.of(None, answered=meaning != "input") for each in (field, self.field(*taken)))
                taken += [field.name] * all(None in both or both[0] == both[1] for both in zip(*cells, strict=True))
            rivals = [f.name for f in fields if f.name not in taken and fields[0].stem not in OFFICIAL]
            choices = ["+".join((*draft.having(meaning), each)) for each in ("+".join(taken), *rivals) if each]
            draft.choose(f"which field is the {meaning}", [{meaning: each} for each in choices])
        if not self.read() and not draft.having("output") and not draft.is_given("output"):
            self._input_as_answer(self.having("input"))
        if draft.having("value") and not draft.invocations and not draft.is_given("value"):
            infer_value_field(self)

    def _is_input(self, field: Field) -> bool:
        """Whether a field that is named like an input is none of the parts of one, and does not count requests."""
        simple = self.present - PARTS.keys()
        is_everywhere = None not in field.asked and tuple not in types(field.asked)
        are_ids = len(field.inputs()) == len(self.kinds) and bool(field.of(READING))
        is_counter = is_everywhere and (are_ids or self.having("output", "value") or self.draft.invocations)
        is_counter = is_counter and {*field.of(READING)} != {0} and field.stem in ("req", "request", "step", "by")
        is_other = field.stem == "step" and simple.isdisjoint(COUNTING | {"add"})
        is_other |= field.inputs() == {()}
        return not is_counter and not is_other and bool(field.inputs(simple) or not field.suggests("new", "amount"))

    def _input_as_answer(self, inputs: Field) -> None:
        """A field that is named like an input holds the answers too if reads have values in it."""
        draft = self.draft
        shared = inputs.answers(READING) - (inputs.inputs(READING) if draft.invocations else set())
        shared |= {each for each in inputs.answers({"acquire"}) if known_meaning(each) or is_taken(each)}
        swaps = {each for each in inputs.answers({"cas"}) if type(each) is bool}
        shared |= swaps
        kinds = READING | ({"acquire", "cas"} if swaps else {"acquire"})
        is_placeholder = types(shared) == {str} and len(shared) == 1 and not shared & inputs.inputs(WRITING)
        others = [each.answers(READING) for each in self.free()]
        is_placeholder &= any(each > shared or tuple in types(each) for each in others)
        if shared and not is_placeholder and not (tuple in types(shared) and inputs.stem in LISTS):
            answering = [each for each in draft.having("input") if self.field(each).answers(kinds)]
            draft.fields["input"] = tuple(each for each in draft.having("input") if each not in answering)
            draft.give("output" if draft.having("input") else "value", *answering)

    def swaps(self) -> None:
        """A field such as `value` holds the answers of compare-and-sets if it holds none of their inputs."""
        values = self.having("expected").inputs() | self.having("new").inputs() | self.having("value").inputs(WRITING)
        is_free = self.having("new") and not self.having("output", "swapped").answers({"cas"})
        for name in self.draft.having("value") if not self.draft.invocations else ():
            said = self.field(name).answers({"cas"}) if name not in self.draft.having("expected", "new") else set()
            are_words = is_free and len(said) <= FEW and types(said) == {str} and said.isdisjoint(values)
            if said and (said <= {False, True} or are_words):
                self.draft.give("swapped", name)

    def unnamed_inputs(self) -> None:
        """Written values under an unknown name. A field is left out if another one shows all its signs, and more."""
        lacking = {kind for kind in WRITING & self.present if not self.having("input", "value").inputs({kind})}
        fields = [*self.free(), *map(self.field, self.draft.having("new"))] if lacking else []
        signs = {field: found for field in fields if (found := self._signs_of_input(field, lacking))}
        fields = [each for each in signs if not any(signs[each] < other for other in signs.values())]
        are_shared = [not self.read() and (f.answers(READING) or f.answers({"cas"}) & {0, 1}) for f in fields]
        meanings = ["value" if each else "input" for each in are_shared]
        choices = [{m: "+".join((*self.draft.having(m), f.name))} for m, f in zip(meanings, fields, strict=True)]
        self.draft.choose("which field holds the written values", choices)

    def _signs_of_input(self, field: Field, writes: set[str]) -> set[str]:
        """The signs that the field holds the inputs of these writes; none if it cannot."""
        cells, is_own, read = field.of(writes), field.is_only_of(CHANGING), elements(self.read())
        is_varied = len({*field.asked}) > 1 or field.is_thing or len(cells) == 1
        if None in cells or not is_varied or field.stem in HARMLESS | {"level"}:
            return set()
        answering = [self.having("output", "value")] if read else self.free()
        answers = [{*map(str, elements(f.answers(READING)))} for f in answering if not f.is_circumstance]
        are_read = any(each and 2 * len(each - {*map(str, cells)}) <= len(each) for each in answers)
        is_named = field.suggests("id", "index") or head(field.name) != field.stem
        signs = {
            "filled": True,
            "no id": is_own or not (is_named or len(field.inputs()) == len(self.kinds) > 3),
            "empty elsewhere": not read and self.is_late(field),
            "read": read & {*cells},
            "unique and read": are_read and len({*cells}) == len(cells) > 2,
        }
        return {sign for sign in signs if signs[sign]} if is_own or {*cells} >= read else set()

    def require_a_model(self) -> None:
        """Raises `HistoryError` for conditions of writes, such as `NX` in Redis, and for shared locks."""
        further = self.draft.free(f"{each[:-1]}2" for each in self.draft.having("input") if each.endswith(".1"))
        for field in (*self.free(), *(self.field(each) for each in further if each in self.table)):
            modes = {field.stem if each is True else str(each).lower() for each in field.inputs({"acquire"})}
            is_condition = field.name in further or field.stem.startswith(("expect", "ifmatch"))
            if is_condition and any(field.inputs({"write", "put"})):
                why = "may be a condition of writes: name it in --fields as ifmatch or ifabsent, record these as cas"
            elif modes & {"shared", "read", "readonly"}:
                why = "marks shared locks, which have no model: leave them out"
            else:
                continue
            raise HistoryError(f"`{field.name}` {why}, or say --fields none={field.name}", self.table.source.path)


def guess_keys_in_arguments(glance: Glance) -> bool:
    """Mirrors `Values.argument_lists`: a read with the input `["x"]` or `"x"` may name its key there."""

    def is_key(value: Any) -> bool:
        return len(value) <= 1 if type(value) is tuple else type(value) is str and value != ""

    return any(all(map(is_key, inputs)) for inputs in glance.read_inputs.values())


def guess_answers_in_inputs(glance: Glance) -> bool:
    """Mirrors `Values._input_as_answer`: `read in=5` may have its answer there. A bank's reads may list accounts."""
    are_accounts = "transfer" in glance.kinds and all(len(each) == 1 for each in glance.read_inputs.values())
    has_answers = (
        any(glance.columns.output[row] for row in glance.rows_of(glance.read_inputs)) if are_accounts else False
    )
    return glance.format == "paired" and bool(glance.read_inputs) and not has_answers


def _fits(arguments: Any, kind: str, keys: int) -> bool:
    """Whether these are the arguments of such an operation, after so many keys."""
    if type(arguments) is not tuple or tuple in types(arguments[:keys]):
        return False
    is_pair = kind == "cas" and types(arguments[-1:]) == {tuple} and types(arguments[:-1]) <= {int, str}
    return len(arguments) - keys in ((1,) if is_pair else _ARGUMENTS[kind])


def _listed(field: Field, cell: Any, kind: str) -> Any:
    """The arguments as a list. An operation without an input may have null, a key alone, or `[key, null]`."""
    if type(cell) is tuple:
        return cell[:1] if cell[1:] == (None,) and kind in READING and field.suggests("input") else cell
    is_key = type(cell) is str or (type(cell) is int and kind not in COUNTING)
    return () if cell is None else (cell,) if is_key and kind not in WRITING | {"cas"} else cell
