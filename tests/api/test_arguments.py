"""What the functions of the package say to arguments of the wrong type or unit, and what they take as it is meant."""

import dataclasses
import gzip
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

import splitbrain
from splitbrain import Budget, ContractError, History, HistoryError, Model, Operation, UsageError, Validity
from splitbrain.bench.definition import catalogue
from splitbrain.reports.model.record import SAME_SEED

OWN = dataclasses.replace(catalogue.system("exactly_once"))

sb: Any = splitbrain
"""The package without its types, as in a notebook."""


def completed_operation(
    index: int, process: int, f: str, value: object, call: object, end: object, **more: object
) -> Operation:
    """An operation as somebody builds one who has only the times of its ends."""
    said = {"input": value} if f in ("write", "put") else {"output": value}
    fields: Any = {"outcome": "ok", "invoked": call, "completed": end, **said, **more}
    return Operation(index=index, process=process, f=f, key="x", call=call, return_=end, **fields)  # type: ignore[arg-type]


ONE = completed_operation(0, 0, "write", 1, 0, 10)
STALE = History((ONE, completed_operation(1, 0, "read", None, 20, 30)))


@pytest.mark.parametrize(
    ("operations", "expected"),
    [
        ((completed_operation(1, 1, "read", None, 20, 30), ONE), "invalid"),  # in any order
        (
            (
                completed_operation(0, 0, "write", 1, 10**15, 10**15 + 1),
                completed_operation(1, 1, "read", None, 10**15 + 2, 10**15 + 3),
            ),
            "invalid",
        ),
        ((ONE, completed_operation(1, 1, "read", None, 10, 20)), "valid"),  # at the same time as far as anybody knows
        (
            (ONE, completed_operation(1, 0, "read", None, 10, 20)),
            "invalid",
        ),  # one client does one thing after the other
        (
            (
                completed_operation(0, 0, "write", 1, 0, 10, outcome="info"),
                completed_operation(1, 1, "read", None, 20, 30),
            ),
            "valid",
        ),
        (
            (
                completed_operation(0, 0, "write", 1, 0, 10, outcome="info"),
                completed_operation(1, 1, "read", None, 20, 30),
                completed_operation(2, 1, "read", 1, 40, 50),
            ),
            "valid",  # it took effect after it was given up
        ),
        (
            (completed_operation(0, 0, "write", 1, 0.0, 10.0), completed_operation(1, 0, "read", None, 20.0, 30.0)),
            "invalid",
        ),  # as pandas has them
    ],
)
def test_call_and_return_positions_may_be_any_numbers(operations: tuple[Operation, ...], expected: str) -> None:
    assert splitbrain.check(History(operations), "register").validity == expected


def test_histories_of_several_files_merge_by_time() -> None:
    """Each client has recorded what it did itself."""
    writer, reader = History((ONE,)), History((completed_operation(0, 1, "read", None, 20, 30),))
    both = History((*reader, *writer))
    assert [(each.index, each.f) for each in both] == [(0, "write"), (1, "read")]
    assert splitbrain.check(both, "register").validity is Validity.INVALID
    whole = splitbrain.run(splitbrain.Test(system="primary_backup", seed=1, operations=30)).history
    parts = (whole.filter(key=key) for key in whole.by_key())
    assert History(each for part in parts for each in part).operations == whole.operations


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        (
            [completed_operation(0, 0, "write", 1, 0, 1, completed=None)] * 2,
            "the same index and the same call: number the operations",
        ),
        ([completed_operation(0, 0, "write", 1, 5, 1)], "operation 0 returns at 1, before its call at 5"),
        (
            [completed_operation(0, 0, "write", 1, 0, None)],
            "operation 0 is ok but has no return_: set it, or use the outcome info",
        ),
        ([completed_operation(0, 0, "write", 1, 0.5, 1)], "operation 0: call is 0.5: use an integer"),
        (
            [completed_operation(0, 0, "write", 1, 0, 1, outcome="OK")],
            "operation 0: outcome is 'OK': use ok, fail or info",
        ),
        ([{"f": "read"}], r"dict is not an operation: use History.from_records\(records\)"),
        ([*STALE.events()], r"Invocation is an event, not an operation: use History.from_events\(events\)"),
    ],
)
def test_impossible_operations_are_rejected(wrong: list[Operation], message: str) -> None:
    with pytest.raises(HistoryError, match=message):
        History(tuple(wrong))


def _register(state: object, operation: Operation) -> tuple[tuple[object, object], ...]:
    return ((None, operation.input),) if operation.f == "write" else ((state, state),)


