"""No guess decides a verdict: histories whose verdict is known get that verdict, or a question, in any notation."""

import json
from random import Random

import pytest

import splitbrain
from splitbrain.bench.cli.main import run
from splitbrain.histories import general_reader
from splitbrain.histories.formats.inference import identities, outcomes, write_responses


def operations(bug, count=40):
    """Operations on two servers. `bug` is None, "stale" (a lost write) or "split" (the servers never replicate)."""
    random = Random(1)
    # (name, server, what happens): one lost request, one lost response, and a read from the other server.
    steps = [(random.choice(("read", "write")), random.randrange(2), "") for _ in range(count)]
    steps += [("write", 0, ""), ("read", 1, ""), ("write", 0, "lost request"), ("read", 0, "")]
    steps += [("write", 0, "lost response"), ("read", 0, ""), ("read", 0, "lost response")]
    steps += [("write", 0, ""), ("write", 0, "marked"), ("read", 0, "")]
    state = {}
    for number, (name, server, event) in enumerate(steps):
        key = f"k{random.randrange(2) if number < count else 0}"
        place = key, bug == "split" and server
        is_lost = event.startswith("lost")
        if name == "write" and event != "lost request" and (bug, event) != ("stale", "marked"):
            state[place] = 1000 + number
        read = None if is_lost else state.get(place)
        record = {"client": number % 4, "op": name, "key": key, "value": read if name == "read" else 1000 + number}
        record |= {"start": 101 * number + 1, "end": 101 * number + 58}
        is_marked = event == "marked" or (number < count and number % 9 == 0)
        yield record, {"server": server, "stage": 1 + number // 25, "lost": is_lost, "marked": is_marked}


def status(name, good, lost):
    return lambda record, facts: {name: lost if facts["lost"] else good}


def result(good, lost):
    def fields(record, facts):
        if record["op"] == "read":
            return no_end(record, facts) | {"value": None, "result": record["value"]}
        return {"result": lost if facts["lost"] else good}

    return fields


def no_end(record, facts):
    return {"end": None} if facts["lost"] else {}


def server(name):
    return lambda record, facts: {name: ("east", "west")[facts["server"]]}


def stage(name):
    return lambda record, facts: {name: facts["stage"]}


def remark(name, value, when="marked"):
    return lambda record, facts: {name: value} if facts[when] else {}


OK = status("status", "ok", "timeout")
SERVERS = (
    "node server host replica endpoint target db database instance backend conn via peer addr region shard dc site "
    "cluster store"
)
STAGES = "phase stage round epoch term iteration run trial test scenario step view"
REMARKS = (
    *(
        (name, True)
        for name in ["retried", "slow", "crashed", "partitioned", "timed_out", "init", "final", "redirected"]
    ),
    *(("retries", 2), ("last_error", "timeout"), ("warning", "slow disk"), ("reason", "leader timeout, retried")),
    *(("fault", "crash"), ("note", "retried after timeout"), ("failure", "network partition"), ("level", "WARN")),
)
NOTES = (("note", "succeeded after timeout"), ("msg", "ok, 1 replica unavailable"), ("comment", "slow"))
ERRORS = (
    *("aborted", "AbortError: This operation was aborted", "socket hang up", "Connection aborted.", "ECONNRESET"),
    *("leadership lost while committing log", "context canceled", "ErrWrongLeader", "failed"),
    "Aborted: connection lost",
)
STATUSES = (
    *(
        ("status", "ok", word)
        for word in ["error", "unknown", "failed", "aborted", "stopped", "killed", "abandoned", "retry"]
    ),
    *(("status", 200, code) for code in (0, -1, 202, 408, 444, 499, 504, None)),
    *(("ok", True, False), ("ok", 1, 0), ("rc", 0, 1), ("rc", 0, 124), ("code", 0, 4), ("code", "OK", "Unavailable")),
    ("success", "Y", "N"),
    *(("error", None, text) for text in ERRORS),
)
RESULTS = (
    *((0, 1), (1, 0), (0, -1), (0, 110), (0, -110), (1, -1), (200, 504), ("OK", None), (True, False)),
    *((None, "timeout"), (True, None), ("OK", "E504"), (1, None)),
    *((0, 255), (201, 0), ("0", "1"), ("OK", "exited"), ("OK", "retry rejected"), (False, "timeout")),
    *((False, True), (None, 1), (None, True), (-1, 0), (-1, 1)),
)
NOTATIONS = {
    **{f"server in {name}": (OK, server(name)) for name in SERVERS.split()},
    **{f"stage in {name}": (OK, stage(name)) for name in STAGES.split()},
    **{f"ok with {each}": (OK, remark(*each)) for each in REMARKS},
    **{f"no status, {each}": (no_end, remark(*each)) for each in NOTES},
    **{f"status {each}": (status(*each),) for each in STATUSES},
    **{f"write returns {each}": (result(*each),) for each in RESULTS},
    "two namespaces": (OK, server("namespace"), stage("run")),
    "two statuses": (OK, remark("http_status", 503)),
    "the health of a server": (no_end, lambda _, facts: {"health": "timeout" if facts["marked"] else "ok"}),
    "a redirect": (OK, remark("status", 302)),
    "a success that mentions a failure": (OK, remark("status", "ok (after timeout)")),
    "a response with an error": (result("OK", "timeout"), remark("last_error", "timeout")),
    "a timeout with a rejection": (OK, remark("error", "conflict", when="lost")),
}


def write(folder, notation, bug, count=40):
    lines = []
    for record, facts in operations(bug, count):
        for fields in notation:
            record.update(fields(record, facts))
        lines.append(json.dumps(record) + "\n")
    path = folder / "history.jsonl"
    path.write_text("".join(lines))
    return path


def verdicts(folder, notation, count=40):
    """The verdicts of the correct history, and of the two incorrect ones."""
    paths = (write(folder, notation, bug, count) for bug in (None, "stale", "split"))
    return [splitbrain.check(splitbrain.load(path)).grade for path in paths]


def assert_no_wrong_verdict(folder, notation):
    correct, *incorrect = verdicts(folder, notation)
    assert correct != "invalid"
    assert "valid" not in incorrect


@pytest.mark.slow
@pytest.mark.parametrize("name", NOTATIONS)
def test_no_notation_gets_a_wrong_verdict(name, tmp_path):
    assert_no_wrong_verdict(tmp_path, NOTATIONS[name])


@pytest.mark.parametrize(
    "notation",
    [
        (OK,),
        (status("error", None, "timeout"),),
        (status("status", "ok", "error"), remark("error", "connection reset", when="lost")),
        (no_end, remark("timed_out", True, when="lost")),
        (result(0, -1),),
    ],
)
def test_explicit_notations_need_no_question(notation, tmp_path):
    assert verdicts(tmp_path, notation) == ["valid", "invalid", "invalid"]
    assert not splitbrain.load(write(tmp_path, notation, None)).reading.questions


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "rules", "rule", "notation"),
    [
        (identities, "RULES", lambda sample: sample.builder.assign("key", "dc", "key"), (OK, server("dc"))),
        (identities, "RULES", lambda sample: sample.builder.assign("unknown", "slow"), (OK, remark("slow", True))),
        (outcomes, "UNKNOWN_WORD_RULES", lambda ending: ["fail"], (status("status", "ok", "meh"),)),
        (write_responses, "TEXT_RULES", lambda response: ["info"], (result("roger", "timeout"),)),
    ],
    ids=["split keys", "overridden status", "definite failure", "removed acknowledgement"],
)
def test_a_new_rule_cannot_forget_its_alternative(module, rules, rule, notation, tmp_path, monkeypatch):
    monkeypatch.setattr(module, rules, (rule, *getattr(module, rules)))
    assert_no_wrong_verdict(tmp_path, notation)
    assert "unknown" in verdicts(tmp_path, notation)


