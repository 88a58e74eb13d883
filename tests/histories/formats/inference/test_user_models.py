"""A model of the user sees the operations as they were recorded, whatever they are called."""

import json
from itertools import permutations
from random import Random

import pytest
from msgspec.structs import replace

import splitbrain
from splitbrain import ANY, History, Model
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.histories.formats.vocabulary import OPERATIONS

NAMES = [*OPERATIONS, "SET", "sadd", "reserve", "begin", "commit", "size", "lock", "poll", "send"]
ANSWERS = [
    (True, False),
    (1, 0),
    ("ok", "full"),
    ("OK", "nil"),
    (["ok", 1], ["error", 0]),
    ({"granted": True, "holder": "c1"}, {"granted": True, "holder": "c2"}),
    ({"ok": 1}, {"error": "full"}),
]


def buffer(put, take, yes, no, *, by_output):
    """A buffer with two places, in either style of the manual."""

    def step(size, operation):
        is_done = size < 2 if operation.f == put else size > 0
        answer, after = (yes, size + (1 if operation.f == put else -1)) if is_done else (no, size)
        if by_output:
            return ((ANY, after),) if operation.output in (None, answer) else ()
        return ((answer, after),)

    return Model("buffer", {put, take}, 0, step, beside=lambda operation: operation.output if by_output else None)


def is_possible(calls):
    """Brute force over (is it a put, was it done, start, end)."""

    def is_legal(order):
        size = latest = 0
        for is_put, is_done, start, end in order:
            if end < latest or is_done != (size < 2 if is_put else size > 0):
                return False
            size, latest = size + is_done * (1 if is_put else -1), max(latest, start)
        return True

    return any(map(is_legal, permutations(calls)))


def records_in_layout(layout, rows):
    if layout == "events":
        calls = [{"process": c, "type": "invoke", "f": f, "value": given, "time": t} for c, f, given, _, t, _ in rows]
        ends = [{"process": c, "type": "ok", "f": f, "value": answer, "time": t} for c, f, _, answer, _, t in rows]
        return sorted(calls + ends, key=lambda each: each["time"])
    return [dict(zip(layout.split(), row, strict=True)) for row in rows]


@pytest.mark.slow
@pytest.mark.parametrize("layout", ["client op in out call return", "worker cmd value result start end", "events"])
def test_no_name_changes_the_verdict_of_brute_force(layout, share):
    draw, grades = Random(layout), set()
    for _ in range(round(600 * share)):
        calls = [(draw.random() < 0.7, draw.random() < 0.7, 10 * i, 10 * i + draw.choice((5, 17))) for i in range(4)]
        (put, take), (yes, no) = draw.sample(NAMES, 2), draw.choice(ANSWERS)
        rows = [
            (client, put if is_put else take, 7 + client if is_put else None, yes if is_done else no, start, end)
            for client, (is_put, is_done, start, end) in enumerate(calls)
        ]
        verdict = splitbrain.check(
            records_in_layout(layout, rows), buffer(put, take, yes, no, by_output=draw.random() < 0.5)
        )
        assert verdict.grade == ("valid" if is_possible(calls) else "invalid"), rows
        grades.add(verdict.grade)
    assert grades == {"valid", "invalid"}


def timed(*records):
    return [{"client": 0, **each, "start": 10 * i + 1, "end": 10 * i + 5} for i, each in enumerate(records)]


def pushes(*answers, field="out"):
    return timed(*({"op": "push", "in": 7, field: each} for each in answers))


def register(state, operation):
    if operation.f == "cas":
        return ((True, operation.input[1]),) if state == operation.input[0] else ((False, state),)
    return ((state, state),) if operation.f == "read" else ((None, operation.input),)


BUFFER = buffer("push", "pop", True, False, by_output=False)
REGISTER = Model("mine", {"read", "write", "cas"}, None, register)


def test_a_history_that_was_loaded_before_is_read_again_unless_it_was_changed():
    history = History.from_records(pushes(True, True, True))
    assert splitbrain.check(history, BUFFER).grade == "invalid"
    assert splitbrain.check(history[:2], BUFFER)
    assert splitbrain.check(history.with_operations(replace(it, output=it.index < 2) for it in history), BUFFER)


def test_objects_are_read_like_dictionaries_and_sets_have_no_order():
    def step(state, operation):
        assert operation.input == {"key": "k", "to": [1, 2]} == dict(operation.input)
        return (({*operation.input["to"]}, state),)

    for answer, grade in (([2, 1], "valid"), ([2, 2], "invalid"), ([2, True], "invalid")):
        records = timed({"op": "get", "in": {"key": "k", "to": [1, 2]}, "out": answer})
        assert splitbrain.check(records, Model("mine", {"get"}, 0, step)).grade == grade


