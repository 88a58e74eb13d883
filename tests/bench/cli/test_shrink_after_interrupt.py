"""Ctrl-C leaves the shrunk run without a trace, so `shrink` must continue from there."""

import re
from pathlib import Path

import pytest

from splitbrain.bench.cli.main import run as command
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.shrinking import stored_run
from splitbrain.reports.trace.storage import TRACE

SHRUNK = Path("runs/latest/smallest")
SHRINKING = ["--shrink", "--shrink-time=1h"]


def interrupt_the_search(patch):
    attempt = Investigation.attempt
    failure_sizes = set()

    def attempt_until_smaller(*arguments, **options):
        if any(size < 10 for size in failure_sizes):
            raise KeyboardInterrupt
        result = attempt(*arguments, **options)
        if result.found_by:
            failure_sizes.add(len(result.history))
        return result

    patch.setattr(Investigation, "attempt", attempt_until_smaller)


def interrupt_the_final_rerun(patch):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    patch.setattr(stored_run, "run", interrupt)


@pytest.mark.slow
@pytest.mark.parametrize("arrange", [interrupt_the_search, interrupt_the_final_rerun])
def test_explain_shows_the_code_after_ctrl_c_during_shrinking(arrange, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    failing = ["ping_pong", "--bug=previous-ping", "--faults=none", "--operations=20", "--seed=0", "-j1"]
    with monkeypatch.context() as patch:
        arrange(patch)
        assert command(["run", *failing, *SHRINKING]) == 1
    assert SHRUNK.is_dir()
    assert not (SHRUNK / TRACE).exists()
    capsys.readouterr()

    assert command(["explain"]) == 1
    assert "splitbrain shrink runs/" in capsys.readouterr().out
    assert command(["shrink", "-j1"]) == command(["explain"]) == 1
    assert Path("runs/latest", TRACE).exists()
    assert re.search(r"\.on_\w+  \(\* ran at .*\n  \* +\d+ ", capsys.readouterr().out)
