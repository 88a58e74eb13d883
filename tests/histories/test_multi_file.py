"""A history in one file for each client."""

import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.bench.cli.checking import check_paths
from splitbrain.histories.multi_file import joined

NOTATIONS = {
    "jsonl": ("", '{{"client": {0}, "op": "{1}", "key": "{5}", "value": {2}, "start": {3}, "end": {4}}}\n'),
    "csv": ("client,op,key,value,start,end\n", "{0},{1},{5},{2},{3},{4}\n"),
    "anonymous.csv": ("op,key,value,start,end\n", "{1},{5},{2},{3},{4}\n"),
    "events.jsonl": (
        "",
        '{{"process": {0}, "type": "invoke", "f": "{1}", "value": {6}, "time": {3}}}\n'
        '{{"process": {0}, "type": "ok", "f": "{1}", "value": {2}, "time": {4}}}\n',
    ),
    "edn": (
        "",
        "{{:process {0} :type :invoke :f :{1} :value {7} :time {3}}}\n"
        "{{:process {0} :type :ok :f :{1} :value {2} :time {4}}}\n",
    ),
}


def write(folder: Path, found: int, notation: str = "jsonl", client: int = 2, key: str = "k", delay: int = 0) -> Any:
    """Client 1 writes 5, the other one writes 6, and client 1 reads `found`."""
    header, line = NOTATIONS[notation]
    files = {
        "a": [(1, "write", 5, 10, "k"), (1, "read", found, 50, "k")],
        "b": [(client, "write", 6, 30 + delay, key), (client, "read", 6, 70 + delay, key)],
    }
    for name, rows in files.items():
        lines = (
            line.format(who, f, value, at, at + 5, on, *((value, value) if f == "write" else ("null", "nil")))
            for who, f, value, at, on in rows
        )
        (folder / f"{name}.{notation}").write_text(header + "".join(lines))
    return [str(folder)]


@pytest.mark.parametrize("notation", NOTATIONS)
@pytest.mark.parametrize(("found", "grades"), [(5, ["invalid", "valid"]), (6, ["valid", "invalid"])])
def test_each_printed_option_gives_its_verdict(
    notation: str, found: int, grades: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    paths = write(tmp_path, found, notation)
    assert check_paths(paths, as_json=True) == 2
    choices = json.loads(capsys.readouterr().out)["depends_on"]
    assert {each["options"]: each["grade"] for each in choices} == {"--join": grades[0], "--no-join": grades[1]}
    assert [check_paths(paths, join=join) for join in (True, False)] == [each == "invalid" for each in grades]


@pytest.mark.parametrize("change", [{"client": 1}, {"key": "other"}, {"delay": 100}])
def test_independent_histories_raise_no_question(change: dict[str, Any], tmp_path: Path) -> None:
    assert check_paths(write(tmp_path, 5, **change)) == 0


def test_an_equal_verdict_raises_no_question(tmp_path: Path) -> None:
    assert check_paths(write(tmp_path, 7)) == 1


def test_files_may_number_their_clients_alike(tmp_path: Path) -> None:
    assert check_paths(write(tmp_path, 6, "events.jsonl", client=1, delay=22), join=True) == 0


def test_a_client_that_starts_after_another_has_ended_raises_the_question(tmp_path: Path) -> None:
    header, _ = NOTATIONS["csv"]
    (tmp_path / "a.csv").write_text(header + "1,write,k,5,10,15\n1,read,k,5,20,25\n")
    (tmp_path / "b.csv").write_text(header + "2,read,k,null,30,35\n2,write,k,6,40,45\n2,read,k,6,50,55\n")
    assert [check_paths([str(tmp_path)], join=join) for join in (None, True, False)] == [2, 1, 0]


def test_interrupt_before_the_first_verdict_does_not_pass(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("splitbrain.bench.checking.files.joined_files.likely_parts", interrupt)
    with pytest.raises(KeyboardInterrupt):
        check_paths(write(tmp_path, 5))


@pytest.mark.parametrize("times", ["start,end", "call,return"])
@pytest.mark.parametrize(
    ("first", "second", "read", "code"),
    [
        ("k,1.1", "k,1.10", "k,1.1", 1),
        ("k,1.1", "k,1.10", "k,1.10", 0),
        ("appendix,1.1", "appendix,1.10", "appendix,1.1", 1),  # The word `append` suggests transactions.
        ("1.1,5", "1.10,6", "1.1,5", 0),
        ("1.1,5", "1.10,6", "1.1,6", 1),
    ],
)
def test_joining_keeps_spellings_distinct(
    first: str, second: str, read: str, code: int, times: str, tmp_path: Path
) -> None:
    rows = {"a": f"1,write,{first},1,2\n", "b": f"2,write,{second},3,4\n3,read,{read},5,6\n"}
    for name, text in (*rows.items(), ("whole", "".join(rows.values()))):
        (tmp_path / f"{name}.csv").write_text(f"client,op,key,value,{times}\n{text}")
    paths = [str(tmp_path / f"{name}.csv") for name in rows]
    assert check_paths(paths, join=True) == check_paths([str(tmp_path / "whole.csv")]) == code

    history = joined("joined", paths, None, {})
    assert history.reread({("fields", "key"): "key"}).operations == history.operations
