"""Runs of a simulated server whose faults and answers are made up, so that no tracer is needed.

Only the runtime is replaced. The checkers, the search, the files and the output are the real ones.
"""

from contextlib import AbstractContextManager
from importlib import import_module
from typing import NamedTuple

from splitbrain import Fault, History, Test, Trigger
from splitbrain.bench.campaign.execution.in_process import InProcessExecutor
from splitbrain.bench.checking.runs.finished_run import FinishedRun, RunnerSummary
from splitbrain.bench.pipeline.execution import ExecutedRun, Timing
from splitbrain.bench.pipeline.run_analysis import RunAnalysis
from splitbrain.bench.runner.main_loop import INTERRUPTED_BY_USER
from splitbrain.bench.runtimes.runtime import RuntimeLog, RuntimeRecord
from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.fault import Effect, FaultLocation
from splitbrain.reports.model.record import Crash, Liveness
from splitbrain.support.units import SECOND

STORE = "compacting_store:system"
SITES = ("create new", "remove log", "rename new to data", "truncate index")
READS = {"valid": 2, "lost write": None, "value nobody wrote": 99, "crash": 2, "hang": 2, "crash and lost write": None}
"""For each outcome, the answer to the last reads."""
FAMILIES = {"idle": "idle", "restart": "kill", "blackout": "power"}
RUN = import_module("splitbrain.bench.pipeline.run")


class Made(NamedTuple):
    """A run. `had` has the families of its plain faults, the sites of its aimed ones, and `large` for large values."""

    test: Test
    had: frozenset[str]
    outcome: str


class MadeUpRuns:
    """`server` gives the outcome of a run from what it had. `step` is called in each phase, and may raise."""

    def __init__(self, monkeypatch, server, step=lambda phase: None):
        self.runs = []
        self._server, self._step = server, step
        monkeypatch.setattr(RUN, "execute_test", self._play)
        monkeypatch.setattr(RunAnalysis, "_trace_programs", lambda _: step("story") or (None, None))
        monkeypatch.setattr(RunAnalysis, "_check_determinism", lambda _, **__: step("repeat"))
        monkeypatch.setattr("splitbrain.bench.pipeline.run_writer.render", lambda *_, **__: step("page") or "a page")
        monkeypatch.setattr("splitbrain.bench.pipeline.preparation.require_options", lambda *_, **__: None)
        monkeypatch.setattr("splitbrain.bench.campaign.orchestration.require_runnable", lambda *_: None)
        run_campaigns_in_process(monkeypatch)

    def _play(self, prepared, writer, *_):
        test, interrupted = prepared.test, ""
        try:
            self._step("trial" if test.requests else "run")
        except KeyboardInterrupt:
            interrupted = INTERRUPTED_BY_USER
        hits = _hits(test)
        had = frozenset(hits) | {value for name, value in test.options if name == "values"}
        outcome = "valid" if interrupted else self._server(had)
        self.runs.append(Made(test, had, outcome))
        faults = tuple(_fault(unit, hit) for unit, hit in enumerate(hits))
        events = _events(READS[outcome])
        for event in events:
            writer.write(event)
        crash = Crash(node="n1", sentence="n1 ended by itself, with code 1: a crash", time=9 * SECOND)
        liveness = Liveness(promised=outcome == "hang", met=False, sentence="not served")
        summary = RunnerSummary(4, None, 10 * SECOND, (), (), liveness, crashes=(crash,) * ("crash" in outcome))
        runtime = RuntimeRecord(
            effects=tuple(map(_effect, faults)),
            trace=RuntimeLog(hash=outcome),
            moments=tuple(Trigger(moment="point", node="n1", type=site) for site in SITES),
            file_operations=SITES,
        )
        played = FinishedRun(History.from_events(events), summary, faults, runtime, interrupted)
        timing = Timing({fault.unit: fault.begins for fault in faults}, chosen=faults)
        return ExecutedRun(played, events, (), None, timing)


def run_campaigns_in_process(monkeypatch):
    monkeypatch.setattr("splitbrain.bench.campaign.orchestration.Pool", lambda *_, early, **__: _InProcess(None, early))


class _InProcess(InProcessExecutor, AbstractContextManager):
    def __exit__(self, *_):
        pass


def _hits(test):
    if aim := test.plan and test.plan.aim:
        sites = [site for site in SITES if site in (aim.only or SITES) and site not in aim.spared]
        return [*(FAMILIES[move] for move in aim.moves if move in FAMILIES), *sites[: aim.most]]
    if test.requests:
        hits = (getattr(fault.at, "type", fault.family) for fault in test.schedule)
        return [hit for hit in hits if hit in (*SITES, *FAMILIES.values())]
    return [] if test.faults == "none" else ["kill"]


def _fault(unit, hit):
    at = 3 * SECOND + unit * SECOND // 10
    if hit in SITES:
        return Fault(unit=unit, family="kill", at=Trigger(moment="point", type=hit, after=at), lasts=SECOND // 20)
    return Fault(unit=unit, family=hit, at=at, lasts=SECOND // 20, delay=SECOND * (hit != "kill"))


def _effect(fault):
    site = getattr(fault.at, "type", None)
    place = site and FaultLocation(server="n1", site=site, operation=site, words=f"before {site}", in_recovery=False)
    start, stop = fault.begins, fault.begins + fault.lasts
    return Effect(
        unit=fault.unit, family=fault.family, started=start, stopped=stop, targets=("n1",), count=1, place=place
    )


def _events(read):
    events = []
    for number, (time, f, value) in enumerate([(1, "write", 1), (2, "write", 2), (7, "read", None), (8, "read", None)]):
        events.append(Invocation(operation=number, process=0, f=f, key="x", input=value, time=time * SECOND))
        output = read if f == "read" else None
        events.append(Completion(operation=number, process=0, outcome="ok", output=output, time=time * SECOND + 1000))
    return events
