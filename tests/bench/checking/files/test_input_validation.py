"""The gate before all checkers: what does not fit is refused with its line, and nothing judged is never valid."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from samples.handmade import build
from samples.valid_histories import ARGUMENTS, of_model, of_workload, sequential_history

import splitbrain
from splitbrain import Budget, History, Test, Verdict, Workload
from splitbrain.bench.checking.files.check_history import CheckOptions, check_history
from splitbrain.bench.definition.catalogue import WORKLOADS, workload
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.checkers.data_types.sets import set_full
from splitbrain.checkers.input_validation import validate_and_check
from splitbrain.checkers.models.catalogue import NAMES, named
from splitbrain.checkers.signatures import signatures_of
from splitbrain.checkers.transactions import EVERY, isolation
from splitbrain.errors import HistoryError, SplitbrainError
from splitbrain.histories.store import load, save

pytestmark = pytest.mark.usefixtures("in_tmp_path")

FINDINGS = sorted((Path(__file__).parents[3] / "findings").iterdir())
CASES = Path(__file__).parents[3] / "histories" / "cases"
SYNCED = [("add", 1, None), ("sync", None, None), ("read", None, (1,))]


def all_check_options():
    yield from ((name, CheckOptions(named(ARGUMENTS.get(name, name)))) for name in NAMES)
    yield from ((name, CheckOptions(workload=workload(name))) for name in WORKLOADS)
    yield from ((level, CheckOptions(isolation(level))) for level in EVERY)
    yield from ((level, CheckOptions(level=level)) for level in ("sequential", "causal", "session-guarantees"))


def assert_all_checkers_handle(history):
    """No workload, model or level raises an internal error, or passes the history without judging its answers."""
    for name, asked in all_check_options():
        try:
            checked = next(check_history(history, asked, Budget(seconds=2)))
        except SplitbrainError:
            continue
        if checked.grade == "valid":
            answered = sum(each.outcome == "ok" for each in checked.choice.history)
            assert checked.operations_checked == answered > 0, name


@pytest.mark.parametrize("name", NAMES)
def test_all_checkers_handle_the_history_of_each_model(name):
    assert_all_checkers_handle(of_model(name))


@pytest.mark.parametrize("name", WORKLOADS)
def test_all_checkers_handle_the_history_of_each_workload(name):
    assert_all_checkers_handle(of_workload(name))


@pytest.mark.parametrize("path", [*FINDINGS, *sorted(CASES.glob("*"))], ids=lambda path: path.name)
def test_all_checkers_handle_recorded_histories(path):
    assert_all_checkers_handle(load(path)[:60])


@pytest.mark.parametrize("outcome", ["fail", "info"])
@pytest.mark.parametrize("name", NAMES)
def test_a_history_without_responses_does_not_pass(name, outcome, cli):
    first = of_model(name)[0]
    history = build([(0, first.f, first.input, None, outcome, 0, 1)])
    save(history, "h.jsonl")
    assert cli("check", "h.jsonl", "--model", ARGUMENTS.get(name, name)).exit_code == 2
    verdict = splitbrain.check(history, ARGUMENTS.get(name, name))
    assert (verdict.validity, verdict.judged) == ("unknown", 0)


def test_every_bundled_checker_declares_its_operations():
    for name in WORKLOADS:
        for checkers in (workload(name).checkers, *workload(name).weaker.values()):
            assert all(signatures_of(checker, History()) for checker in checkers), name


@pytest.mark.parametrize(("file", "line"), [("h.jsonl", 4), ("h.jsonl.gz", 4), ("h.edn", 3)])
def test_the_line_of_an_unknown_operation_is_named(file, line, cli):
    save(sequential_history(SYNCED), file)
    result = cli("check", file, "--model", "set-full")
    assert result.exit_code == BAD_INPUT
    assert f"{file}:{line}: operation 1 is a sync: the checker set-full supports add, read." in result.stderr


def test_the_advice_to_leave_an_operation_out_leads_to_a_verdict(cli):
    save(sequential_history(SYNCED), "h.edn")
    result = cli("check", "h.edn", "--workload", "set")
    assert result.exit_code == BAD_INPUT
    assert result.stderr.endswith("--f sync=none\n")
    result = cli("check", "h.edn", "--workload", "set", "--f", "sync=none")
    assert result.exit_code == 0
    assert "--f excluded 1 of 3 operations" in result.stdout


def test_a_response_in_another_notation_is_reported_with_its_line(cli):
    save(sequential_history([("add", 1, None), ("read", None, 7)]), "h.jsonl")
    result = cli("check", "h.jsonl", "--model", "set-full")
    assert result.exit_code == BAD_INPUT
    assert "h.jsonl:5: operation 1: for the checker set-full, the output of read must be a list" in result.stderr


def test_an_error_of_a_model_has_its_line_too():
    records = [
        {"client": 0, "op": "add", "in": n, "call": 2 * at, "return": 2 * at + 1} for at, n in enumerate((1, "x"))
    ]
    Path("h.jsonl").write_text("".join(json.dumps(each) + "\n" for each in records))
    with pytest.raises(HistoryError, match="the input of add must be an integer") as raised:
        splitbrain.check("h.jsonl", "counter")
    assert raised.value.line == 2


def test_a_level_does_not_skip_unknown_operations(cli):
    read = (("r", 5, None),)
    save(sequential_history([("init", ((5, 0),), None), ("txn", read, read)]), "h.edn")
    assert cli("check", "h.edn", "--level", "strict-serializable").exit_code == BAD_INPUT


def test_transaction_counterexamples_keep_their_indexes_when_operations_are_omitted(cli):
    append, sync = (("append", 1, 1),), ("sync", None, None)
    save(
        sequential_history([sync, ("txn", append, append), sync, ("txn", (("r", 1, None),), (("r", 1, ()),))]), "h.edn"
    )
    result = cli("check", "h.edn", "--f", "sync=none", "--json")
    assert result.exit_code == 1
    (evidence,) = json.loads(result.stdout)["evidence"]
    assert (evidence["culprit"], {each["index"] for each in evidence["operations"]}) == (3, {1, 3})


@pytest.mark.parametrize(
    ("calls", "option"),
    [
        ([("txn", (), ())], "--level=serializable"),
        ([("txn", (), ())], "--workload=rw"),
        ([("txn", (), ())], "--model=multi-register"),
        ([("ping", None, None)], "--workload=ping"),
        ([("read", None, ()), ("add", 1, None)], "--workload=set"),
        ([("dequeue", None, None)], "--workload=queue"),
        ([("send", 1, 0), ("poll", (("x", 0),), (("x", ()),))], "--workload=maelstrom_kafka"),
        ([("send", 1, 0), ("poll", 0, ())], "--workload=kafka"),
    ],
)
def test_uninformative_responses_do_not_pass(calls, option, cli):
    save(sequential_history(calls), "h.jsonl")
    assert cli("check", "h.jsonl", option).exit_code in (2, BAD_INPUT)


@pytest.mark.parametrize(("joined", "code"), [(True, 0), (False, 1)])
def test_the_responses_of_the_shard_master_are_checked(joined, code, cli):
    save(sequential_history([("join", "g3", joined)]), "h.jsonl")
    assert cli("check", "h.jsonl", "--workload=sharded").exit_code == code


def test_json_has_the_number_of_operations_checked(cli):
    save(build([(0, "write", 1, None, "ok", 0, 1), (0, "write", 2, None, "fail", 2, 3)]), "h.jsonl")
    result = cli("check", "h.jsonl", "--json")
    assert result.exit_code == 2  # nothing was read
    found = json.loads(result.stdout)
    assert (found["operations"], found["judged"], found["checkers"][0]["judged"]) == (2, 1, 1)


def test_in_a_run_a_malformed_response_is_invalid_and_other_operations_are_named():
    def verdict(calls):
        (stages,) = validate_and_check([set_full()], sequential_history(calls), Budget(), from_workload=True)
        return next(stages)

    assert verdict([("add", 1, None), ("read", None, 7)]).validity == "invalid"
    passed = verdict(SYNCED)
    assert (passed.validity, passed.judged) == ("valid", 2)
    assert "no checker covers the operation sync" in passed.reason


class Own:
    """A user's checker, which declares nothing."""

    name = "own"

    def __init__(self, **more):
        self.more = more

    def check(self, history, budget):
        return Verdict("own", "valid", "fine", **self.more)


