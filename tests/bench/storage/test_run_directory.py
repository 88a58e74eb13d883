"""What a run recorded stays, whatever runs after it."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from splitbrain.bench.cli import main
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import run
from splitbrain.bench.runtimes.provenance import Provenance
from splitbrain.bench.storage.run_directory import RunDirectory, StoredTest, find_run, read_recorded
from splitbrain.errors import RunDirectoryError
from splitbrain.nemesis.plan import Outline, Plan

PING = Test(system="ping_pong", workload="ping", seed=1, operations=5)
PLAN = Plan((), Outline(1))
RECORDED = StoredTest(test=PING, provenance=Provenance(splitbrain="0", python="3", commits={}, dependencies={}))


def contents(place: Path) -> dict[str, bytes]:
    return {str(path.relative_to(place)): path.read_bytes() for path in place.rglob("*") if path.is_file()}


@pytest.mark.slow
@pytest.mark.long
def test_a_run_in_real_time_gets_a_directory_of_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    command = ["run", "ping_pong", "--mode", "real", "--seed", "1", "--faults", "none", "--operations", "5"]
    assert main.run(command) == 0
    (first,) = Path("runs/default").iterdir()
    before = contents(first)
    assert main.run(command) == 0
    assert main.run(["replay", first.name]) == 0
    assert main.run(["replay", first.name]) == 0
    assert contents(first) == before
    assert {path.name for path in Path("runs/default").iterdir()} == {first.name, f"{first.name}-2"}
    assert len(list(Path("runs/replay").iterdir())) == 2
    assert find_run(first.name, Path("runs")) == Path(f"runs/default/{first.name}-2")
    assert find_run(str(first), Path("runs")) == first


def test_concurrent_benches_never_share_a_directory(tmp_path: Path) -> None:
    with ThreadPoolExecutor(20) as pool:
        taken = list(pool.map(lambda _: RunDirectory(tmp_path / "id", RECORDED, PLAN), range(20)))
    assert {each.path.name for each in taken} == {"id", *(f"id-{number}" for number in range(2, 21))}
    for each in taken:
        each.journal.close()
        assert read_recorded(each.path) == RECORDED


@pytest.mark.slow
def test_a_simulated_run_is_replaced_only_by_an_identical_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    first = run(PING, tmp_path / "id").directory
    assert first == tmp_path / "id"
    (first / "notes.txt").write_text("seen on Monday")
    before = contents(first)
    assert run(PING, tmp_path / "id").directory == first
    assert contents(first) == before
    monkeypatch.setattr("splitbrain.systems.ping_pong.nodes.Client.on_invoke", lambda self, ctx, op: None)
    other = run(PING, tmp_path / "id")
    assert other.directory == tmp_path / "id-2"
    assert contents(first) == before
    assert [path.name for path in tmp_path.iterdir()].count("id-3") == 0


def test_an_empty_directory_is_used_and_another_one_is_refused(tmp_path: Path) -> None:
    assert run(PING, tmp_path).directory == tmp_path
    mine = tmp_path / "mine"
    mine.mkdir()
    (mine / "thesis.tex").write_text("")
    with pytest.raises(RunDirectoryError, match="exists and is not a run directory"):
        run(PING, mine)
    assert [path.name for path in mine.iterdir()] == ["thesis.tex"]


def test_a_file_is_written_whole_or_not_at_all(tmp_path: Path) -> None:
    place = RunDirectory(tmp_path / "id", RECORDED, PLAN)
    place.write("results.json", "old")

    def full() -> Iterator[bytes]:
        yield b"ne"
        raise OSError(28, "No space left on device")

    with pytest.raises(RunDirectoryError, match=r"results.json: cannot be written: No space left"):
        place.write_bytes("results.json", full())
    assert {path.name for path in place.path.iterdir()} == {"test.json", "plan.json", "history.jsonl", "results.json"}
    assert (place.path / "results.json").read_text() == "old"
