"""The report of a store with an administrative operation, several addresses and explicit declarations."""

import pytest
from traced import needs_tracer

from splitbrain import Fault, Test, run
from splitbrain.bench.checking.runs.declarations import excluding_advice
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.html.viewer.redaction import redacted
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.trace.storage import read_trace

SCHEDULE = [
    Fault(family="admin", type="scrub", on="shard1", at="200ms", lasts="50ms"),
    Fault(family="packets.delay", on="shard2 > shard1", at="300ms", lasts="100ms", delay="30ms"),
    Fault(family="pause", on="shard2", at="500ms", lasts="1s"),
]


@pytest.mark.slow
@needs_tracer
@pytest.mark.usefixtures("in_tmp_path")
def test_the_table_has_each_fault_with_its_response_or_link_and_no_advice_against_the_declaration(cli):
    result = run("maintained_stores:scrubbing", seed=1, schedule=SCHEDULE, time="2s", rate=2)
    checked = CheckedRun(result.record, result.history, result.verdicts, None, read_trace(result.report.parent))
    table = cli(f"explain {result.report.parent}").stdout
    assert "admin scrub on shard1: ok ('OK scrubbing range 7')" in table
    assert "30 ms on shard2 → shard1" in table
    assert "pause shard2" in table
    assert ":7000 (shard2) was late" in table
    assert "logged failure (still running)" in table
    assert not any("ignore_in_log" in warning for warning in result.record.warnings)
    shared = redacted(checked)
    assert "scrub on shard1" in repr(shared.trace)
    assert "range 7" not in repr((shared.trace, shared.record))


@pytest.mark.parametrize("family", ["kill", "power", "files.errors", "clock.jump"])
@pytest.mark.parametrize(("system", "is_advised"), [("scrubbing", True), ("scrubbing_with_tolerance", False)])
def test_only_a_fault_that_the_user_did_not_declare_is_questioned(system, is_advised, family):
    test = Test(f"maintained_stores:{system}", mode="simulated")
    effect = Effect(unit=0, family=family, started=1, count=1, targets=("shard1",))
    assert bool(excluding_advice(setup_of(test), [effect])) == is_advised
