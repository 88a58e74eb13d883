"""Everything that is registered has an implementation, and the oracles are independent of the product."""

import re
from fnmatch import fnmatch
from pathlib import Path

from splitbrain.bench.definition.catalogue import WORKLOADS
from splitbrain.checkers.consistency.levels import MEANINGS
from splitbrain.checkers.models.catalogue import CHECKERS, NAMES
from splitbrain.checkers.transactions import EVERY

from .damaged_responses import damages
from .targets import EXEMPTIONS, TARGETS

HERE = Path(__file__).parent


def covered(kind):
    subjects = (target.subject.partition(":") for target in TARGETS)
    return {name for prefix, _, name in subjects if prefix == kind}


def test_every_model_and_checker_has_an_implementation():
    assert {name.partition(":")[0] for name in covered("model")} == set(NAMES)
    assert covered("model") >= {f"{name}:{option}" for name, checker in CHECKERS.items() for option in checker.words}


def test_every_level_has_an_implementation():
    assert covered("consistency") == set(MEANINGS)
    assert covered("isolation") == set(EVERY)


def test_every_workload_has_an_implementation():
    assert covered("workload") == set(WORKLOADS)


def test_every_target_has_responses_that_it_must_not_accept():
    for target in TARGETS:
        found = damages(target, seed=0)
        has_only_acknowledgements = target.specification.name.endswith(("mutex", "semaphore"))
        assert found, target.name
        assert has_only_acknowledgements or not all(damage.is_allowed for damage in found), target.name


def test_every_exemption_applies_and_has_a_reason():
    for (pattern, _), reason in EXEMPTIONS.items():
        assert any(fnmatch(target.name, pattern) for target in TARGETS)
        assert reason


def test_the_oracles_do_not_import_splitbrain():
    for path in (
        *HERE.glob("specifications/*.py"),
        HERE / "recorder.py",
        HERE / "brute_force.py",
        HERE / "tolerances.py",
    ):
        assert not re.search(r"(from|import) (splitbrain|\.\.)", path.read_text()), path
