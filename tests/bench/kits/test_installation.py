"""`splitbrain new` with a course kit."""

from pathlib import Path

import pytest

from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.kits.catalogue import KITS
from splitbrain.bench.kits.kit import Installation, Kit, find_files

NEW = ["new", "project", "--kind", "course"]


def detect(project: Path) -> Installation | None:
    found = find_files(project, "rpc/rpc.go")
    if not found:
        return None
    files = {found[0].with_name("host.go"): "host", Path("lab.py"): "declaration"}
    return Installation(files, ["make", "splitbrain run lab.py"])


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setitem(KITS, "course", Kit("a course", "rpc/rpc.go", detect))
    monkeypatch.chdir(tmp_path)
    for name in (".hidden/rpc", "a/copy/rpc", "src/rpc"):
        folder = tmp_path / "project" / name
        folder.mkdir(parents=True)
        (folder / "rpc.go").write_text("framework")
    return tmp_path / "project"


def test_new_files_and_next_commands_are_printed(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.run(NEW) == 0
    assert capsys.readouterr().out == (
        "Written to project: src/rpc/host.go, lab.py\n\nNext:\n  cd project && make\n  splitbrain run lab.py\n"
    )
    assert (project / "src/rpc/host.go").read_text() == "host"
    assert (project / "src/rpc/rpc.go").read_text() == "framework"


def test_repeating_the_command_adds_only_missing_files(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (project / "lab.py").write_text("declaration")
    assert main.run(NEW) == 0
    assert capsys.readouterr().out.startswith("Written to project: src/rpc/host.go\n")
    assert main.run(NEW) == 0
    assert capsys.readouterr().out.startswith("The kit's files are up to date.\n")


def test_nothing_is_written_if_a_file_differs(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (project / "lab.py").write_text("edited")
    assert main.run(NEW) == BAD_INPUT
    assert "lab.py already exists: it differs" in capsys.readouterr().err
    assert (project / "lab.py").read_text() == "edited"
    assert not (project / "src/rpc/host.go").exists()


@pytest.mark.parametrize("kind", ["course", *KITS])
@pytest.mark.parametrize("directory", ["missing", "project/src/rpc", "project/src/rpc/rpc.go"])
def test_unknown_layout_gets_one_line(kind: str, directory: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.run(["new", directory, "--kind", kind]) == BAD_INPUT
    (line,) = capsys.readouterr().err.splitlines()
    assert line.endswith(f"is not a {kind} project: pass the directory with {KITS[kind].expected}")
