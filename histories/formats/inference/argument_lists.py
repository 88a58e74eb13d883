"""Finds a field with all arguments by the lengths of its lists: `[]` for a read, `["x", 3]` for a write."""

from typing import Any, Final

from ...reading import field_option
from ..application.cells import PARTS
from ..field_names import LISTS
from ..vocabulary import COUNTING, READING, WRITING
from .glance import Glance
from .sample import Field, Sample
from .signs import types

_ARGUMENTS: Final = {
    **dict.fromkeys(READING | {"delete", "acquire", "release"}, (0,)),
    **dict.fromkeys(WRITING - {"put-if"}, (1,)),
    **dict.fromkeys(COUNTING, (0, 1)),
    "cas": (2,),
}
"""How many arguments operations have beside the key."""


def list_of_arguments(sample: Sample) -> None:
    """`write args=["x", 3]` and `read args=["x"]` have the key and the input in one list."""
    if sample.draft.is_given("input") or sample.draft.is_given("value") or not sample.present <= _ARGUMENTS.keys():
        return
    for field in [each for each in sample.free() if _may_be_arguments(sample, each)]:
        for keys in (0, 1):
            if _have_lengths(sample, field, keys):
                _split(sample, field, keys)
                return


def guess_keys_in_arguments(glance: Glance) -> bool:
    """Mirrors `list_of_arguments`: a read with the input `["x"]` or `"x"` may name its key there."""

    def is_key(value: Any) -> bool:
        return len(value) <= 1 if type(value) is tuple else type(value) is str and value != ""

    return any(all(map(is_key, inputs)) for inputs in glance.read_inputs.values())


def _may_be_arguments(sample: Sample, field: Field) -> bool:
    """Whether the field has lists. Without reads, their lengths prove little, so it needs a name such as `args`."""
    kinds = sample.present
    is_unclear = kinds.isdisjoint(READING) and (kinds <= WRITING or sample.table.format != "records")
    is_other = dict in sample.table.types[field.name] or field.suggests("output", "key", "error")
    return tuple in types(field.asked) and not is_other and (field.stem in LISTS or not is_unclear)


def _have_lengths(sample: Sample, field: Field, keys: int) -> bool:
    """Whether each operation has so many keys in the field, and then its arguments."""
    written = field.inputs(WRITING)
    are_read = "add" not in sample.present and any(written & each.answers(READING) for each in sample.free())
    is_named = field.suggests("input") or (field.suggests("value") and sample.draft.invocations)
    may_lack = is_named and (keys or (field.stem in LISTS and not are_read))
    cells = zip(field.asked, sample.kinds, strict=True)
    return all(_fits(_listed(field, cell, kind) if may_lack else cell, kind, keys) for cell, kind in cells)


def _split(sample: Sample, field: Field, keys: int) -> None:
    """Take the elements of a list for the key and the inputs."""
    draft, (first, second, third) = sample.draft, (f"{field.name}.{place}" for place in range(3))
    if not keys and sample.present <= COUNTING and all(field.asked):
        draft.ask(f"what `{first}` is", {f"the {each}": field_option(each, first) for each in ("input", "key")})
    draft.give("key", *[first] * keys)
    draft.give("input", second if keys else first)
    sample.leaves = [each for each in sample.leaves if each != field.name]
    if field.answers(READING) - field.inputs(READING):
        draft.give("output", field.name)
    if any(len(each) == 2 + keys for each in field.inputs(PARTS)):
        draft.choose("", [{"expected": second if keys else first, "new": third if keys else second}])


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
