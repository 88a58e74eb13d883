"""For tests of the sampled reader: unusual records that lie outside its sample."""

import json
from random import Random

import pytest

ODD_VALUES = (
    *(None, "", "nil", "N/A", 0, 1, -1, True, False, 1.0, 2.5, "7", "7.0", 7, 200, 404, 10**18, 'é\t"', "a=1 b=2 c=3"),
    *("timeout", "fail", "info", "ok", "meh", "not_found", "delete", "invoke", "nemesis", "connection reset"),
    *([], [1, 2], [1, 2, 3], ["ok", 5], {}, {"code": 5}, {"Ok": 5}),
)
NEW_FIELDS = ("error", "status", "note", "ttl", "if_match", "shard", "found", "table", "retry", "initial", "oops")


def use_small_samples(monkeypatch: pytest.MonkeyPatch) -> None:
    """Both readers look at fewer records, so that most of a short file is outside the sample."""
    sizes = {
        "inference.events.SAMPLE_RECORDS inference.layout.SAMPLE_RECORDS": 30,
        "inference.function_field.SAMPLE_RECORDS sampled.selection.SAMPLE_RECORDS": 30,
        "inference.sample.OPERATIONS_PER_KIND sampled.selection.OPERATIONS_PER_KIND": 10,
        "inference.sample.VALUES_PER_FIELD sampled.selection.VALUES_PER_FIELD sampled.selection._SPARE_VALUES": 4,
        "sampled.reader.HEAD_RECORDS mapping.rounding._SAMPLE_SIZE": 20,
    }
    for names, size in sizes.items():
        for name in names.split():
            monkeypatch.setattr(f"splitbrain.histories.formats.{name}", size)


def mutate_late_record(random: Random, rows: list[dict]) -> None:
    """Change one field of a late record."""
    row = random.randrange(len(rows) * 3 // 4, len(rows))
    record = random.choice([rows[row], *(each for each in rows[row].values() if isinstance(each, dict) and each)])
    field, odd = random.choice([*record]), json.loads(json.dumps(random.choice(ODD_VALUES)))
    match random.randrange(8):
        case 0:
            del record[field]
        case 1:
            record[random.choice(NEW_FIELDS)] = odd
        case 2:
            record[field] = random.choice(rows).get(field)
        case 3:
            rows.insert(row, dict(rows[row])) if random.random() < 0.5 else rows.pop(row)
        case _:
            record[field] = odd
