"""The `store()` declarations of Vault and Patroni pass without faults, and replay exactly."""

import shutil
from pathlib import Path

import pytest
from certificates import create_certificate
from traced import needs_namespaces, needs_tracer, require

from splitbrain import run

pytestmark = [needs_tracer, needs_namespaces, pytest.mark.servers, pytest.mark.slow, pytest.mark.long]

SERVERS = Path(__file__).parents[2] / "benchmarks" / "databases" / "servers"


def assert_passes_and_replays(declaration: Path) -> None:
    first = run(str(declaration), mode="simulated", faults="none", operations=50, seed=1)
    assert first.grade == "valid", first.record.sentence
    second = run(first.test)
    assert second.record.event_log == first.record.event_log != ""
    assert second.history.operations == first.history.operations


def test_vault(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    require("vault")
    monkeypatch.delenv("SPLITBRAIN_DATE")  # The default date suits a new certificate.
    create_certificate(tmp_path, "vault")
    assert_passes_and_replays(Path(shutil.copy(SERVERS / "vault_store.py", tmp_path)))


def test_patroni() -> None:
    pytest.importorskip("psycopg")
    for program in ("patroni", "etcd", "pg_ctlcluster"):
        require(program)
    assert_passes_and_replays(SERVERS / "patroni_store.py")
