"""Finds fields that may change what operations mean: conditions of writes, and the ids of transactions."""

from collections import defaultdict
from itertools import groupby
from typing import Any, Final

from ...reading import Doubt
from ..field_names import HARMLESS, LONGEST_GROUP, MACHINES, head, names_transaction
from ..vocabulary import CHANGING, known_meaning, words
from .glance import Glance
from .sample import Field, Sample

CONDITION: Final = Doubt(
    "a condition of writes", "name it in --fields as ifmatch or ifabsent, or record such writes as a cas"
)
TRANSACTION: Final = Doubt("the id of a transaction", "name it with --fields txn=FIELD")

_LOCKING: Final = words("acquire release")


def doubt_about(sample: Sample, field: Field) -> Doubt | None:
    """The reason why the field cannot be passed over without a question, if there is one."""
    if "txn" in sample.present or any(map(sample.draft.is_given, field.meanings & {"outcome", "input", "value"})):
        return None
    return CONDITION if _only_writes_have(sample, field) else TRANSACTION if _groups(sample, field) else None


def _is_known(field: Field) -> bool:
    """Whether the name says what the field is. It counts only where the values fit several meanings."""
    is_named = field.stem in HARMLESS | MACHINES or head(field.name) in HARMLESS or known_meaning(field.stem) == "fail"
    return is_named or field.is_circumstance or field.suggests("node", "client", "remark", "id", "index", "time")


def _only_writes_have(sample: Sample, field: Field) -> bool:
    """Whether some change has a value in the field, and the other operations have none or a placeholder."""
    changes = sample.present & CHANGING - _LOCKING
    own = field.inputs(changes) | (set() if sample.draft.invocations else field.answers(changes))
    others = field.inputs(sample.present - changes)
    if not own - others or field.name == "logged":
        return False
    writes = [
        each for each in zip(sample.having("key").of(changes), field.of(changes), strict=True) if each[1] is not None
    ]
    if field.suggests("version", "expected") and len({*writes}) < len(writes):  # each write makes a new version
        return True
    if sample.present == changes:  # nothing to compare with
        return not _is_known(field) and not changes.isdisjoint(("write", "put", "insert"))
    return not others or (field.is_only_of(changes) and not _is_known(field))


def guess_condition(glance: Glance) -> bool:
    """Mirrors `_only_writes_have`: a write has `revision=4`, and no read has that field."""
    filled = filter(glance.first_asked, glance.unused if glance.has_single_changes else ())
    return any(not any(glance.is_read(line) for _, line in glance.asked(field)) for field in filled)


def guess_argument_of_jepsen(glance: Glance) -> bool:
    """Mirrors `doubt_about`: `:guard 4` in invocations of Jepsen may qualify them, even if reads have it too."""
    return glance.format == "jepsen" and glance.has_single_changes and any(map(glance.first_asked, glance.unknown))


def _groups(sample: Sample, field: Field) -> bool:
    """Whether each value of the field marks a few consecutive operations of a client."""
    rows = zip(sample.invoked, sample.joined(sample.draft.having("client")), field.asked, strict=True)
    timed = [(client, value) for _, client, value in sorted(rows, key=lambda row: row[0] or 0)]
    by_client: defaultdict[Any, list[Any]] = defaultdict(list)
    for client, value in timed:
        by_client[client or value].append(value)  # without clients, the statements of transactions interleave
    runs = [(c, value, len([*run])) for c, values in by_client.items() for value, run in groupby(values)]
    runs = [each for each in runs if each[1] not in (None, ())]
    sizes, values = [size for _, _, size in runs], {value for _, value, _ in runs}
    if max(sizes, default=0) <= 1 or not sample.present.isdisjoint(_LOCKING):
        return False
    if names_transaction(field.name):
        return True
    are_consecutive = len({(client, value) for client, value, _ in runs}) == len(runs)
    if not are_consecutive or len({*field.asked}) == 1 or sum(sizes) > LONGEST_GROUP * len(sizes):
        return False
    if len(values) == len(runs):  # no value is shared by two clients
        has_several = len(runs) > len({client for client, _, _ in runs})
        is_of_test = field.is_circumstance or field.suggests("node", "remark", "time") or len(by_client) == 1
        return not _is_known(field) or (has_several and not is_of_test)
    is_phase = len([*groupby(value for _, value in timed)]) == len({*field.asked})
    is_of_keys = sample.determines(sample.draft.having("key"), field.name)
    return not (is_phase or is_of_keys or _is_known(field)) and 2 * sum(size > 1 for size in sizes) >= len(sizes)


def guess_transaction(glance: Glance) -> bool:
    """Mirrors `_groups`: `trace=a` on two operations, then `trace=b` on two, may be the ids of transactions."""
    samples = filter(None, map(glance.first_asked, glance.unused if glance.has_single_changes else ()))
    return any(1 < len(values) / len({*values}) <= LONGEST_GROUP for values in samples)
