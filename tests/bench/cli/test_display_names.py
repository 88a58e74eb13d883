"""Stored runs keep their released identifiers, and the output translates them."""

import pytest
from seed_search import first, seeds

from splitbrain import run
from splitbrain.bench.cli import main
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.reports.formatting.labels import display_facts
from splitbrain.reports.model.failure import failures_of

STORED_NAME = "refused, yet visible"


def has_stored_name(result):
    return [failure.name for failure in failures_of(result)] == [STORED_NAME]


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_explain_and_regression_tests_use_the_display_name(tmp_path, capsys):
    found = first(seeds("versioned", bug="maybe-is-no"), has_stored_name)
    result = run(found.test, tmp_path / "run")

    assert main.run(["explain", str(result.directory)]) == 1
    output = capsys.readouterr().out
    assert "failed write took effect" in output
    assert STORED_NAME not in output
    assert "def test_failed_write_took_effect(" in regression_test_source(result)


def test_each_value_of_a_parameter_has_a_label():
    stored = [("limits", "stale reads"), ("", "lost updates"), ("seed", "1")]
    assert list(display_facts(stored)) == [("limits", "stale reads"), ("limits", "lost updates"), ("seed", "1")]
