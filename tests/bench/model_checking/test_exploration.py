"""The search agrees with brute force and with the checker, and its traces fail as runs."""

import re
import runpy
from pathlib import Path
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace
from oracles.every_trace import every_trace

from splitbrain import Completion, History, Invocation, Test, UsageError, Validity, cas_register, check, run
from splitbrain.bench.cli import main
from splitbrain.bench.definition.moves import Move, parse
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.model_checking.breadth_first import FAILED, follow_path, search
from splitbrain.bench.model_checking.configurations import Configurations
from splitbrain.bench.model_checking.execution import Execution
from splitbrain.bench.model_checking.exploration import ExplorationResult, Strategy, explore
from splitbrain.bench.model_checking.fingerprints import fingerprint
from splitbrain.bench.model_checking.problem import Bounds, Problem
from splitbrain.bench.model_checking.space import CLOCK, Space
from splitbrain.bench.model_checking.traces import as_test
from splitbrain.bench.runtimes.actions import Completed


def problem(system: str, bug: str | None = None, servers: int | None = None, clients: int = 1) -> Problem:
    return Problem(Test(system=system, bug=bug, seed=0, servers=servers, clients=clients, keys=1))


def explore_breadth_first(given: Problem, bounds: Bounds, **more: Any) -> ExplorationResult:
    return explore(given, Strategy(bounds, walks=0, seconds=600, **more))


def counters_of(bounds: Bounds) -> tuple[int, ...]:
    return bounds.operations, bounds.timers, bounds.kills, bounds.duplicates or 0, bounds.waits


def reachable(given: Problem, *counters: int, lasting: bool = False, reduced: bool = False) -> tuple[set[Any], int]:
    """The combinations of node states that the search meets, and its number of states."""
    space, seen = Space(given, 1), set()
    space.lasting, space.reduced = lasting, reduced

    def record(nodes: Any, _: int) -> bool:
        seen.add(tuple(map(fingerprint, nodes.values())))
        return False

    space.milestone = record
    record({name: host.node for name, host in Execution(given).hosts.items()}, 0)
    return seen, search(space, (*counters, *space.initial_row()[len(counters) :]), lambda *_: True).states


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "servers", "clients", "bounds"),
    [
        ("ping_pong", 1, 2, Bounds(2, 1, 1, 1)),
        ("exactly_once", 1, 1, Bounds(2, 1)),
        ("exactly_once", 1, 2, Bounds(2, 0, 1)),
        ("exactly_once", 1, 1, Bounds(2, 0, 0, 1)),
        ("primary_backup", 1, 1, Bounds(0, 2, 0, 0, 1)),
        ("primary_backup", 1, 1, Bounds(1, 1, 1, None)),
        ("primary_backup", 2, 1, Bounds(0, 1, 1)),
        ("paxos", 1, 2, Bounds(1, 1, 1)),
        ("explored_systems:ordered", 1, 2, Bounds(3)),
        ("explored_systems:lossy", 1, 2, Bounds(2)),
    ],
)
def test_search_reaches_the_same_node_states_as_brute_force(
    system: str, servers: int, clients: int, bounds: Bounds
) -> None:
    given = problem(system, servers=servers, clients=clients)
    expected = every_trace(given, bounds)
    assert expected.shortest_failure is None
    assert reachable(given, *counters_of(bounds), lasting=bounds.duplicates is None)[0] == expected.node_states


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "bug", "bounds"),
    [
        ("exactly_once", "two-writes", Bounds(2, 1, 1)),
        ("exactly_once", "no-table", Bounds(2, 0, 0, 1)),
        ("explored_systems:unordered", None, Bounds(2)),
        ("explored_systems:late", None, Bounds(waits=1)),
    ],
)
def test_search_finds_a_trace_as_short_as_brute_force(system: str, bug: str | None, bounds: Bounds) -> None:
    given = problem(system, bug, servers=1, clients=2)
    space = Space(given, 1)
    first = (*counters_of(bounds), *space.initial_row()[CLOCK:])
    searched = search(space, first, lambda *_: True)
    _, steps = follow_path(space, first, searched.path)
    assert searched.status == FAILED
    assert len(steps) == every_trace(given, bounds).shortest_failure


