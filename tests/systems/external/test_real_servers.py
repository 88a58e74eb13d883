"""Watches, power failures, upgrades and versions, with the databases that are installed."""

import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

from splitbrain import Fault, Test, run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.definition import catalogue
from splitbrain.bench.runtimes.adapters.programs import find
from splitbrain.errors import UsageError
from splitbrain.reports.model.failure import failure_of
from splitbrain.support.units import SECOND
from splitbrain.systems.database import programs_of

pytestmark = [pytest.mark.slow, pytest.mark.real_time]
SHORT: dict[str, Any] = {"mode": "real", "seed": 1, "network": "loopback", "time": 3 * SECOND, "rate": 100}


def program(system: str) -> str:
    database = catalogue.system(system).database
    assert database is not None
    try:
        return next(iter(find(programs_of(database), {}).values()))
    except UsageError as error:
        pytest.skip(str(error))


def logging_wrapper(path: Path, *words: str) -> Path:
    """A program that notes each start and runs a command."""
    path.write_text(f'#!/bin/sh\necho "$@" >> {path}.starts\nexec {words[0]} "$@" {" ".join(words[1:])}\n')
    path.chmod(0o755)
    return path


@pytest.mark.long
def test_the_watch_of_an_old_etcd_misses_a_compacted_deletion() -> None:
    said = subprocess.run([program("etcd"), "--version"], capture_output=True, text=True).stdout
    version = tuple(map(int, re.findall(r"\d+", said)[:3]))
    if not (version <= (3, 4, 23) or version == (3, 5, 1)):
        pytest.skip("this etcd is not known to have the error")
    given = {**SHORT, "time": 120 * SECOND, "rate": 500}
    result = run(Test(system="etcd", workload="watch", faults="none", operations=3000, **given))
    assert failure_of(result).anomaly == "missed change"
    assert "was deleted at revision" in result.record.sentence


@pytest.mark.long
def test_an_upgrade_replaces_one_server_after_the_other(tmp_path: Path) -> None:
    old, new = (logging_wrapper(tmp_path / name, program("etcd")) for name in ("old", "new"))
    given = {**SHORT, "time": 15 * SECOND, "rate": 30, "network": "proxies"}
    result = run(Test(system="etcd", faults="none", upgrade=f"{old}:{new}", **given))
    assert result
    assert [line.split()[1] for line in (tmp_path / "new.starts").read_text().splitlines()] == ["n1", "n2", "n3"]
    times = [time for effect in result.record.effects for time in (effect.started, effect.stopped) if time]
    assert times == sorted(times)


@pytest.mark.long
def test_a_member_of_etcd_is_removed_and_joins_again_without_its_data(tmp_path: Path) -> None:
    etcd = logging_wrapper(tmp_path / "etcd", program("etcd"))
    leaves = Fault(unit=0, family="members", at=SECOND, lasts=SECOND, on="primaries")
    given = {**SHORT, "rate": 30, "binaries": {"etcd": str(etcd)}}
    result = run(Test(system="etcd", workload="set", schedule=leaves, **given), tmp_path / "run")
    assert result, result.record.sentence
    [(name,)] = (effect.targets for effect in result.record.effects)
    joined = {line.split()[1] for line in (tmp_path / "etcd.starts").read_text().splitlines() if "existing" in line}
    assert joined == {name}
    assert "removed member" in (tmp_path / "run" / "nodes" / f"{name}.log").read_text()


@pytest.mark.sample
def test_version_comparison_shows_which_server_survives_a_power_failure(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    safe = program("postgres")
    lazy = logging_wrapper(tmp_path / "lazy", safe, "--fsync=off")
    power = Fault(unit=0, family="power", at=4 * SECOND, delay=SECOND, lasts=2 * SECOND)
    given = {**SHORT, "time": 60 * SECOND, "rate": 50, "operations": 750, "binaries": {"postgres": str(lazy)}}
    result = run(Test(system="postgres", workload="set", schedule=power, **given), tmp_path / "run")
    assert failure_of(result).anomaly == "lost"
    binaries = ["--binary", f"lazy={lazy}", "--binary", f"safe={safe}"]
    assert command(["versions", str(result.directory), *binaries, "--runs", "1", "--runs-dir", str(tmp_path)]) == 1
    lines = capsys.readouterr().out.splitlines()
    assert [line.partition(": ")[2] for line in lines[1:3]] == ["1 of 1 run", "0 of 1 run"]
