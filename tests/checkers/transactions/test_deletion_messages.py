"""Explanations of anomalies that involve a deleted key."""

import json
from pathlib import Path

from splitbrain import check, load


def test_a_stale_read_of_a_deleted_key_is_described_as_an_absence(tmp_path: Path) -> None:
    transactions = [[["delete", 1, None]], [["r", 1, None], ["w", 1, 11]], [["r", 1, None]]]
    records = (
        {"process": number, "f": "txn", "value": steps, "start": 10 * number, "end": 10 * number + 5}
        for number, steps in enumerate(transactions)
    )
    path = tmp_path / "history.jsonl"
    path.write_text("\n".join(map(json.dumps, records)))
    (evidence,) = check(load(path), initial=10).evidence
    assert "T2 read the earlier absence of key 1, which T1 read and replaced" in evidence.sentences[-1]
