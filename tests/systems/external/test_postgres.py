"""PostgreSQL, started, asked and ended, where it is installed."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain.bench.cli.main import run
from splitbrain.bench.runtimes.adapters.programs import find
from splitbrain.bench.runtimes.processes.workspace import marked_pids
from splitbrain.errors import UsageError
from splitbrain.systems.external.commands import unprivileged_prefix
from splitbrain.systems.external.postgres.server import Postgres
from splitbrain.systems.temporary import root

pytestmark = [pytest.mark.real_time, pytest.mark.slow]


@pytest.fixture
def installed() -> None:
    """Skip where the programs are missing, or may not run."""
    try:
        find(Postgres.programs, {})
        unprivileged_prefix()
    except UsageError as error:
        pytest.skip(str(error))


@pytest.mark.sample
@pytest.mark.usefixtures("installed")
def test_a_short_run_is_valid_and_leaves_nothing_behind(tmp_path: Path) -> None:
    arguments = [
        "run",
        "postgres",
        "--workload",
        "bank",
        "--mode=real",
        "--faults",
        "none",
        "--time",
        "1s",
        "--operations",
        "60",
        "--seed",
        "1",
    ]
    assert run([*arguments, "--runs-dir", str(tmp_path)]) == 0
    assert not list(marked_pids(f"{root()}/{os.getpid()}-"))


@pytest.mark.long
@pytest.mark.usefixtures("installed")
def test_postgres_runs_as_an_unprivileged_user(tmp_path: Path) -> None:
    """Such a user is root in the namespaces of the run, and PostgreSQL refuses root."""
    ordinary = ["unshare", "--user", "--map-user", "1000", "--map-group", "1000"] if os.geteuid() == 0 else []
    arguments = ["run", "postgres", "--mode=real", "--faults=none", "--time=1s", "--operations=60", "--seed=1"]
    done = subprocess.run(
        [*ordinary, sys.executable, "-m", "splitbrain", *arguments, "--runs-dir", str(tmp_path)],
        env={**os.environ, "TMPDIR": str(tmp_path)},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.startswith("VALID")
