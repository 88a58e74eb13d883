import pytest


@pytest.fixture(autouse=True)
def in_temporary_directory(tmp_path, monkeypatch):
    """A failed `verify` writes to `runs/`."""
    monkeypatch.chdir(tmp_path)