PATH, FRAME = r"splitbrain.load\(path\) to read a history file", r"from_pandas\(frame\) to convert a data frame"
WRONG: dict[str, tuple[Callable[[], object], str]] = {
    "a path as operations": (lambda: sb.History("h.jsonl"), PATH),
    "one operation": (lambda: sb.History(ONE), r"put operations in a list, as in History\(\[operation\]\)"),
    "a frame as operations": (lambda: sb.History(STALE.to_pandas()), FRAME),
    "a number of operations": (lambda: sb.History(3), r"History\(\) takes operations, not an int"),
    "text as a budget": (lambda: sb.Budget("five"), "the budget is 'five': expected a duration with a unit"),
    "nanoseconds as a budget": (lambda: sb.Budget(5 * 10**9), "seconds is 5000000000: pass a number of seconds"),
    "less than no time": (lambda: sb.check(STALE, budget=-1), "seconds is -1: pass a number of seconds"),
    "a size as a budget": (lambda: sb.Budget(bytes="2G"), r"Budget\(bytes=2 \* 1024\*\*3\)"),
    "an infinite budget": (lambda: sb.Budget(configurations=float("inf")), "configurations is inf: pass an integer"),
    "NaN as a budget": (lambda: sb.Budget(bytes=float("nan")), "bytes is nan: pass an integer"),
    "no name of a model": (
        lambda: sb.Model({"read"}, "tally", 0, _register),
        "a model needs a name and a set of operation names",
    ),
    "no step": (lambda: sb.Model("tally", {"read"}, 0, None), "a function of a state and an operation, not None"),
    "a state that changes": (lambda: sb.Model("tally", {"read"}, {}, _register), "not a dict: use a tuple"),
    "a model to be called": (lambda: sb.linearizable(sb.register), r"not a function: call it, as in register\(\)"),
    "no path": (lambda: sb.load(None), r"load\(\) takes the path of a file, not None"),
    "what is loaded": (lambda: sb.load(STALE), "not a History: this history is already loaded"),
    "a path before a history": (
        lambda: sb.save("h.jsonl", STALE),
        r"save\(history, 'history.jsonl'\), not a str",
    ),
    "a file of another kind": (lambda: sb.save(STALE, "h.parquet"), r"h.parquet: save\(\) writes JSON Lines, and EDN"),
    "a number of events": (lambda: sb.History.from_events(3), r"from_events\(\) takes events, not an int"),
    "another's evidence": (lambda: sb.check(STALE).explain("h.jsonl"), PATH),
    "a journal without a path": (lambda: sb.FileJournal(3), r"takes the path of a new file, not an int"),
    "nobody to tell": (lambda: sb.run(sb.Test(system="raft", seed=1), tell=3), "takes a RunResult, not an int"),
    "a key alone": (lambda: sb.History().filter("x"), r"or fields, as in filter\(key='x'\), not a str"),
    "several values in a list": (lambda: STALE.filter(f=["read"]), r", pass a set, as in f=\{'read'\}"),
    "no outcome": (lambda: STALE.filter(outcome="OK"), "outcome must be ok, fail or info, not 'OK'"),
}


@pytest.mark.parametrize("call", WRONG)
def test_invalid_argument_error_suggests_a_fix(call: str) -> None:
    function, message = WRONG[call]
    with pytest.raises(UsageError, match=message) as raised:
        function()
    assert "\n" not in str(raised.value)


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (lambda state, operation: (None, state), r"returned \(None, None\) for write\(1\): return a tuple of .* pairs"),
        (lambda state, operation: None, "returned None for"),
        (lambda state, operation: ((None, [1]),), "states must be hashable"),
        (lambda state, operation: ((None, ([1],)),), "states must be hashable"),
        (
            lambda state, given, output: (True, state),
            r"takes \(state, given, output\): it must accept a state and an op",
        ),
    ],
)
def test_model_contract_violations_are_explained(step: Callable[..., Any], message: str) -> None:
    with pytest.raises(ContractError, match=message):
        splitbrain.check(STALE, Model("own", frozenset({"read", "write"}), None, step))


def test_model_exceptions_propagate() -> None:
    with pytest.raises(ZeroDivisionError):
        splitbrain.check(STALE, Model("own", frozenset({"read", "write"}), None, lambda state, operation: 1 / 0))  # type: ignore[arg-type, return-value]


@pytest.mark.slow
def test_plain_python_arguments_are_accepted(tmp_path: Path) -> None:
    assert Budget(timedelta(minutes=1)) == Budget(60) == Budget(seconds=60, configurations=2e7)  # type: ignore[arg-type]
    assert sb.check(STALE, sb.Model("own", ["read", "write"], None, _register)).validity is Validity.INVALID
    assert sb.linearizable("register").check(STALE, Budget()).validity is Validity.INVALID
    assert [each.f for each in STALE.filter(f={"read", "append"})] == ["read"]
    result = splitbrain.run(splitbrain.Test(system="ping_pong", seed=1, operations=5), tmp_path / "run")
    assert result.directory is not None
    assert splitbrain.load(result.directory) == result.history
    splitbrain.save(STALE, tmp_path / "h.jsonl.gz")
    assert gzip.decompress((tmp_path / "h.jsonl.gz").read_bytes()).startswith(b'{"format":"splitbrain"')
    splitbrain.save(STALE, tmp_path / "history.edn")
    assert (tmp_path / "history.edn").read_text().startswith("{:index 0")
    for name in ("h.jsonl.gz", "history.edn"):
        assert splitbrain.check(tmp_path / name).reason == splitbrain.check(STALE).reason
    foreign = tmp_path / "foreign.jsonl"
    foreign.write_text('{"who": 1, "f": "write", "did": 3, "call": 0, "return": 1}\n')
    assert splitbrain.load(foreign, fields={"client": "who", "input": "did"}).operations[0].input == 3


