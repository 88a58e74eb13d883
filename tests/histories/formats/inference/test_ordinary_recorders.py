"""Files of obvious recorders, in each syntax and layout. At most one question leads to the right verdict.

Each history is sequential, so the right verdict follows from how it was built.
"""

import csv
import io
import json
import shlex

import pytest

import splitbrain

pytestmark = pytest.mark.slow


def paired(calls):
    """One record for each (request, response)."""
    return [
        {"client": n % 2, **request, **response, "start": 100 * n + 11, "end": 100 * n + 53}
        for n, (request, response) in enumerate(calls)
    ]


def events(calls):
    return [
        {"client": n % 2, "event": event, "op": request["op"], **fields, "time": 100 * n + delay}
        for n, (request, response) in enumerate(calls)
        for event, fields, delay in (("call", request, 11), ("return", response, 53))
    ]


def json_lines(records):
    return "".join(f"{json.dumps(record)}\n" for record in records)


def printed(records):
    return "".join(f"INFO {record}\n" for record in records)


def table(records):
    text = io.StringIO()
    writer = csv.DictWriter(text, [*{name: None for record in records for name in record}])
    writer.writeheader()
    writer.writerows({name: str(value) for name, value in record.items()} for record in records)
    return text.getvalue()


@pytest.fixture(
    params=[(paired, json_lines), (paired, table), (paired, printed), (events, json_lines), (events, table)],
    ids=lambda pair: "-".join(each.__name__ for each in pair),
)
def verdict(request, check_text):
    """Check the calls. If there is a question, follow the one choice whose command contains `answer`."""
    layout, syntax = request.param

    def check(calls, *options, answer=None):
        text = syntax(layout(calls))
        output = check_text(text, "--json", *options)
        assert output.exit_code <= 2, output.output
        result = json.loads(output.stdout)
        if not result["depends_on"] or answer is None:
            return result["grade"]
        chosen = [each for each in result["depends_on"] if answer in each["options"]]
        assert len(chosen) == 1, check_text(text, *options).output
        return check(calls, *options, *shlex.split(chosen[0]["options"]))

    return check


def store(put, get, *, stale=False):
    """Write and read 11 to 16 on two keys. A `stale` store returns the previous value in the last read."""
    calls = []
    for value in range(11, 17):
        key = "ab"[value % 2]
        calls += [put(key, value), get(key, 14 if stale and value == 16 else value)]
    return calls


def put(key, value, **response):
    return {"op": "put", "key": key, "arg": value}, response


def get(key, value, **response):
    return {"op": "get", "key": key}, {"result": value, **response}


BOTH_STORES = pytest.mark.parametrize(("stale", "expected"), [(False, "valid"), (True, "invalid")])


@BOTH_STORES
@pytest.mark.parametrize("no_error", [None, "None"])
@pytest.mark.parametrize("timeout", [put("b", 99, error=""), get("b", None, error="")], ids=["put", "get"])
def test_an_empty_error_may_be_a_timeout(verdict, timeout, no_error, stale, expected):
    calls = store(lambda *a: put(*a, error=no_error), lambda *a: get(*a, error=no_error), stale=stale)
    assert verdict([*calls, timeout, get("b", 15, error=no_error)], answer="=info") == expected


@BOTH_STORES
def test_an_empty_error_on_every_operation_is_a_success(verdict, stale, expected):
    assert verdict(store(lambda *a: put(*a, error=""), lambda *a: get(*a, error=""), stale=stale)) == expected


def queue(returned, suffix="", **fields):
    puts = [({"op": f"put{suffix}", "arg": f"job-{n}", **fields}, {}) for n in "123"]
    return puts + [({"op": f"get{suffix}", **fields}, {"result": f"job-{n}"}) for n in returned]


@pytest.mark.parametrize("notation", [{}, {"suffix": "_nowait"}, {"queue": "jobs"}], ids=str)
def test_put_and_get_may_use_a_queue(verdict, notation):
    assert verdict(queue("123", **notation), answer="enqueue") == "valid"
    assert verdict(queue("12", **notation), answer="enqueue") == "valid"
    assert verdict(queue("321", **notation), answer="push") == "valid"
    for broken in ("321", "13", "112"):
        assert verdict(queue(broken, **notation), answer="enqueue") == "invalid"


