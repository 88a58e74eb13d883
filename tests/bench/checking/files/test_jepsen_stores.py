"""A store of Jepsen, as `splitbrain check` is given it: a folder with much else than histories, or an archive of it."""

import json
import shutil
import tarfile
from pathlib import Path

import pytest

from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT

OPS = (
    "{:type :invoke, :f :write, :value [3 1], :process 0, :time 10, :index 0}\n"
    "{:type :ok, :f :write, :value [3 1], :process 0, :time 20, :index 1}\n"
    "{:type :invoke, :f :read, :value [3 nil], :process 1, :time 30, :index 2}\n"
    "{:type :ok, :f :read, :value [3 1], :process 1, :time 40, :index 3}\n"
)
RESULTS = "{:linear {:valid? true, :last-op {:process 1, :type :ok, :f :read, :value 1}}, :valid? true}\n"


@pytest.fixture
def store(tmp_path: Path) -> Path:
    """Two runs of one test, the first of which found a stale read."""
    store = tmp_path / "store"
    for time, text in (
        ("20260301T101500.000+0100", OPS.replace("[3 1], :process 1", "[3 nil], :process 1")),
        ("20260302T090000.000Z", OPS),
    ):
        folder = store / "register" / time
        (folder / "independent" / "3").mkdir(parents=True)
        (folder / "n1").mkdir()
        (folder / "history.edn").write_text(text)
        (folder / "history.txt").write_text("0\t:invoke\t:write\t[3 1]\n0\t:ok\t:write\t[3 1]\n")
        (folder / "jepsen.log").write_text("INFO jepsen.core - Running test:\n {:concurrency 5}\n")
        (folder / "results.edn").write_text(RESULTS)
        (folder / "independent" / "3" / "history.edn").write_text(text.replace("[3 ", "").replace("]", ""))
        (folder / "independent" / "3" / "results.edn").write_text(RESULTS)
        (folder / "n1" / "db.log").write_text('{"type":"info","f":"start","value":1}\n')
        for name in ("test.fressian", "test.jepsen", "latency-raw.png", "timeline.html"):
            (folder / name).write_bytes(b"\x89\0\xff")
        for link in (store / "register" / "latest", store / "latest", store / "current"):
            link.unlink(missing_ok=True)
            link.symlink_to(folder)
    return store


def check(path: Path, capsys: pytest.CaptureFixture[str]) -> tuple[int, list[str], str]:
    """Exit code, the grade and the path of each history, and what else was said."""
    code = run(["check", str(path)])
    out, err = capsys.readouterr()
    lines = [line.split() for line in out.splitlines() if line[:1] != " "]
    return code, [f"{line[0]} {Path(line[1]).relative_to(path)}" for line in lines], err


def test_all_runs_of_a_store_are_checked(store: Path, capsys: pytest.CaptureFixture[str]) -> None:
    runs = ["20260301T101500.000+0100", "20260302T090000.000Z"]
    expected = [f"INVALID register/{runs[0]}/history.edn", f"VALID register/{runs[1]}/history.edn"]
    assert check(store, capsys) == (1, expected, "")


@pytest.mark.parametrize("name", ["latest", "current", "register/latest", "register/20260302T090000.000Z"])
def test_a_single_run_of_a_store_is_checked(name: str, store: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert check(store / name, capsys) == (0, ["VALID history.edn"], "")


def test_a_run_that_was_killed_has_only_its_log(store: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run_ = store / "latest"
    (run_ / "history.edn").unlink()
    assert run(["check", str(run_), "--json"]) == 2
    result = json.loads(capsys.readouterr().out)
    assert (result["grade"], Path(result["history"]).name) == ("vacuous", "history.txt")  # it has only a write


def test_extra_history_files_in_a_run_are_checked(store: Path, capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copy(store / "latest" / "history.edn", store / "latest" / "mine.edn")
    assert check(store / "latest", capsys)[1] == ["VALID history.edn", "VALID mine.edn"]


def test_results_file_is_rejected_as_a_history(store: Path, capsys: pytest.CaptureFixture[str]) -> None:
    code, _, err = check(store / "latest" / "results.edn", capsys)
    assert code == BAD_INPUT
    assert "file, not a history" in err


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["zip", "tar", "gztar", "xztar"])
def test_archived_store_is_checked(kind: str, store: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    archive = Path(shutil.make_archive(str(tmp_path / "packed"), kind, store.parent, "store/register"))
    code, found, err = check(archive, capsys)
    assert (code, [line.split("/")[0] for line in found], err) == (1, ["INVALID store", "VALID store"], "")
    inside = archive / "store" / "register" / "20260302T090000.000Z" / "history.edn"
    assert run(["check", str(inside)]) == 0
    assert run(["check", str(archive / "store" / "nothing.edn")]) == BAD_INPUT
    assert "no such file" in capsys.readouterr().err


def test_truncated_archive_gets_a_one_line_error(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "h.edn").write_text(OPS * 1000)
    with tarfile.open(tmp_path / "h.tar", "w") as archive:
        archive.add(tmp_path / "h.edn", "h.edn")
    (tmp_path / "h.tar").write_bytes((tmp_path / "h.tar").read_bytes()[:5000])
    assert run(["check", str(tmp_path / "h.tar")]) == BAD_INPUT
    err = capsys.readouterr().err
    assert "the archive cannot be read" in err
    assert err.count("\n") == 1
