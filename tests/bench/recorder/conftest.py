import pytest

from splitbrain.bench.recorder import waits


@pytest.fixture(autouse=True)
def without_grace_period(monkeypatch):
    monkeypatch.setattr(waits, "GRACE_SECONDS", 0)


@pytest.fixture(autouse=True)
def in_temporary_directory(tmp_path, monkeypatch):
    """A failed `verify` writes to `runs/`."""
    monkeypatch.chdir(tmp_path)
