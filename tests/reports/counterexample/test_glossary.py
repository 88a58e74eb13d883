"""Every name that evidence can have is explained, in reports and in the manual alike."""

import inspect
import re
from pathlib import Path

import pytest

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.checkers.transactions import anomalies
from splitbrain.checkers.transactions.levels import DEFINITIONS as LEVELS
from splitbrain.histories.transactions.problems import NAMES
from splitbrain.reports.counterexample.glossary import MEANINGS, TRANSACTION_MEANINGS, meaning_of

ROOT = Path(__file__).parents[3]


def test_every_name_that_engines_and_models_give_has_a_meaning() -> None:
    engines = ROOT / "checkers" / "linearizability" / "engines" / "specialized"
    source = "".join(path.read_text() for path in engines.glob("*.py"))
    names = set(re.findall(r'Conflict\(\s*"([^"]+)"', source)) | set(re.findall(r'\bname = "([^"]+)"', source))
    models = "".join(path.read_text() for path in (ROOT / "checkers" / "models").glob("*.py"))
    names |= set(re.findall(r'return \(?"([^"]+)", (?:\(|tuple)', models))
    assert len(names) > 25
    assert names <= MEANINGS.keys()


@pytest.mark.parametrize("name", MEANINGS)
def test_the_manual_matches_the_glossary(name: str) -> None:
    meaning = MEANINGS[name]
    assert f"| {anomaly_name(name)} | {meaning} |" in (ROOT / "docs/reference/models.md").read_text()
    assert meaning_of(name) == meaning


def test_anomaly_names_of_custom_models_are_unchanged() -> None:
    assert meaning_of("half a sandwich") == ""


def test_the_manual_matches_the_transaction_glossary() -> None:
    text = (ROOT / "docs/reference/models.md").read_text()
    for name, meaning in TRANSACTION_MEANINGS.items():
        assert f"| {anomaly_name(name)} | {meaning} |" in text
        assert meaning_of(name) == meaning
    for level, promise in LEVELS.items():
        assert f"| `{level}` | {promise} |" in text
    names = {*NAMES.values(), *re.findall(r'"(G[\w-]+|PMP|cyclic versions|no order)', inspect.getsource(anomalies))}
    assert all(meaning_of(name) for name in names if name != "value written twice")
    assert meaning_of("G-single-realtime (stale read)") == meaning_of("G-single")