@pytest.mark.parametrize(("model", "order"), [("queue", "123"), ("stack", "321"), ("unordered-queue", "213")])
def test_a_named_queue_has_put_and_get(verdict, model, order):
    assert verdict(queue(order), "--model", model) == "valid"
    assert verdict(queue("33"), "--model", model) == "invalid"


@pytest.mark.parametrize("ending", [[], [({"op": "get"}, {"error": "Empty"})]], ids=["drained", "raises"])
def test_put_and_get_may_use_the_other_queues_of_python(verdict, ending):
    first, second, *rest = queue("123")
    assert verdict([second, first, *rest, *ending], answer="priority-queue") == "valid"
    assert verdict([*queue("321"), *ending], answer="push") == "valid"
    assert verdict([*queue("231"), *ending]) == "invalid"


def test_every_part_of_an_object_is_checked(verdict):
    calls = store(
        lambda key, n: ({"op": "put", "key": key, "value": {"value": n, "stock": 1}}, {}),
        lambda key, n: get(key, {"value": n, "stock": 0 if n == 16 else 1}),
    )
    assert verdict(calls) == "invalid"


@pytest.mark.parametrize("model", ["kv", "register"])
def test_a_named_register_is_not_a_queue(verdict, model):
    assert verdict(queue("123"), "--model", model) == "invalid"


OBJECTS = {
    "plain": lambda n: {"id": n, "items": [n * 10]},
    "single": lambda n: {"n": n},
    "value": lambda n: {"value": n, "ttl": 5},
    "key": lambda n: {"key": f"k{n}", "value": n},
    "status": lambda n: {"status": "failed", "error": f"e{n}"},
    "nested": lambda n: {"user": {"name": f"u{n}", "age": n}},
    "record": lambda n: {"type": "order", "time": n, "op": "add"},
    "struct": lambda n: {"Name": f"u{n}"},
    "varying": lambda n: {f"f{n}": True},
    "list": lambda n: [{"n": n}],
}
ARGUMENTS = {
    "list": lambda key, *value: {"args": [key, *value]},
    "own-key": lambda key, *value: {"key": key, "args": [*value]},
    "map": lambda *arguments: {"args": dict(zip(("key", "value"), arguments, strict=False))},
    "field": lambda *arguments: dict(zip(("key", "value"), arguments, strict=False)),
}


@pytest.mark.parametrize("verdict", [(paired, json_lines), (events, table)], indirect=True, ids=["paired", "events"])
@pytest.mark.parametrize("arguments", ARGUMENTS.values(), ids=ARGUMENTS)
@pytest.mark.parametrize("shape", OBJECTS.values(), ids=OBJECTS)
def test_objects_are_values(verdict, shape, arguments):
    def write(key, value):
        return {"op": "put", **arguments(key, shape(value))}, {"result": None}

    def read(key, value):
        return {"op": "get", **arguments(key)}, {"result": shape(value)}

    assert [verdict(store(write, read, stale=stale)) for stale in (False, True)] == ["valid", "invalid"]


@BOTH_STORES
@pytest.mark.parametrize("names", ["PutValue GetValue", "Value Loaded", "Arg Saw", "WVal RVal", "Stored Result"])
def test_unused_fields_may_be_zero(verdict, names, stale, expected):
    written, returned = names.split()

    def write(key, value):
        return {"op": "put", "key": key, written: value}, {returned: 0}

    def read(key, value):
        return {"op": "get", "key": key, written: 0}, {returned: value}

    calls = [read("a", 0), *store(write, read, stale=stale)]
    assert verdict(calls, "--initial", "0", answer=f"output={returned}") == expected
    assert verdict(store(write, lambda key, _: read(key, 0)), "--initial", "0", answer=f"={written}") == "invalid"


@BOTH_STORES
@pytest.mark.parametrize("tag", ["some:{}", "Some({})", "{}"])
@pytest.mark.parametrize("verdict", [(events, json_lines), (events, table)], indirect=True)
def test_one_list_may_hold_the_key_and_both_values(verdict, tag, stale, expected):
    def write(key, value):
        return {"op": "write", "payload": ["", key, f"str:v{value}"]}, {"payload": ["unit", "", ""]}

    def read(key, value):
        return {"op": "read", "payload": ["", key, ""]}, {"payload": [tag.format(f"str:v{value}"), "", ""]}

    assert verdict(store(write, read, stale=stale), answer="output=payload.0") == expected


