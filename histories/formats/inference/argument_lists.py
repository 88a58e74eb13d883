"""Finds a field that lists all of an operation's arguments, and splits it into the key and the inputs.

    read  args=["x"]
    write args=["x", 3]        becomes  --fields key=args.0,input=args.1

The evidence is the lists' lengths: after the key, a read has no argument, a write has one, and a cas has two. If a read
returned the whole of `["x", 3]` (it is *read back*), the list is more likely a single written value.

`key_count` is the number of leading elements that form the key: 0, 1, or 2 for a Redis hash and its field.
`sample.free()` lists the fields without a role, and `field.inputs(kinds)` has a field's distinct values in invocations.
"""

from typing import Any, Final

from ...field_mapping import field_option
from ..field_names import ARGUMENT_LISTS
from ..mapping.cells import PARTS
from ..vocabulary import COUNTER_OPS, READ_OPS, REDIS_HASH_COMMANDS, WRITE_OPS, stems
from .builder import UNUSED_ARGUMENT
from .hints import types
from .sample import Field, Sample

_ARGUMENT_COUNTS: Final = {
    **dict.fromkeys(READ_OPS | {"delete", "acquire", "release"}, (0,)),
    **dict.fromkeys(WRITE_OPS - {"put-if"}, (1,)),
    **dict.fromkeys(COUNTER_OPS, (0, 1)),
    "cas": (2,),
}
"""The possible argument counts of each operation kind, excluding the key."""


def list_of_arguments(sample: Sample) -> None:
    """`write args=["x", 3]` and `read args=["x"]` have the key and the input in one list."""
    if (
        sample.builder.is_user_specified("input")
        or sample.builder.is_user_specified("value")
        or not sample.present_kinds <= _ARGUMENT_COUNTS.keys()
    ):
        return
    candidates = [field for field in sample.free() if _may_be_arguments(sample, field)]
    for field in candidates:
        # First, look for a key count with which every list has exactly the right length.
        are_hashes = all(stems(f)[0] in REDIS_HASH_COMMANDS for f in sample.functions)
        key_counts = (0, 1, 2) if are_hashes else (0, 1)
        for key_count in key_counts:
            if _has_exact_arguments(sample, field, key_count):
                _assign_elements(sample, field, key_count)
                return

        # Otherwise, a field named like `args` may have trailing options. One part of the key may be in its own field.
        key_count = 2 if are_hashes else 1
        if _other_keys(sample, field):
            key_count -= 1
        if field.stem in ARGUMENT_LISTS and _has_extra_arguments(sample, field, key_count):
            _assign_elements(sample, field, key_count)
            _ask_about_extra_arguments(sample, field, key_count)
            return


def _may_be_arguments(sample: Sample, field: Field) -> bool:
    """Whether the field has lists. Without reads, their lengths prove little, so it needs a name such as `args`."""
    kinds = sample.present_kinds
    # A write's list may be its value. So may any list in a known format; "records" means that all fields are inferred.
    may_be_one_value = kinds <= WRITE_OPS or sample.table.format != "records"
    needs_known_name = kinds.isdisjoint(READ_OPS) and may_be_one_value
    has_other_role = dict in sample.table.types[field.name] or field.suggests("output", "key", "error")
    return (
        tuple in types(field.in_invocations)
        and not has_other_role
        and (field.stem in ARGUMENT_LISTS or not needs_known_name)
    )


def _has_exact_arguments(sample: Sample, field: Field, key_count: int) -> bool:
    """Return whether each operation's list consists of `key_count` keys followed by its arguments."""
    written = field.inputs(WRITE_OPS)
    read_back = (written & other.responses(READ_OPS) for other in sample.free())
    # After `add [3]`, a set is read as `[3]` even though the list only wraps the argument.
    lists_are_read_back = "add" not in sample.present_kinds and any(read_back)
    # A `value` field holds only inputs if invocations have their own records.
    is_named_like_input = field.suggests("input") or (field.suggests("value") and sample.builder.invocations)
    # Without a key, `read null` and `write [3]` also fit a register of lists, so shorthands need more evidence.
    is_clearly_arguments = field.stem in ARGUMENT_LISTS and not lists_are_read_back
    allows_shorthand = is_named_like_input and (key_count > 0 or is_clearly_arguments)
    cells = zip(field.in_invocations, sample.kinds, strict=True)
    return all(
        _fits(_as_argument_list(field, cell, kind) if allows_shorthand else cell, kind, key_count)
        for cell, kind in cells
    )