@pytest.mark.slow
@pytest.mark.parametrize(
    "notation",
    [(OK, server("db")), (OK, remark("crashed", True)), (status("error", None, "aborted"),), (result(0, 1),)],
)
def test_the_sampled_reader_checks_the_alternatives(notation, tmp_path, monkeypatch):
    expected = verdicts(tmp_path, notation, 1200)
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", 0)
    monkeypatch.setattr(general_reader, "records_in", lambda *_, **__: pytest.fail("the file was not sampled"))
    assert verdicts(tmp_path, notation, 1200) == expected
    assert "unknown" in expected


def test_an_error_code_may_equal_a_written_value(tmp_path):
    code = next(record["value"] for record, _ in operations(None) if record["op"] == "write")
    assert verdicts(tmp_path, (result(0, code),), 200) == ["unknown", "invalid", "invalid"]


@pytest.mark.parametrize("min_sampled_bytes", [0, 10**9])
@pytest.mark.parametrize(("word", "warning_count"), [("ok", 1), ("timeout", 0)])
def test_a_success_without_an_end_gets_a_warning(word, warning_count, min_sampled_bytes, tmp_path, monkeypatch):
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", min_sampled_bytes)
    history = splitbrain.load(write(tmp_path, (status("status", "ok", word), no_end), None, 1200))
    assert sum("unknown outcomes (the first is on line 1203)" in each for each in history.warnings) == warning_count