@pytest.mark.parametrize("encoded", [lambda n: n * 1000, lambda n: f"{n * 7919:x}z", lambda _: 77], ids="nsc")
def test_the_mapping_is_suspected_if_no_read_returns_a_written_value(verdict, encoded):
    calls = store(put, lambda key, value: get(key, encoded(value)))
    assert verdict(calls) == "unknown"
    assert verdict(calls, answer="=value") == "invalid"


def test_one_unwritten_value_is_a_violation(verdict):
    assert verdict([*store(put, get), get("a", 77)]) == "invalid"


@pytest.mark.parametrize("initial", [None, 0, 77, "start", {"a": 77, "b": 78}], ids=str)
def test_a_store_that_loses_every_write_is_invalid(verdict, initial):
    calls = store(put, lambda key, _: get(key, initial[key] if isinstance(initial, dict) else initial))
    assert verdict(calls, *([] if initial is None else ["--initial", json.dumps(initial)])) == "invalid"


@BOTH_STORES
@pytest.mark.parametrize("nested", [False, True])
def test_one_answer_ignores_all_options_of_a_write(verdict, nested, stale, expected):
    def write(key, value):
        options = {"acks": 2, "flush": value % 3 == 0, "codec": "raw", "size": value * 3, "log_index": value + 50}
        return {"op": "put", "key": key, "arg": value, **({"opts": options} if nested else options)}, {}

    assert verdict(store(write, get, stale=stale)) == "unknown"
    assert verdict(store(write, get, stale=stale), answer="--fields none=") == expected


@BOTH_STORES
@pytest.mark.parametrize("syntax", [json_lines, table, printed])
@pytest.mark.parametrize("client", ["client", "process", "worker"])
def test_records_of_the_nemesis_are_faults(tmp_path, client, syntax, stale, expected):
    records = [
        {"client": "nemesis", "op": "kill", "arg": "n1", "start": 5, "end": 7},
        *paired(store(put, get, stale=stale)),
        {"client": "nemesis", "op": "partition", "targets": ["n2"], "start": 400, "end": 900},
        {"client": "nemesis", "op": "restart", "start": 300},
        {"client": "nemesis", "op": "pause"},
    ]
    path = tmp_path / "history"
    path.write_text(syntax(records).replace("client", client))
    history = splitbrain.load(path)
    assert [(event.what, event.fault, event.time) for event in history.nemesis] == [
        ("start", "kill", 5),
        ("stop", "kill", 300),
        ("start", "partition", 400),
        ("stop", "partition", 900),
    ]
    assert len(history.warnings) == 1  # The pause has no time.
    assert splitbrain.check(path).grade == expected


@BOTH_STORES
def test_the_paired_format_has_faults_and_empty_errors_too(check_text, stale, expected):
    calls = [*store(put, get, stale=stale), put("b", 99, error=""), get("b", 15)]
    for faults in ([], [{"client": "nemesis", "op": "kill", "start": 5, "end": 7}]):
        text = json_lines([*paired(calls), *faults])
        for name, fixed in {"arg": "in", "result": "out", "start": "call", "end": "return"}.items():
            text = text.replace(f'"{name}"', f'"{fixed}"')
        assert check_text(text).exit_code == (1 if stale else 2)
        assert check_text(text, "--answers", "<blank>=info").stdout.startswith(expected.upper())


@BOTH_STORES
def test_an_exported_table_keeps_its_operations(tmp_path, stale, expected):
    pytest.importorskip("pandas")
    calls = [*store(put, get, stale=stale), put("a", 98, error="timeout"), put("a", 99, error="rejected")]
    history = splitbrain.History.from_records(paired(calls))
    frame = history.to_pandas()
    path = tmp_path / "table"
    for text in (frame.to_csv(), frame.to_csv(index=False, sep=";"), frame.to_json(orient="records")):
        path.write_text(text)
        columns = ["f", "key", "input", "output", "outcome"]
        assert splitbrain.load(path).to_pandas()[columns].equals(frame[columns])
        assert splitbrain.check(path).grade == expected


