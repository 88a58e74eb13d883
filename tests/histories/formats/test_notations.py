"""Histories in notations that nobody has prepared for: verdicts on them are right, or there is a question."""

import json
import shlex
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from notations import check_files, generate_file
from oracles.object_histories import OBJECTS, Call, is_linearizable
from recorders.notation_texts import CONTAINERS

from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import NOT_A_PASS

FILES = 250


@pytest.mark.slow
@pytest.mark.long_except("False-0-223")
@pytest.mark.sample
@pytest.mark.parametrize(("held_back", "wrong", "right"), [(False, 0, 223), (True, 0, 146)])
def test_verdict_accuracy_meets_its_thresholds(held_back: bool, wrong: int, right: int) -> None:
    """At most so many verdicts are wrong, and at least so many right."""
    results = Counter(
        each.result for each in check_files(generate_file(f"ci.{number}", held_back) for number in range(FILES))
    )
    assert results["wrong"] <= wrong
    assert results["right"] >= right


def test_a_file_whose_results_are_in_an_unknown_field_gets_a_question(cli: Any, tmp_path: Path) -> None:
    """Without the field `seen`, every read returns null. The history is invalid, but not for that reason."""
    path = tmp_path / "history"
    path.write_text(generate_file("ci.17", held_back=True).text)
    result = cli("check --json", path)
    assert result.exit_code == NOT_A_PASS
    readings = json.loads(result.stdout)["depends_on"]
    assert [reading["grade"] for reading in readings if "output=seen" in reading["options"]] == ["invalid"]


@pytest.mark.slow
def test_notations_that_are_easily_misread() -> None:
    seeds = (2585, 6408, 8342, 11112, 16774, 19396, 19789)
    assert [
        each.written.seed
        for each in check_files(generate_file(f"1.{seed}") for seed in seeds)
        if each.result == "wrong"
    ] == []


@pytest.mark.slow
@pytest.mark.long
def test_verdict_accuracy_on_a_large_sample() -> None:
    results = Counter(
        each.result for each in check_files(generate_file(f"many.{number}", number % 4 == 0) for number in range(4000))
    )
    assert results["wrong"] <= 4
    assert results["right"] >= 3000


@pytest.mark.slow
@pytest.mark.sample
def test_printed_options_give_the_printed_verdicts(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], share: float
) -> None:
    """A reading that is given back stays the same, and each answer to a question has the grade that it promised."""
    path, asked = tmp_path / "history", 0

    def checked(options: str = "") -> Any:
        run(["check", str(path), "--json", *shlex.split(options)])
        printed = json.loads(capsys.readouterr().out)
        return None if printed.get("kind") == "error" else printed

    for number in range(int(800 * share)):
        path.write_text(generate_file(f"back.{number}", number % 2 == 0).text)
        if (found := checked()) is None:
            continue
        asked += bool(found["depends_on"])
        for each in found["depends_on"]:
            assert (checked(each["options"]) or {"grade": "unknown"})["grade"] == each["grade"], number
        again = checked(found["reading"]["options"])
        default = (found["depends_on"] or [found])[0]
        answers = []
        while default.get("next_question"):
            assert default["options"] not in answers, number
            answers.append(default["options"])
            default = checked(" ".join(answers))["depends_on"][0]
        assert again["grade"] == default["grade"], number
        assert not again["depends_on"], number
    assert asked


def test_a_word_that_is_taken_literally_is_printed_if_it_was_in_doubt(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "history"
    path.write_text(generate_file("back.223", False).text)
    run(["check", str(path), "--json"])
    asked = json.loads(capsys.readouterr().out)
    assert "release:fail=fail" in asked["reading"]["options"]
    run(["check", str(path), "--json", *shlex.split(asked["reading"]["options"])])
    answered = json.loads(capsys.readouterr().out)
    assert (answered["grade"], answered["reading"]["options"]) == ("invalid", asked["reading"]["options"])


@pytest.mark.slow
def test_generated_notations_are_varied_and_deterministic() -> None:
    """The same seed writes the same file; all objects and containers occur, with valid histories and invalid ones."""
    files = [generate_file(f"ci.{number}") for number in range(600)]
    assert files[:50] == [generate_file(f"ci.{number}") for number in range(50)]
    elements = {element for each in files for element in each.elements}
    assert elements >= {f"model={name}" for name in OBJECTS} | {f"container={name}" for name in CONTAINERS}
    assert 240 < sum(each.valid for each in files) < 360


def test_the_oracle_allows_an_old_value_only_during_a_write() -> None:
    """A stale read is none where the write may still be under way."""
    write = Call(0, "write", None, 1, called=1, returned=4)
    again = Call(0, "write", None, 2, called=5, returned=8)
    assert is_linearizable("register", [write, again, Call(1, "read", None, None, 1, called=6, returned=9)])
    assert not is_linearizable("register", [write, again, Call(1, "read", None, None, 1, called=9, returned=10)])
