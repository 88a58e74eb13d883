"""A campaign stores the required kinds of faults in its results, and not in its example."""

import json
from pathlib import Path

import pytest

from splitbrain.bench.web.index import RunIndex
from splitbrain.reports.html.templating import render_template


@pytest.mark.slow
@pytest.mark.usefixtures("in_tmp_path")
def test_serve_shows_the_required_kinds_of_an_unshrunk_group(cli):
    cli("campaign exactly_once --bug answers-unlogged --seeds 3 --no-shrink -j 1")
    results = Path("runs/exactly_once/results.jsonl")
    rows = [json.loads(line) | {"required_kinds": ["kill"]} for line in results.read_text().splitlines()]
    results.write_text("".join(f"{json.dumps(row)}\n" for row in rows))
    for failure_database in Path("runs").glob("*/causes.json"):  # Without it, `serve` groups the results itself.
        failure_database.unlink()
    assert "kill (by kind)" in render_template("runs.html", **RunIndex(Path("runs")).listing("", ""))