def test_a_jepsen_process_is_not_a_transaction_id(tmp_path):
    steps = [(0, "write", "ok"), (1, "read", "ok"), (0, "write", "info"), (2, "read", "ok"), (2, "read", "ok")]
    events = (
        f'{{:process {process} :client "c{process % 2}" :type :{type_} :f :{f} :value {value}}}\n'
        for process, f, outcome in steps
        for type_, value in (("invoke", 5 if f == "write" else "nil"), (outcome, 5))
    )
    (tmp_path / "history.edn").write_text("".join(events))
    assert splitbrain.check(tmp_path / "history.edn").grade == "valid"


def test_the_valid_line_counts_unknown_outcomes(tmp_path, capsys):
    assert run(["check", str(write(tmp_path, (OK,), None))]) == 0
    assert "linearizable; 3 unknown outcomes (model register" in capsys.readouterr().out


def load_paired(folder, *steps, **options):
    records = ({"client": 0, "call": 10 * n + 1, "return": 10 * n + 5} | step for n, step in enumerate(steps))
    (folder / "history").write_text("".join(json.dumps(record) + "\n" for record in records))
    return splitbrain.load(folder / "history", **options)


@pytest.mark.parametrize(("note", "grade"), [("checked", "valid"), ("a", "unknown")])
def test_a_remark_is_not_a_response_unless_it_was_written(note, grade, tmp_path):
    steps = {"op": "read", "remarks": note}, {"op": "write", "in": "a"}, {"op": "read", "out": "a"}
    assert splitbrain.check(load_paired(tmp_path, *steps)).grade == grade


@pytest.mark.parametrize("f", ["add-and-get", "fetch-add", "exchange"])
def test_pairs_do_not_fit_a_model_of_numbers(f, tmp_path):
    history = load_paired(tmp_path, {"op": f, "in": 3, "out": [3, 3]}, {"op": f, "in": 4, "out": [4, 7]})
    assert splitbrain.check(history).grade == "unknown"


def test_an_option_for_a_written_value_must_name_the_operation(tmp_path):
    steps = {"op": "read", "out": -1}, {"op": "add", "in": 5}, {"op": "add", "in": -1}, {"op": "read", "out": 4}
    with pytest.raises(splitbrain.UsageError, match="as in --answers read:-1=null"):
        load_paired(tmp_path, *steps, answers="-1=null")
    assert splitbrain.check(load_paired(tmp_path, *steps, answers="read:-1=null")).grade == "valid"


@pytest.mark.parametrize("padding", [0, 60])
def test_round_starts_may_be_exact(padding, tmp_path):
    """A read of a later write, which would be concurrent if the starts were rounded to thousands."""
    steps = [{"op": "read", "call": 0, "return": 0}, {"op": "read", "out": 5, "call": 0, "return": 3}]
    steps += [
        {"client": 1, "op": "write", "in": 5, "call": 1000 * n, "return": 1000 * n + 7} for n in range(1, padding + 2)
    ]
    assert splitbrain.check(load_paired(tmp_path, *(step | {"status": "ok"} for step in steps))).grade == "unknown"


@pytest.mark.parametrize(("first", "last", "warns"), [(0, 1, False), (1, 2, False), (400, 407, True), (0, 7, True)])
def test_index_gaps_get_a_warning(first, last, warns, tmp_path):
    (tmp_path / "history.edn").write_text(
        f"{{:index {first}, :type :invoke, :process 3, :f :txn, :value [[:r 1 nil]]}}\n"
        f"{{:index {last}, :type :ok, :process 3, :f :txn, :value [[:r 1 [10]]], :error {{:index 900}}}}\n"
    )
    warnings = splitbrain.load(tmp_path / "history.edn").warnings
    assert any("events are missing" in warning for warning in warnings) == warns


def test_a_missing_field_error_lists_only_recorded_fields(tmp_path):
    (tmp_path / "history").write_text('{"client": 1, "a": 1, "steps": [{"op": "w", "key": "x", "value": 1}]}\n')
    with pytest.raises(splitbrain.HistoryError, match=r"available fields: client, a\)"):
        splitbrain.load(tmp_path / "history", fields="client=client")