def test_a_path_that_leaves_the_state_space_is_refused() -> None:
    space = Space(problem("ping_pong"), 1)
    with pytest.raises(ValueError, match="leaves the state space"):
        follow_path(space, space.initial_row(), [100])


@pytest.mark.slow
def test_the_reduction_leaves_out_orders_but_no_states_of_nodes() -> None:
    given = problem("primary_backup", servers=2)
    (full, more), (reduced, fewer) = (reachable(given, 1, 1, lasting=True, reduced=each) for each in (False, True))
    assert full == reduced >= reachable(given, 1, 1, 0, 1)[0]
    assert fewer < more


@pytest.mark.parametrize(("system", "counters"), [("primary_backup", (1, 2, 1)), ("ping_pong", (2, 2, 1))])
def test_covered_states_hide_no_states_of_nodes(system: str, counters: tuple[int, ...]) -> None:
    given = problem(system, servers=1, clients=2)
    (full, more), (kept, fewer) = (reachable(given, *counters, lasting=True, reduced=each) for each in (False, True))
    assert full == kept
    assert fewer < more


def test_a_large_search_is_proved_with_any_number_of_duplicates() -> None:
    explored = explore_breadth_first(problem("exactly_once", clients=2), Bounds(2, 2, 1), widen_after_states=1)
    assert (explored.verdict, explored.searches[0][0]) == ("exhausted", Bounds(2, 2, 1, None))


@pytest.mark.parametrize(("bounds", "verdict"), [(Bounds(2, 0), "exhausted"), (Bounds(2, 1), "found")])
def test_a_violation_that_needs_more_duplicates_does_not_count(bounds: Bounds, verdict: str) -> None:
    given = problem("exactly_once", "no-table")
    plain, widened = (explore_breadth_first(given, bounds, widen_after_states=many) for many in (10**9, 1))
    assert widened.verdict == verdict
    assert widened.searches == plain.searches


@pytest.mark.slow
def test_configurations_agree_with_the_checker() -> None:
    random, model, verdicts = Random(1), cas_register(), []
    for _ in range(150):
        events: list[Any] = []
        waiting: list[Invocation] = []
        configurations, allowed, number = Configurations(), True, 0
        for time in range(12):
            if waiting and random.random() < 0.6:
                op = waiting.pop(random.randrange(len(waiting)))
                outcome: Any = random.choice(["ok"] * 5 + ["fail", "info"])
                outputs: Any = {"read": [None, 1, 2], "write": [None], "cas": [True, False]}[op.f]
                output = random.choice(outputs) if outcome == "ok" else None
                events.append(
                    Completion(operation=op.operation, process=op.process, outcome=outcome, output=output, time=time)
                )
                allowed &= configurations.record(model, Completed(op.operation, outcome, output))
            else:
                f, given = random.choice([("read", None), ("write", 1), ("write", 2), ("cas", (1, 2))])
                waiting.append(
                    Invocation(operation=number, process=number, f=f, key=random.choice("xxy"), input=given, time=time)
                )
                events.append(waiting[-1])
                configurations.record(model, waiting[-1])
                number += 1
        assert allowed == (check(History.from_events(events), model).validity is not Validity.INVALID), events
        verdicts.append(allowed)
    assert 30 < sum(verdicts) < 120


def test_fingerprints_keep_every_difference_that_a_node_can_see() -> None:
    shared: list[int] = []
    different: list[object] = [
        1,
        True,
        1.0,
        "1",
        {1: 0, 2: 0},
        {2: 0, 1: 0},
        [shared, shared],
        [[], []],
        (1,),
        [1],
        {1},
    ]
    assert len(set(map(fingerprint, different))) == len(different)
    assert fingerprint({0, 8}) == fingerprint({8, 0})


@pytest.mark.parametrize(
    ("name", "bounds", "failure"),
    [
        ("unordered", Bounds(), "linearizable"),
        ("ordered", Bounds(3), None),
        ("unlucky", Bounds(), "crash"),
        ("late", Bounds(), None),
        ("late", Bounds(waits=1), "linearizable"),
        ("nonces", Bounds(3), None),
    ],
)
def test_search_explores_link_faults_randomness_and_clocks(name: str, bounds: Bounds, failure: str | None) -> None:
    explored = explore_breadth_first(problem(f"explored_systems:{name}"), bounds)
    assert (explored.failed and explored.failed.failure) == failure
    assert run(as_test(explored.failed)).found_by if explored.failed else explored.verdict == "exhausted"