OWN = Workload("own", "pings", workload("ping").calls, (Own(),))
BLIND = replace(OWN, checkers=(Own(judged=0),))


@pytest.mark.parametrize(("name", "grade"), [("OWN", "valid"), ("BLIND", "unknown")])
def test_a_checker_of_a_user_needs_no_declaration(name, grade, monkeypatch):
    monkeypatch.setattr("samples.valid_histories.chosen", globals()[name], raising=False)
    test = Test(system="ping_pong", workload="samples.valid_histories:chosen", seed=1, faults="none", operations=10)
    result = splitbrain.run(test, "one")
    judged = len(result.history) if grade == "valid" else 0
    assert (result.record.grade, result.verdicts[0].judged) == (grade, judged)
    assert json.loads(Path("one/results.json").read_text())["verdicts"][0]["judged"] == judged


@pytest.mark.parametrize(
    ("model", "operations"),
    [
        ("set-full", [("add", 1, None), ("read", None, 7), ("read", None, (1,))]),
        ("cas-register", [("cas", (None, 1), True), ("cas", (1, 2), "maybe")]),
        ("fenced-mutex", [("acquire", None, 1), ("release", None, None), ("acquire", None, "2")]),
    ],
)
def test_a_malformed_response_among_well_formed_ones_is_a_violation(model, operations):
    verdict = splitbrain.check(sequential_history(operations), model)
    assert verdict.grade == "invalid"
    assert [finding["anomaly"] for finding in verdict.details["findings"]] == ["malformed answer"]
