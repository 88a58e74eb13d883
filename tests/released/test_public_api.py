"""Every name, member, parameter and flag of each release still exists."""

import re
from pathlib import Path

import public_api
import pytest

from splitbrain import __version__

LISTINGS = sorted(Path(__file__).with_name("api").glob("*.txt"))
UNRESTORABLE = re.compile(r".*\.Model\(\) (9|1[0-6]):\w+")
"""Release 0.2 inserted a tenth parameter of `Model`, so the later positions of 0.1 and of 0.2 exclude each other."""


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


def test_nothing_was_removed(path, released, current):
    removed = [name for name in released if name not in current]
    for name in released.keys() & current.keys():
        removed += [f"{name} {feature}" for feature in released[name] - current[name]]
    if path.stem == "0.1":
        removed = [each for each in removed if not UNRESTORABLE.fullmatch(each)]
    assert not removed, "\n".join(sorted(removed))


def test_no_required_parameter_was_added(released, current):
    functions = [name for name in released.keys() & current.keys() if name.endswith("()")]
    functions = [name for name in functions if "**" not in released[name]]  # Its required keywords are not listed.
    added = [f"{name} {each}" for name in functions for each in required_parameters(current[name]) - released[name]]
    assert not added, "\n".join(sorted(added))


def test_this_version_has_a_listing():
    assert __version__.rpartition(".")[0] in [path.stem for path in LISTINGS]
