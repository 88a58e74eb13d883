"""Public histories of Elle, elle-cli, AWDIT, IsoVista and dbcop get their published verdicts."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from oracles.every_order import Txn, history_of
from third_party_data import TRANSACTIONS, require

from splitbrain.checkers.transactions import judge, level_named, transactions_of
from splitbrain.histories.history import History
from splitbrain.histories.store import load

NAMES = {
    "read-committed+": "strong-session-read-committed",
    "read-atomic+": "strong-session-read-atomic",
    "AtomicRead": "strong-session-read-atomic",
    "Causal": "causal",
    "SnapshotIsolation": "strong-session-snapshot-isolation",
    "Serializable": "strong-session-serializable",
}
"""Our names for the levels of AWDIT and dbcop, which always keep the order of sessions."""

require(TRANSACTIONS)


def verdicts(history: History) -> dict[str, str]:
    return {name: each.validity for name, each in judge(transactions_of(history)).levels.items()}


def cases(name: str) -> list[Any]:
    return [*map(json.loads, (TRANSACTIONS / "corpora" / name).read_text().splitlines())]


@pytest.mark.slow
def test_verdicts_match_the_published_corpora() -> None:
    compared = 0
    for row in (TRANSACTIONS / "corpora.tsv").read_text().splitlines():
        _, _, file, *_, published, _, kept = row.split("\t")
        for word, names in re.findall(r"(holds|violated): ([^;(]+)", published) if kept == "yes" else ():
            found = verdicts(load(TRANSACTIONS / file))
            for name in names.strip().split(", "):
                assert found[level_named(NAMES.get(name, name))] == ("valid" if word == "holds" else "invalid"), file
                compared += 1
    assert compared > 70


@pytest.mark.parametrize("name", ["rw-register.edn", "rw-register.json"])
def test_a_history_that_is_published_as_valid_reads_a_value_nobody_wrote(name: str) -> None:
    assert "value nobody wrote" in judge(transactions_of(load(TRANSACTIONS / "corpora" / "elle-cli" / name))).anomalies


def test_cases_of_dbcop() -> None:
    for case in cases("dbcop/cases.jsonl"):
        listed: list[Any] = [(process, *txn) for process, session in enumerate(case["sessions"]) for txn in session]
        txns = [Txn(p, end, tuple(map(tuple, steps)), 2 * t, 2 * t + 1) for t, (p, end, steps) in enumerate(listed)]
        found = verdicts(history_of(txns))
        for name in case["verdicts"].keys() & NAMES.keys():
            assert found[NAMES[name]] == ("valid" if case["verdicts"][name] else "invalid"), case


def test_cases_of_elle(tmp_path: Path) -> None:
    for case in cases("elle/tests.jsonl"):
        if case["violated"] is not None and any(each["type"] != "invoke" for each in case["history"]):
            # The verdicts ignore time, and one case has two open calls of one process, which the loader refuses.
            completions = [each for each in case["history"] if each["type"] != "invoke"]
            (tmp_path / "history.json").write_text(json.dumps(completions))
            found = verdicts(load(tmp_path / "history.json"))
            for level in ("read-committed", "read-atomic", "causal", "snapshot-isolation", "serializable"):
                assert found[level] == ("invalid" if level in case["violated"] else "valid"), (level, case)