@pytest.mark.parametrize(("found", "grade"), [(2, "valid"), (1, "invalid")])
def test_a_value_that_repeats_the_input_is_not_a_response(found, grade, tmp_path):
    records = timed(
        {"op": "write", "value": 1}, {"op": "cas", "old": 1, "new": 2, "result": True}, {"op": "read", "value": found}
    )
    assert splitbrain.check(records, REGISTER).grade == grade
    calls = (("write", 1, 1), ("cas", "[1 2]", "[1 2]"), ("read", "nil", found))
    for line in ("{{:process 0, :type :{}, :f :{}, :value [9 {}]}}\n", "0\t:{}\t:{}\t{}\n"):
        (path := tmp_path / "history").write_text(
            "".join(line.format("invoke", f, a) + line.format("ok", f, b) for f, a, b in calls)
        )
        assert splitbrain.check(path, REGISTER).grade == grade


def test_a_value_that_nobody_wrote_stays_a_response():
    assert splitbrain.check(timed({"op": "read", "value": 5}), REGISTER).grade == "invalid"


@pytest.mark.parametrize(
    ("records", "subject"),
    [
        (pushes(True, True, False, field="success"), "`success`"),
        (pushes(True, "timeout"), "timeout"),
        (timed({"op": "push", "in": 7, "ttl": 30, "out": True}, {"op": "pop", "out": True}), "`ttl`"),
    ],
)
def test_uncertain_input_is_reported_as_ambiguous(records, subject):
    verdict = splitbrain.check(records, BUFFER)
    assert verdict.grade == "unknown"
    assert subject in verdict.reason


def test_the_command_loads_a_model_from_a_module(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    source = "import splitbrain\nTWO = splitbrain.Model('two', {'push'}, 0, lambda n, _: [(n < 2, n + 1)])"
    source += "\nBAD = splitbrain.Model('bad', {'push'}, 0, lambda n, _: 1 / n)"
    (tmp_path / "two_places.py").write_text(source)
    for last, code in ((False, 0), (True, 1)):
        (tmp_path / "h.json").write_text(json.dumps(pushes(True, True, last)))
        assert run(["check", "h.json", "--model", "two_places:TWO"]) == code
    assert run(["check", "h.json", "--model", "two_places:TOO"]) == BAD_INPUT
    assert "did you mean two_places:TWO?" in capsys.readouterr().err
    assert run(["check", "h.json", "--model", "two_places:BAD"]) == BAD_INPUT
    assert "two_places.py:3" in capsys.readouterr().err


@pytest.mark.parametrize("engine", ["search", "porcupine"])
def test_a_verdict_without_time_for_a_proof_names_the_invalid_response(engine, monkeypatch):
    monkeypatch.setattr(
        "splitbrain.checkers.linearizability.key_checks._explain_seconds", lambda *_: -1000
    )  # no time at all
    history = History.from_records(timed({"op": "write", "in": 1}, *({"op": "read", "out": n} for n in (1, 2, 1))))
    verdict = linearizable(REGISTER, engine).check(history, Budget())
    assert verdict.evidence[0].culprit == 2
    assert "> operation 2" in verdict.explain(history)


def test_a_model_that_allows_every_response_says_so():
    lenient = Model("mine", {"push"}, 0, lambda size, _: ((ANY, size + 1),))
    assert "no response could have shown a violation" in splitbrain.check(pushes(True), lenient).reason
    assert "could have shown" not in splitbrain.check(pushes(True), BUFFER).reason


@pytest.mark.parametrize("clients", [(0, 1), ("ann", "bob")])
@pytest.mark.parametrize("lost", [{"end": None}, {"out": "timeout"}])
@pytest.mark.parametrize(("take", "give"), [("lock", "unlock"), ("borrow", "restore"), ("read", "write")])
def test_a_client_keeps_its_process_after_a_timeout(take, give, lost, clients):
    def step(holder, operation):
        if operation.f == take:
            return ((True, operation.process),) if holder is None else ((False, holder),)
        return ((True, None),) if holder == operation.process else ((False, holder),)

    model = Model("mine", {take, give}, None, step, beside=lambda operation: operation.process)
    for client, grade in zip(clients, ("valid", "invalid"), strict=True):
        first, second = timed({"op": take, "client": clients[0]}, {"op": give, "out": True, "client": client})
        history = History.from_records([first | lost, second], "input=", "timeout=info" * ("out" in lost))
        assert splitbrain.check(history, model).grade == grade


@pytest.mark.parametrize("level", [None, "sequential"])
def test_a_call_that_timed_out_may_take_effect_after_later_calls_of_its_client(level):
    write, *reads = timed({"op": "write", "in": 1}, {"op": "read", "out": None}, {"op": "read", "out": 1})
    assert splitbrain.check([write | {"end": None}, *reads], REGISTER, level=level)
