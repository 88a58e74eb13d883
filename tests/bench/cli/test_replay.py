"""What `splitbrain replay` says of a run that was not the same."""

import gzip
import json
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.cli import main
from splitbrain.bench.cli.replay_outcome import first_difference


def test_the_first_event_that_differs_is_named(tmp_path: Path) -> None:
    recorded, replayed = tmp_path / "recorded", tmp_path / "replayed"
    recorded.write_text("one\ntwo\nthree\n")
    replayed.write_text("one\n2\n3\n")
    assert first_difference(recorded, replayed) == " First difference, at event 2:\n  recorded  two\n  replayed  2"
    replayed.write_text("one\ntwo\n")
    assert (
        first_difference(recorded, replayed) == " First difference, at event 3:\n  recorded  three\n  replayed  nothing"
    )
    assert first_difference(recorded, recorded) == first_difference(recorded, tmp_path / "missing") == ""


def test_a_compressed_log_is_compared_like_another(tmp_path: Path) -> None:
    plain, compressed = tmp_path / "plain", tmp_path / "compressed"
    plain.write_text("one\ntwo\nthree\n")
    beside = tmp_path / "compressed.gz"
    beside.write_bytes(gzip.compress(b"one\n") + gzip.compress(b"two\n3\n"))
    assert first_difference(plain, compressed) == " First difference, at event 3:\n  recorded  three\n  replayed  3"
    beside.write_bytes(gzip.compress(b"one\ntwo\nthree\n")[:-10])
    assert first_difference(plain, compressed) == ""


@pytest.mark.parametrize(
    ("version", "grade", "differs", "has_note"),
    [
        ("0.7.0", "invalid", True, True),
        ("0.7.0", "valid", True, True),
        ("0.7.0", "valid", False, False),
        (splitbrain.__version__, "invalid", True, False),
    ],
)
def test_a_run_of_another_release_that_does_not_reproduce_gets_a_note(
    version, grade, differs, has_note, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    stored = splitbrain.run(splitbrain.Test("ping_pong", seed=1, faults="none", operations=5), "stored").directory
    test, results = (json.loads((stored / name).read_text()) for name in ("test.json", "results.json"))
    test["provenance"]["splitbrain"] = version
    results["record"]["grade"] = grade
    if differs:
        results["record"]["event_log"] = "f" * 32
    (stored / "test.json").write_text(json.dumps(test))
    (stored / "results.json").write_text(json.dumps(results))

    assert main.run(["replay", str(stored), "--quiet"]) == (0 if grade == "valid" else 2)
    output, notes = capsys.readouterr()
    assert (f"Splitbrain {version} recorded this run as {grade.upper()}" in notes) == has_note
    assert ("does not show that it is fixed" in output) == (grade == "invalid")
