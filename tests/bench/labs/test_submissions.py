"""The solution is found in whatever a student hands in, or there is a reason."""

import zipfile
from pathlib import Path

import pytest

from splitbrain.bench.labs.submissions import is_single_submission, solution_in, ungraded_files
from splitbrain.errors import UsageError

RAFT = 'lab = "raft"'


def write_submission(path: Path, files: dict[str, str]) -> Path:
    if path.suffix == ".zip":
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
            for name, text in files.items():
                archive.writestr(name, text)
        return path
    for name, text in files.items():
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        (path / name).write_text(text)
    return path


@pytest.mark.parametrize("name", ["ada", "ada.zip"])
@pytest.mark.parametrize(
    "files",
    [
        {"solution.py": "right", "old/solution.py": ""},
        {"a/b/solution.py": "right", "__MACOSX/a/solution.py": "", ".venv/solution.py": ""},
        {"paxos/solution.py": "", "paxos/lab.toml": 'lab = "paxos"', "x/y/solution.py": "right", "x/y/lab.toml": RAFT},
        {"ada_123_solution-1.py": "right", "given.py": "", "notes.txt": ""},
    ],
)
def test_the_solution_is_found(tmp_path: Path, name: str, files: dict[str, str]) -> None:
    folder = solution_in(write_submission(tmp_path / name, files), "raft", tmp_path / "out" / name)
    assert (folder / "solution.py").read_text() == "right"


@pytest.mark.parametrize("name", ["ada", "ada.zip"])
@pytest.mark.parametrize(
    ("files", "words"),
    [
        ({"a/solution.py": "", "b/solution.py": ""}, "in 'a' and in 'b'"),
        ({"a.py": "", "b.py": ""}, "no solution.py"),
        ({"report.pdf": ""}, "no solution.py"),
    ],
)
def test_an_unclear_submission_is_rejected_with_a_reason(
    tmp_path: Path, name: str, files: dict[str, str], words: str
) -> None:
    with pytest.raises(UsageError, match=words):
        solution_in(write_submission(tmp_path / name, files), "raft", tmp_path / "out" / name)


def test_only_the_modules_of_a_zip_file_are_unpacked(tmp_path: Path) -> None:
    (tmp_path / "ada").mkdir()
    write_submission(
        tmp_path / "ada/lab.zip", {"m/solution.py": "", "m/log.py": "", "m/a.txt": "", "m/../../up.py": ""}
    )
    solution_in(tmp_path / "ada", "raft", tmp_path / "out/ada")
    assert sorted(each.name for each in tmp_path.rglob("*.*")) == ["lab.zip", "log.py", "solution.py"]
    with pytest.raises(UsageError, match="exceed 1 MB"):
        solution_in(
            write_submission(tmp_path / "big.zip", {"solution.py": " " * (2 << 20)}), "raft", tmp_path / "out/big"
        )


def test_a_loose_file_counts_but_a_link_does_not(tmp_path: Path) -> None:
    (tmp_path / "ada_1.py").write_text("right")
    assert (solution_in(tmp_path / "ada_1.py", "raft", tmp_path / "out/a") / "solution.py").read_text() == "right"
    (tmp_path / "bob.py").symlink_to("ada_1.py")
    with pytest.raises(UsageError, match="not a regular file"):
        solution_in(tmp_path / "bob.py", "raft", tmp_path / "out/b")


def test_a_stray_solution_does_not_hide_a_class(tmp_path: Path) -> None:
    assert is_single_submission(write_submission(tmp_path / "one", {"solution.py": "", "log.py": ""}))
    assert not is_single_submission(write_submission(tmp_path / "class", {"solution.py": "", "ada/solution.py": ""}))


@pytest.mark.parametrize("name", ["ada", "ada.zip"])
@pytest.mark.parametrize(
    ("files", "ungraded"),
    [
        ({"solution.py": "import log", "log.py": "from disk import x", "disk.py": "", "given.py": ""}, []),
        ({"solution.py": "", "test_mine.py": "", "p/solution.py": "", "p/lab.toml": 'lab = "paxos"'}, []),
        ({"a/solution.py": "", "a/log.py": "", "b/solution.py": ""}, ["a/solution.py", "b/solution.py"]),
        ({"solution.py": "", "bob.py": "import solution", "eve/x.ipynb": ""}, ["bob.py", "eve/x.ipynb"]),
        ({"mine.py": ""}, []),
    ],
)
def test_other_candidate_solutions_are_listed_as_ungraded(
    tmp_path: Path, name: str, files: dict[str, str], ungraded: list[str]
) -> None:
    assert [*map(str, ungraded_files(write_submission(tmp_path / name, files), "raft"))] == ungraded


def test_other_solutions_in_a_zip_file_are_listed_as_ungraded(tmp_path: Path) -> None:
    write_submission(tmp_path / "all.zip", {"ada/solution.py": "", "bob/1/solution.py": ""})
    assert [*map(str, ungraded_files(tmp_path, "raft"))] == ["all.zip/bob/1/solution.py"]
