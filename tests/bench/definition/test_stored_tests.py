"""Decoding or copying a test neither imports its system nor applies that system's current defaults."""

import copy
import pickle
import sys

import msgspec
import pytest
from msgspec.structs import asdict, replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.definition.test import as_data

MODULE = "store_with_a_default_rate"
SOURCE = """
from dataclasses import replace
from splitbrain import Lines, store

client = Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE")
system = replace(store("server", port=7000, client=client), defaults={"rate": 7})
"""
COPIES = {
    "copy": copy.copy,
    "deepcopy": copy.deepcopy,
    "replace": replace,
    "pickle": lambda test: pickle.loads(pickle.dumps(test)),
    "keywords": lambda test: Test(**asdict(test)),
    "stored": lambda test: msgspec.convert(as_data(test), Test),
    "campaign": lambda test: msgspec.json.decode(msgspec.json.encode(Job(test=test)), type=Job).test,
}


@pytest.fixture
def stored_test(tmp_path, monkeypatch):
    """A test from before its system had a default rate and date."""
    test = Test(f"{MODULE}:system", workload="read_write", mode="simulated")
    (tmp_path / f"{MODULE}.py").write_text(SOURCE)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("SPLITBRAIN_DATE", "2029-01-01")
    assert (test.rate, test.date) == (None, "seeded")
    yield test
    sys.modules.pop(MODULE, None)


@pytest.mark.parametrize("method", COPIES)
def test_a_copy_is_equal_and_imports_nothing(stored_test, method):
    assert asdict(COPIES[method](stored_test)) == asdict(stored_test)
    assert MODULE not in sys.modules


@pytest.mark.parametrize(("field", "default"), [("rate", 7), ("date", "2029-01-01"), ("keys", 3)])
def test_the_constructor_fills_in_a_single_omitted_field(stored_test, field, default):
    keywords = asdict(stored_test)
    del keywords[field]
    assert getattr(Test(**keywords), field) == default


@pytest.mark.parametrize("planner", [1, 11])
def test_the_stored_keys_of_earlier_releases_decode(planner):
    test = Test("raft", mode="real", fail_on="linearizable")
    stored = msgspec.json.encode(as_data(test) | {"world": "local", "goal": "linearizable", "planner": planner})
    assert msgspec.json.decode(stored, type=Test) == test
    assert msgspec.json.decode(b'{"test": %s}' % stored, type=Job).test == test
