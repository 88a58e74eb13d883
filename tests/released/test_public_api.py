"""Every name, member, parameter and flag of the listed releases still exists, unless an upgrade step removes it."""

import re
from pathlib import Path

import public_api
import pytest

LISTINGS = sorted(Path(__file__).with_name("api").glob("*.txt"))
REMOVED = {
    "$ splitbrain explain": {"--shrink", "--no-shrink", "--shrink-time", "--jobs", "-j"},
    "splitbrain.Evidence": {"formerly"},
    "splitbrain.Evidence()": {"formerly", "formerly=", "13:formerly"},
}
"""The changelog has an upgrade step for each of these."""


@pytest.fixture(scope="module")
def current():
    return public_api.listing()


@pytest.fixture(params=LISTINGS, ids=lambda path: path.stem)
def path(request):
    return request.param


@pytest.fixture
def released(path):
    return public_api.parse(path.read_text("utf-8"))


def required_parameters(features):
    return {name for name in features if name.isidentifier() and f"{name}=" not in features}


def test_nothing_was_removed(released, current):
    removed = [name for name in released if name not in current]
    for name in released.keys() & current.keys():
        removed += [f"{name} {feature}" for feature in released[name] - current[name] - REMOVED.get(name, set())]
    assert not removed, "\n".join(sorted(removed))


def test_no_required_parameter_was_added(released, current):
    functions = [name for name in released.keys() & current.keys() if name.endswith("()")]
    functions = [name for name in functions if "**" not in released[name]]  # Its required keywords are not listed.
    added = [f"{name} {each}" for name in functions for each in required_parameters(current[name]) - released[name]]
    assert not added, "\n".join(sorted(added))


def test_the_latest_release_has_a_listing():
    changelog = (Path(__file__).parents[2] / "CHANGELOG.md").read_text("utf-8")
    assert re.search(r"(?m)^## (\d+\.\d+)\.\d+$", changelog)[1] in [path.stem for path in LISTINGS]
