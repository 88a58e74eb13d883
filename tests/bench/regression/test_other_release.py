"""If the failure of another release does not recur, only a search shows that it is gone."""

import json
import shlex
import subprocess
from pathlib import Path

import pytest
from seed_search import failing
from traced import needs_tracer, require

from splitbrain import Fault, Request, Test, run, verify
from splitbrain.bench.regression import variations
from splitbrain.bench.regression.variations import Counts
from splitbrain.bench.runtimes.provenance import release_mismatch, release_stamp
from splitbrain.bench.testing import short_search

pytestmark = pytest.mark.usefixtures("in_tmp_path")

SERVER = Path(__file__).parents[2] / "released" / "0.9" / "kvd.c"
STORE = """
from splitbrain import Lines, store

client = Lines(write="set {key} {value}", read="get {key}", ok="ok", missing="null")
system = store("./server {address} {port}", port=7000, servers=1, client=client)
"""
OTHER_RELEASES = [{"splitbrain": "0.13.0"}, {"python": "3.11.2"}]


@pytest.fixture(autouse=True)
def few_variations(monkeypatch):
    monkeypatch.setattr(variations, "PYTHON_COUNTS", Counts(shrunk=2, unshrunk=2, walks=2))


@pytest.mark.parametrize(
    ("version", "python", "stamp"),
    [
        ("0.14.0.dev0", "3.15.0", "0.14 on Python 3.15"),
        ("0.14.2", "3.15.1", "0.14 on Python 3.15"),
        ("1.0.0rc1", "3.16.0a1", "1.0 on Python 3.16"),
    ],
)
def test_a_stamp_has_the_minor_versions(version, python, stamp):
    assert release_stamp(version, python) == stamp


def test_only_the_current_stamp_is_the_same_release():
    stamps = (release_stamp(), release_stamp(version="0.13.0"), release_stamp(python="3.11.2"), "")
    assert [bool(release_mismatch(stamp)) for stamp in stamps] == [False, True, True, True]


def blind_test(bug):
    """Neither this test nor its variations can show a bug, because they have no faults and no reads."""
    requests = [Request("write", "x", 1, at=0)]
    return Test("primary_backup", seed=1, bug=bug, faults="none", time="1s", requests=requests, fail_on="linearizable")


@pytest.mark.slow
def test_a_regression_test_of_another_release_searches_for_its_failure():
    test = blind_test("no-backup-ack")
    verify(test, kept_for="linearizable: lost write", recorded_by=release_stamp())
    with pytest.raises(AssertionError, match="a search found"):
        verify(test, kept_for="linearizable: lost write")
    with pytest.raises(AssertionError, match="a search found a different failure"):
        verify(test, kept_for="crash: SIGSEGV", recorded_by="0.13 on Python 3.11")


@pytest.mark.slow
def test_the_test_of_a_fixed_bug_passes_after_the_search(monkeypatch, capsys):
    monkeypatch.setattr(short_search, "PYTHON_LIMIT", 1_000)
    assert verify(blind_test(None), kept_for="linearizable: lost write").grade == "valid"
    assert f'recorded_by="{release_stamp()}"' in capsys.readouterr().out


@pytest.mark.slow
def test_the_search_is_deterministic_and_limited_in_operations(monkeypatch):
    def search(limit):
        monkeypatch.setattr(short_search, "PYTHON_LIMIT", limit)
        return [result.record.event_log for result in short_search.short_search(blind_test(None), Path("runs"))]

    short, long = search(1_000), search(2_000)
    assert short == long[: len(short)] != long


@pytest.fixture
def record(cli):
    """A function that stores a failed run with these versions in its provenance, and returns its directory."""

    def record(**versions):
        seed = failing("ping_pong", bug="previous-ping").test.seed
        ran = cli("run ping_pong --bug previous-ping --no-shrink --json --seed", seed, expect=1)
        directory = Path(json.loads(ran.stdout)["run"])
        edit(directory / "test.json", "provenance", **versions)
        edit(directory / "results.json", "record", command=f"splitbrain run ping_pong --seed {seed} --planner 4")
        return directory

    return record


def edit(file, section, **fields):
    stored = json.loads(file.read_text())
    stored[section] |= fields
    file.write_text(json.dumps(stored))


@pytest.mark.slow
@pytest.mark.parametrize("versions", [{}, *OTHER_RELEASES])
def test_replay_confirms_a_fix_only_for_this_release(cli, record, versions):
    directory = record(**versions)
    assert json.loads(cli("replay --json", directory, expect=1).stdout)["outcome"] == "same-failure"

    edit(directory / "test.json", "test", bug=None)
    document = json.loads(cli("replay --json", directory, expect=2 if versions else 0).stdout)
    assert document["outcome"] == ("inconclusive" if versions else "failure-gone")
    cli(*shlex.split(document["confirm"])[1:], "--seeds", 2, "-j", 1, expect=0)


@pytest.mark.slow
def test_shrinking_stamps_a_failure_that_recurs(cli, record):
    shrunk = cli("shrink -j 1 --emit-test test_found.py", record(**OTHER_RELEASES[0]), expect=1)
    assert "--planner" not in shrunk.stdout
    assert f'recorded_by="{release_stamp()}"' in Path("test_found.py").read_text()


@pytest.mark.slow
def test_shrinking_does_not_call_a_missed_failure_valid(cli, record):
    directory = record(**OTHER_RELEASES[0])
    edit(directory / "test.json", "test", bug=None)
    assert f"splitbrain replay {directory}" in cli("shrink --emit-test test_found.py", directory, expect=254).stderr
    assert not Path("test_found.py").exists()


@pytest.mark.slow
@needs_tracer
def test_versions_without_the_failure_of_another_release_are_inconclusive(cli):
    require("cc")
    subprocess.run(["cc", "-pthread", "-o", "kvd", SERVER], check=True)
    Path("server").write_text(f'#!/bin/sh\nrm -f data\nexec {Path("kvd").resolve()} "$@"\n')
    Path("server").chmod(0o755)
    Path("two_versions.py").write_text(STORE)
    kill = Fault(family="kill", on="n1", at="1s", lasts="100ms")
    requests = [Request("write", "x", 1, at="100ms"), Request("read", "x", at="2s"), Request("read", "x", at="2.5s")]
    run(Test("two_versions.py:system", seed=1, clients=1, schedule=[kill], requests=requests, time="3s"), "run")

    command = "versions run --runs 1 --binary new=./kvd"
    cli(command, expect=0)
    edit(Path("run/test.json"), "provenance", **OTHER_RELEASES[0])
    cli(command, "--binary", "old=./server", expect=1)
    search = cli(command, expect=2).stdout.splitlines()[-1].partition("splitbrain ")[2]
    cli(search, "--faults", "none", "--seeds", 1, "-j", 1, expect=0)