@pytest.mark.parametrize(("read", "write"), [("read", "write"), ("get", "put")])
def test_simultaneous_operations_stay_concurrent_after_filtering(read: str, write: str) -> None:
    """Two clients return and call again at 5: the write may have come before the read that returned then."""
    history = History(
        (
            completed_operation(0, 0, read, 7, 0, 5),
            completed_operation(1, 1, read, None, 0, 5),
            completed_operation(2, 0, read, 7, 5, 9),
            completed_operation(3, 1, write, 7, 5, 9),
        )
    )
    assert splitbrain.check(history, "register").validity is Validity.VALID
    assert splitbrain.check(history.filter(key="x"), "register").validity is Validity.VALID


KILL = splitbrain.Fault(unit=0, family="kill", at=10**8, lasts=10**9, on="one")
TESTS: dict[str, tuple[dict[str, object], str]] = {
    "a typing error": ({"system": "raftt"}, "no system named 'raftt': did you mean raft?"),
    "a module": (
        {"system": splitbrain},
        "system must be a name such as 'raft', 'module:attribute' or a splitbrain.System",
    ),
    "no faults, or all": ({"faults": None}, "faults must be 'swarm', 'none', a list of fault names"),
    "faults among names": ({"faults": [KILL, "pause"]}, "a list of splitbrain.Fault, not a str"),
    "two plans": ({"faults": [KILL], "schedule": [KILL]}, "both contain a fault schedule: pass only faults"),
    "names as faults": ({"schedule": ["kill"]}, "schedule must be a list of splitbrain.Fault, not a str"),
    "a plan as a schedule": ({"schedule": "plan.json"}, "to load a file, pass faults='plan.json'"),
    "a family that is none": (
        {"schedule": replace(KILL, family="kil")},
        "schedule: fault 0: unknown family 'kil'; use one",
    ),
    "nobody to hit": ({"schedule": replace(KILL, on="s9")}, "schedule: fault 0: no node 's9'; use one"),
    "seconds in a fault": ({"schedule": replace(KILL, at=1, lasts=2)}, "schedule: fault 0: "),
    "an option without a name": ({"options": "serializable"}, "options and binaries must be name-value pairs"),
    "an option that is none": ({"options": {"reads": "fast"}}, "raft has no option 'reads'"),
    "a word for a flag": ({"stop_on_violation": "no"}, "stop_on_violation must be True or False, not a str"),
}


@pytest.mark.parametrize("name", TESTS)
def test_invalid_test_field_error_suggests_a_fix(name: str) -> None:
    fields, message = TESTS[name]
    with pytest.raises(UsageError, match=message):
        splitbrain.run(sb.Test(**{"system": "raft", "seed": 1, **fields}))


@pytest.mark.slow
def test_objects_lists_and_mappings_are_accepted_instead_of_names(tmp_path: Path) -> None:
    from splitbrain.bench.workloads.kv import WORKLOAD
    from splitbrain.systems.raft import system

    said = sb.Test(system=system, workload=WORKLOAD, faults=["kill", "pause"], seed=1, time=timedelta(seconds=9))
    assert said == sb.Test(system="raft", workload="kv", faults="kill,pause", seed=1, time=9e9)
    assert sb.Test(system="etcd", seed=1, options={"reads": "serializable"}).options == (("reads", "serializable"),)
    own = sb.Test(system=OWN, seed=1)
    assert own.system == f"{__name__}:OWN"
    assert splitbrain.run(own).record.grade == "valid"
    with pytest.raises(
        UsageError, match="the system exactly_once cannot be imported: assign it to a module-level variable"
    ):
        sb.Test(system=dataclasses.replace(OWN), seed=1)
    plan = tmp_path / "plan.json"
    plan.write_text('[{"family": "kill", "at": 100000000, "lasts": 1000000000, "on": "one"}]')
    result = splitbrain.run(sb.Test(system="raft", seed=1, faults=plan))
    assert result.test.schedule == (KILL,)
    assert result.record.again == SAME_SEED
    command = splitbrain.run(sb.Test(system="raft", seed=1, schedule=[KILL])).record.command
    assert command.startswith(
        "from splitbrain import *; run(Test(system='raft', workload='register', seed=1, schedule=(F"
    )
    names: dict[str, Any] = {}
    exec(command.replace("run(", "result = run("), names)
    assert names["result"].test.schedule == (KILL,)


def test_a_plan_may_be_given_as_faults() -> None:
    planned = splitbrain.Test("raft", schedule=[KILL])
    assert splitbrain.Test("raft", faults=[KILL]) == splitbrain.Test("raft", faults=KILL) == planned