@pytest.mark.parametrize(
    ("layout", "fields", "expected"),
    [(paired, "call=invoked,return=completed", "valid"), (events, "call=call,return=return", "invalid")],
)
def test_an_exported_table_does_not_guess_the_order_of_ties(check_text, layout, fields, expected):
    pandas = pytest.importorskip("pandas")
    calls = [put("a", 11), put("a", 12), get("a", 13), put("a", 13), get("a", 13), get("a", 13)]
    tied = [record | {name: 5 for name in ("start", "end", "time") if name in record} for record in layout(calls)]
    history = splitbrain.History.from_records(tied)
    frame = history.to_pandas()
    assert splitbrain.check(history).grade == expected
    assert splitbrain.check(frame[frame.key == "a"]).grade == expected

    for text in (frame.to_csv(), frame.to_json(orient="records")):
        assert check_text(text).exit_code == 2
        assert f"--fields {fields}" in check_text(text).stdout
        assert check_text(text, "--fields", fields).stdout.startswith(expected.upper())
    saved = pandas.read_csv(io.StringIO(frame.to_csv()))
    assert splitbrain.check(splitbrain.History.from_pandas(saved)).grade == "unknown"
    assert splitbrain.check(saved, fields=fields).grade == expected


@pytest.mark.parametrize(
    "part", [{"status": "pending"}, {"status": "rejected"}, {"error": "timeout"}, {"ok": False}], ids=str
)
@pytest.mark.parametrize("name", ["id", "value"])
def test_a_status_in_a_written_object_does_not_excuse_lost_writes(verdict, name, part):
    def write(key, n):
        return put(key, {name: n, **part})

    assert verdict(store(write, lambda key, _: get(key, None))) == "invalid"
    assert verdict(store(write, lambda key, _: get(key, "not found"))) != "valid"


@BOTH_STORES
@pytest.mark.parametrize("name", ["data", "value", "key", "status"])
def test_objects_that_are_read_back_are_compared_whole(verdict, name, stale, expected):
    calls = store(lambda k, n: put(k, {name: "a", "id": n}), lambda k, n: get(k, {name: "a", "id": n}), stale=stale)
    assert verdict(calls) == expected


@pytest.mark.parametrize("name", ["data", "blob"])
def test_a_part_that_differs_may_belong_to_the_message_or_the_object(verdict, name):
    calls = store(lambda k, n: put(k, {name: n, "id": n + 20}), lambda k, n: get(k, {name: n, "id": n + 40}))
    assert verdict(calls, answer=f"input=arg.{name},") == "valid"
    assert verdict(calls, answer="input=arg,") == "invalid"


def test_a_key_may_name_a_queue(verdict):
    puts = [put("jobs", n) for n in range(11, 16)]
    gets = [get("jobs", n) for n in range(11, 16)]
    assert verdict([*puts, *gets], answer="--model queue") == "valid"
    assert verdict([*puts, *gets], answer="--model kv") == "invalid"
    assert verdict([*puts, *gets[1:]]) == "invalid"


def test_one_stale_read_is_a_violation_even_if_a_queue_explains_it(check_text):
    output = check_text(json_lines(paired([*store(put, get), put("a", 17), put("a", 18), get("a", 17)])))
    assert output.exit_code == 1


def test_one_answer_covers_extra_fields_and_unwritten_values(verdict):
    calls = store(lambda k, n: ({"op": "put", "key": k, "arg": n, "acks": 2}, {}), lambda k, n: get(k, n * 1000))
    assert verdict(calls, answer="none=acks") == "invalid"


@pytest.mark.parametrize("first_reads", [0, 1])
def test_violations_in_pairs_of_key_and_value_are_found_by_key(check_text, first_reads):
    def call(op, key, n):
        return {"op": op, "value": [key, n and f"v{n}"]}, {}

    def blamed_line(calls):
        return json.loads(check_text(json_lines(paired(calls)), "--json").stdout)["evidence"][0]["line"]

    writes = [call("put", "a", 1), call("put", "a", 2), call("put", "b", 3)]
    stale = [call("get", "b", None)] * first_reads + [*writes, call("get", "a", 2), call("get", "a", 1)]
    assert blamed_line(stale) == len(stale)
    assert blamed_line([*writes, call("get", "a", None), call("get", "a", None)]) == 4


@BOTH_STORES
def test_arguments_and_results_may_have_type_tags(verdict, stale, expected):
    calls = store(
        lambda key, n: ({"op": "put", "args": [key, "int", n]}, {}),
        lambda key, n: ({"op": "get", "args": [key]}, {"result": ["int", n]}),
        stale=stale,
    )
    assert verdict(calls, answer="key=args.0,input=args.2,output=result.1") == expected


@pytest.mark.parametrize("initial", [0, -1])
def test_an_unwritten_number_may_be_the_initial_value(verdict, initial):
    assert verdict([get("a", initial), *store(put, get)], answer=f"--initial {initial}") == "valid"