def _has_extra_arguments(sample: Sample, field: Field, key_count: int) -> bool:
    """Whether each list has at least the keys and arguments, like `["lock", "w1", "NX"]`, and is not read back."""
    # `add` is not exempt here: if a read returns all of `add [3, 4]`, then 4 is data rather than an option.
    lists_are_read_back = any(field.inputs(WRITE_OPS) & other.responses(READ_OPS) for other in sample.free())
    cells = zip(field.in_invocations, sample.kinds, strict=True)
    return not lists_are_read_back and all(
        type(cell or ()) is tuple and len(cell or ()) >= key_count + min(_ARGUMENT_COUNTS[kind]) for cell, kind in cells
    )


def _ask_about_extra_arguments(sample: Sample, field: Field, key_count: int) -> None:
    """Map an extra `NX` argument to a condition.

    Ask about others, such as `PX 30000`, which may change the semantics.
    """
    builder = sample.builder
    extras = dict[str, set[str]]()
    for cell, kind in zip(field.in_invocations, sample.kinds, strict=True):
        for index in range(key_count + max(_ARGUMENT_COUNTS[kind]), len(cell or ())):
            extras.setdefault(f"{field.name}.{index}", set()).add(str(cell[index]))
    nx_fields = [name for name, values in extras.items() if {*map(str.lower, values)} == {"nx"}]
    builder.assign("ifabsent", *builder.free(nx_fields))
    if unexplained := [
        name for name in sorted(extras) if name not in builder.fields_for("ifabsent", "ifmatch", "none")
    ]:
        builder.assign("none", *unexplained)
        subject = f"what `{min(extras[unexplained[0]])}` in `{field.name}` is"
        builder.ask(subject, {"irrelevant": field_option("none", *unexplained)}, UNUSED_ARGUMENT)


def _other_keys(sample: Sample, field: Field) -> list[str]:
    """Return the name of a separate `key` field in a list, or [] if there is none or it only repeats element 0."""
    first_elements = [*map(str, sample.field(f"{field.name}.0").in_invocations)]
    keys = (*sample.free("key"), *map(sample.field, sample.builder.fields_for("key")))
    names = [key.name for key in keys if key.stem in ("key", "k") and [*map(str, key.in_invocations)] != first_elements]
    return names[:1]


def _assign_elements(sample: Sample, field: Field, key_count: int) -> None:
    """Map the list's elements to the key and the inputs."""
    builder = sample.builder
    first_argument = f"{field.name}.{key_count}"
    second_argument = f"{field.name}.{key_count + 1}"
    # `inc [3]` may add 3, or increment counter 3.
    if not key_count and sample.present_kinds <= COUNTER_OPS and all(field.in_invocations):
        builder.ask(
            f"what `{first_argument}` is",
            {f"the {meaning}": field_option(meaning, first_argument) for meaning in ("input", "key")},
        )
    if key_count:
        builder.assign("key", *_other_keys(sample, field), *(f"{field.name}.{index}" for index in range(key_count)))
    builder.assign("input", first_argument)
    sample.leaves = [name for name in sample.leaves if name != field.name]  # Hide the list from later rules.
    if field.responses(READ_OPS) - field.inputs(READ_OPS):  # Completions reuse the field for the value read.
        builder.assign("output", field.name)
    # `PARTS` has the operations with several inputs. A single choice asks no question, so it needs no subject (""),
    # and it applies only if it agrees with the user's options.
    if any(len(arguments) >= 2 + key_count for arguments in field.inputs(PARTS)):  # as in `cas ["x", 1, 2]`
        builder.choose_fields("", [{"expected": first_argument, "new": second_argument}])


def _fits(arguments: Any, kind: str, key_count: int) -> bool:
    """Return whether the list holds `key_count` keys followed by the arguments of this operation kind."""
    if type(arguments) is not tuple or tuple in types(arguments[:key_count]):
        return False
    # as in `cas ["x", [1, 2]]`
    is_pair = kind == "cas" and types(arguments[-1:]) == {tuple} and types(arguments[:-1]) <= {int, str}
    return len(arguments) - key_count in ((1,) if is_pair else _ARGUMENT_COUNTS[kind])


def _as_argument_list(field: Field, cell: Any, kind: str) -> Any:
    """Expand the shorthands of an operation without an input: null is `[]`, and `"x"` or `["x", null]` is `["x"]`."""
    if type(cell) is tuple:
        return cell[:1] if cell[1:] == (None,) and kind in READ_OPS and field.suggests("input") else cell
    is_key = type(cell) is str or (type(cell) is int and kind not in COUNTER_OPS)
    if cell is None:
        return ()
    return (cell,) if is_key and kind not in WRITE_OPS | {"cas"} else cell