@pytest.mark.parametrize("system", ["explored_systems:ordered", "two_phase_commit", "primary_backup", "paxos", "raft"])
def test_walks_find_nothing_in_correct_systems(system: str) -> None:
    explored = explore(problem(system, clients=3), Strategy(breadth=False, walks=11))
    assert explored.failed is None
    assert explored.succeeded > 0


@pytest.mark.slow
@pytest.mark.parametrize(("system", "bug"), [("raft", "lazy-log"), ("primary_backup", "no-dedup")])
def test_a_walk_fails_as_a_run_and_passes_without_the_bug(system: str, bug: str) -> None:
    failed = explore(problem(system, bug, 3, 3), Strategy(breadth=False, walks=500)).failed
    assert failed is not None
    assert failed.punctual
    assert len(failed.steps) < 30
    assert failed.failure in run(as_test(failed)).found_by
    assert run(replace(as_test(failed), bug=None))


def test_a_staged_goal_does_not_use_up_the_bounds() -> None:
    raft = problem("raft", servers=2)
    assert explore_breadth_first(raft, Bounds(timers=0)).verdict == "vacuous"
    assert explore_breadth_first(raft, Bounds(timers=0), first=["leader"]).verdict == "exhausted"
    staged = explore_breadth_first(
        problem("explored_systems:ordered"), Bounds(), first=["explored_systems:contacted", "answered=2"]
    )
    assert (staged.staged, staged.searches[0][1].succeeded) == (8, 3)


def test_moves_round_trip_through_text() -> None:
    moves = (
        Move("s1", "receives", "A", "c0", 3, 1, 0, 7, (0, 2), True),
        Move("s1", "restarts", keeps=2),
        Move("a", "fires", "b/c"),
    )
    assert parse(map(str, moves)) == moves
    with pytest.raises(UsageError, match="step 2 of the trace"):
        Test(system="raft", seed=0, trace=["c0 invokes", "s1 receives"])


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        ("exactly_once --operations 2", 0, "2 operations completed"),
        ("raft --timers 0", 2, "INCONCLUSIVE  no operation completes"),
        ("raft --timers 9 --memory 100K", 2, "OUT OF MEMORY"),
        ("raft --timers 9 --for 1ns", 2, "OUT OF TIME"),
        ("raft --first king --for 1ns", 2, "'king' was not reached"),
        ("raft --fail-on fast", BAD_INPUT, "choose from linearizable, invariants, one-leader"),
        ("raft --only jump", BAD_INPUT, "choose from read, write, cas"),
        ("raft --duplicates some", BAD_INPUT, "or any"),
        ("explored_systems:ordered --kills 1", BAD_INPUT, "--kills 0"),
        ("etcd", BAD_INPUT, "splitbrain run"),
    ],
)
def test_the_command_distinguishes_its_outcomes(
    arguments: str, code: int, words: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main.run(["explore", *arguments.split()]) == code
    assert words in "".join(capsys.readouterr())


@pytest.mark.slow
def test_a_finding_is_a_run_like_any_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main.run(["explore", "exactly_once", "--bug", "two-writes", "--kills", "1", "--emit-test", "found.py"]) == 1
    assert "a trace of 6 steps" in capsys.readouterr().out
    assert Path("runs/latest/report.html").exists()
    assert main.run(["replay", "latest"]) == 1
    assert "Same as recorded" in capsys.readouterr().out
    with pytest.raises(AssertionError, match="duplicate append"):
        runpy.run_path("found.py")["test_duplicate_append"]()
    Path("fixed.py").write_text(Path("found.py").read_text().replace('bug="two-writes",', ""))
    runpy.run_path("fixed.py")["test_duplicate_append"]()


def test_a_compiled_pattern_has_a_fingerprint() -> None:
    patterns = [re.compile("a"), re.compile("b"), re.compile("a", re.IGNORECASE)]
    assert len(set(map(fingerprint, patterns))) == len(patterns)
    re.purge()
    assert fingerprint(re.compile("a")) == fingerprint(patterns[0])
