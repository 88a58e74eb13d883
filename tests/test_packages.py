"""What is published has all that it needs."""

import subprocess
import sys
import tarfile
import tomllib
from pathlib import Path

import pytest

import splitbrain

ROOT = Path(__file__).resolve().parents[1]
CODE = ("splitbrain", "histories", "checkers", "systems", "nemesis", "reports", "bench")
BUILT = {"__pycache__", ".so"}


@pytest.mark.slow
@pytest.mark.sample
def test_an_archive_of_sources_has_every_file_of_the_code(tmp_path: Path) -> None:
    """The headers of native code too: the build takes as sources what it lists as dependencies."""
    build = ["setup.py", "--quiet", "egg_info", "--egg-base", str(tmp_path), "sdist", "--dist-dir", str(tmp_path)]
    done = subprocess.run([sys.executable, *build], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    (archive,) = tmp_path.glob("*.tar.gz")
    with tarfile.open(archive) as files:
        packed = {name.partition("/")[2] for name in files.getnames()}
    folders = [ROOT / name for name in CODE]
    found = {path.relative_to(ROOT).as_posix() for folder in folders for path in folder.rglob("*") if path.is_file()}
    wanted = {path for path in found if not any(part in path for part in BUILT)}
    assert len(wanted) > 600
    assert wanted - packed == set()
    assert not any(path.startswith(("src/", "tests/")) for path in packed)


def test_the_version_is_the_same_everywhere() -> None:
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    assert splitbrain.__version__ == declared
    assert f"\n## {declared}\n" in (ROOT / "CHANGELOG.md").read_text()
