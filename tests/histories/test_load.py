"""`splitbrain.load` reads every file that `splitbrain check` reads, and gives a history like any other."""

import copy
import pickle
import re
import zipfile
from dataclasses import replace

import pytest
from mutated_files import SAMPLES, outcome

import splitbrain
from splitbrain.bench.cli.main import run

WRITE_SKEW = "r(1,0,0,0)\nw(2,1,0,0)\nr(2,0,1,1)\nw(1,1,1,1)\n"


def test_a_file_of_steps_in_the_notation_of_plume(tmp_path):
    (tmp_path / "history.txt").write_text("w(1,1,0,0)\nr(1,1,1,1)\n")
    history = splitbrain.load(tmp_path / "history.txt")
    assert [(each.process, each.output) for each in history] == [(0, (("w", 1, 1),)), (1, (("r", 1, 1),))]
    assert splitbrain.check(history)


@pytest.mark.parametrize("name", SAMPLES)
def test_a_loaded_history_gets_the_verdict_of_its_file(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    _, _, grade, operations, explanation = outcome(name, SAMPLES[name])
    history = splitbrain.load(name)
    verdict = splitbrain.check(history)
    without_lines = [re.sub(r";? +line \d+$", "", row) for row in explanation]  # Only a file has lines.
    assert (verdict.grade, len(history), verdict.explain().splitlines()) == (grade, operations, without_lines)


@pytest.mark.parametrize("name", ["lists.jsonl", "registers.edn", "plume.txt"])
def test_transactions_can_be_copied_changed_and_saved(name, tmp_path):
    (tmp_path / name).write_bytes(SAMPLES[name])
    history = splitbrain.load(tmp_path / name)
    assert pickle.loads(pickle.dumps(history)) == copy.deepcopy(history) == history
    changed = replace(history, warnings=("mine",))
    assert (changed.operations, changed.counts, changed.warnings) == (history.operations, history.counts, ("mine",))
    splitbrain.save(history, tmp_path / "saved.jsonl")
    assert splitbrain.load(tmp_path / "saved.jsonl") == history


def test_files_of_sessions_are_found_in_folders_and_archives(tmp_path, capsys):
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder" / "skew.txt").write_text(WRITE_SKEW)
    with zipfile.ZipFile(tmp_path / "archive.zip", "w") as archive:
        archive.writestr("skew.txt", WRITE_SKEW)
    for name in "folder", "archive.zip":
        assert run(["check", str(tmp_path / name)]) == 1
        assert "write skew" in capsys.readouterr().out
