"""Type checkers find the package from outside, however it was installed, and accept a program that is right."""

import shutil
import subprocess
import sys
import venv
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = ROOT / "tests" / "helpers" / "typed_program.py"
CHECKERS = {
    "mypy": ["mypy", "--strict", "--cache-dir", "cache", "--python-executable"],
    "pyright": ["basedpyright", "--level", "error", "--pythonpath"],
}


@pytest.fixture(scope="module", params=["editable", "wheel"])
def python(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The Python of an environment with the package: by a path to src/, or with its files, as a wheel unpacks them."""
    directory = tmp_path_factory.mktemp(request.param)
    venv.create(directory, with_pip=False, symlinks=True)
    (site,) = directory.glob("lib/python*/site-packages")
    (site / "dependencies.pth").write_text("\n".join(path for path in sys.path if path.endswith("site-packages")))
    if request.param == "editable":
        (site / "splitbrain.pth").write_text(str(ROOT / "src"))
    else:
        shutil.copytree(ROOT / "splitbrain", site / "splitbrain", ignore=shutil.ignore_patterns("__pycache__"))
    return directory / "bin" / "python"


@pytest.mark.parametrize("checker", CHECKERS)
@pytest.mark.slow
@pytest.mark.long_except("wheel-pyright")
@pytest.mark.sample
def test_type_checkers_report_only_the_invalid_call(python: Path, checker: str, tmp_path: Path) -> None:
    pytest.importorskip(CHECKERS[checker][0])
    wrong = tmp_path / "wrong.py"
    wrong.write_text("import splitbrain\n\nsplitbrain.load(3)\n")
    command = [sys.executable, "-m", *CHECKERS[checker], str(python), shutil.copy(PROGRAM, tmp_path), str(wrong)]
    done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path)
    errors = [line for line in done.stdout.splitlines() if "error:" in line]
    assert len(errors) == 1, done.stdout + done.stderr
    assert "wrong.py:3" in errors[0]
