"""No answer and no argument is dropped in silence: a file that one change makes impossible does not pass."""

import json
from itertools import combinations, permutations
from random import Random

import pytest

import splitbrain
from splitbrain import History
from splitbrain.bench.cli.main import run

FAMILIES = {
    "strings": ["SET k v", "GET k", "DEL k"],
    "appends": ["SET k v", "GET k", "APPEND k v", "DEL k"],
    "locks": ["SET k v NX", "SET k v", "GET k", "DEL k"],
    "sets": ["SADD k v", "SMEMBERS k"],
    "lists": ["RPUSH k v", "LPOP k"],
    "hashes": ["HSET k f v", "HGET k f", "HDEL k f"],
}
WORDS = {"k": ["k1", "k2"], "f": ["f1", "f2"], "v": ["aa", "bb", "ccc"], "NX": ["NX"]}


def redis_responses(commands):
    """The answers of Redis."""
    data = {}
    for name, key, *rest in commands:
        at = (key, rest.pop(0)) if name.startswith("H") else key
        old = data.get(at)
        if name in ("GET", "HGET", "SMEMBERS"):
            yield sorted(old or ()) if name == "SMEMBERS" else old
        elif name in ("DEL", "HDEL"):
            yield int(data.pop(at, None) is not None)
        elif name == "LPOP":
            yield old.pop(0) if old else None
        elif name == "SADD":
            data[at] = {*(old or ()), *rest}
            yield len(data[at]) - len(old or ())
        elif name in ("APPEND", "RPUSH"):
            data[at] = (old or "") + rest[0] if name == "APPEND" else [*(old or ()), *rest]
            yield len(data[at])
        elif ("NX" if old else "XX") in rest:
            yield None
        else:
            data[at] = rest[0]
            yield "OK" if name == "SET" else int(old is None)


def records_of(commands, answers, *, key_apart=False):
    return timed(
        *(
            {"cmd": name, **({"key": key, "args": rest} if key_apart else {"args": [key, *rest]}), "result": answer}
            for (name, key, *rest), answer in zip(commands, answers, strict=True)
        )
    )


def timed(*records):
    return [{"client": i % 3, **each, "start": 10 * i + 1, "end": 10 * i + 5} for i, each in enumerate(records)]


def changes_of(command, answer):
    """The call with one other answer or argument. A plain SET without its OK would only be an unknown outcome."""
    if type(answer) is int:
        yield from ((command, other) for other in (answer + 1, abs(answer - 1)))
    elif type(answer) is list:
        yield command, answer[1:] if answer else ["aa"]
    elif command[0] != "SET":
        yield from ((command, other) for other in (None, "aa", "bb"))
    elif "NX" in command:
        yield command, None if answer else "OK"
    else:
        yield from (([*command, flag], answer) for flag in ("NX", "XX"))
    for place, said in enumerate(command):
        for other in next((words for words in WORDS.values() if said in words), ()):
            yield [*command[:place], other, *command[place + 1 :]], answer


@pytest.mark.slow
@pytest.mark.parametrize("family", FAMILIES)
def test_a_correct_file_passes_and_an_impossible_one_does_not(family, share):
    draw, impossible = Random(family), 0
    for _ in range(round(40 * share)):
        forms = [each.split() for each in draw.sample(FAMILIES[family] * 3, 3 * len(FAMILIES[family]))]
        forms.insert(0, FAMILIES[family][0].split())  # so the file shows how a success is answered
        commands = [[name, *(draw.choice(WORDS[each]) for each in rest)] for name, *rest in forms]
        answers, key_apart = [*redis_responses(commands)], draw.random() < 0.5
        assert splitbrain.check(records := records_of(commands, answers, key_apart=key_apart)), records
        changes = [(at, *each) for at, command in enumerate(commands) for each in changes_of(command, answers[at])]
        for at, command, answer in draw.sample(changes, 10):
            asked, answered = [*commands], [*answers]
            asked[at], answered[at] = command, answer
            if [*redis_responses(asked)] != answered:
                impossible += 1
                assert not splitbrain.check(records_of(asked, answered, key_apart=key_apart)), (at, asked, answered)
    assert impossible


def has_order(calls):
    """Brute force over (command, answer, start, end). A call without an end may come last, where it does nothing."""

    def is_legal(order):
        if any((later[3] or 999) < earlier[2] for earlier, later in combinations(order, 2)):
            return False
        answers = redis_responses(each[0] for each in order)
        return all(end is None or said == right for (_, said, _, end), right in zip(order, answers, strict=True))

    return any(map(is_legal, permutations(calls)))


@pytest.mark.slow
@pytest.mark.parametrize("family", ["lists", "sets", "appends", "hashes"])
def test_counts_of_concurrent_calls_agree_with_brute_force(family, share):
    draw, grades = Random(family), set()
    for _ in range(round(200 * share)):
        forms = [*FAMILIES[family], *draw.choices(FAMILIES[family], k=4)][:6]
        commands = [
            form.replace("v", f"v{i % 2 if family == 'sets' else i}").split()
            for i, form in enumerate(draw.sample(forms, 6))
        ]
        calls = [
            (
                command,
                answer,
                start := 10 * (i + draw.randrange(1, 4)),
                draw.choice((None, *[start + 5] * 8, start + 25)),
            )
            for i, (command, answer) in enumerate(zip(commands, redis_responses(commands), strict=True))
        ]
        records = [
            {"client": i, "cmd": name, "args": args, "result": end and answer, "start": start, "end": end}
            for i, ((name, *args), answer, start, end) in enumerate(calls)
        ]
        counting = {f"{command[0]}:<all>": "count" for command, answer, *_ in calls if type(answer) is int}
        grades.add(grade := splitbrain.check(History.from_records(records, answers=counting)).grade)
        assert grade in (("valid", "vacuous") if has_order(calls) else ("invalid",)), calls
    assert grades >= {"valid", "invalid"}


def test_the_user_says_whether_responses_are_counts():
    records = records_of([["SADD", "k", "a"], ["SADD", "k", "a"], ["SMEMBERS", "k"]], [1, 1, ["a"]])
    options = ("", "SADD:<all>=ok", "SADD:<all>=count")
    grades = [splitbrain.check(History.from_records(records, answers=each)).grade for each in options]
    assert grades == ["unknown", "valid", "invalid"]


def test_the_chosen_engine_checks_counts(tmp_path, capsys):
    records = records_of([["SADD", "k", "a"], ["SADD", "k", "a"], ["SMEMBERS", "k"]], [1, 0, ["a"]])
    (file := tmp_path / "history.json").write_text(json.dumps(records))
    assert run(["check", str(file), "--answers", "SADD:<all>=count", "--engine", "porcupine", "-v"]) == 0
    assert "engine porcupine" in capsys.readouterr().out


def test_an_expiry_may_explain_a_lock_that_is_granted_twice():
    records = records_of([["SET", "lock", owner, "NX", "PX", 30000] for owner in "ab"], ["OK", "OK"])
    assert "It depends on what `PX` in `args` is" in splitbrain.check(records).reason
    assert splitbrain.check(History.from_records(records, "none=args.3+args.4")).grade == "invalid"


PUT, GET = {"op": "put", "key": "k", "value": "a"}, {"op": "get", "key": "k", "result": "a"}
CAS = {"op": "cas", "key": "k", "expected": "a", "value": "a"}
REMOVE = {"op": "remove", "key": "k", "result": "a"}
LOST = {"op": "get", "key": "k", "error": "timed out"}


@pytest.mark.parametrize(
    ("records", "grade"),
    [
        ([PUT, PUT], "vacuous"),
        ([PUT, GET, REMOVE, REMOVE | {"result": None}], "valid"),
        ([PUT, GET, REMOVE, REMOVE], "unknown"),
        ([PUT, GET, REMOVE | {"result": "DELETED"}], "valid"),
        ([PUT, GET, *[REMOVE | {"result": "DELETED"}] * 2], "unknown"),
        ([PUT, CAS | {"succeeded": True}, CAS | {"expected": "b", "value": "c"}, GET, LOST], "valid"),
        ([PUT, CAS | {"succeeded": True}, CAS, GET, LOST], "unknown"),
        ([PUT, CAS | {"succeeded": True}, CAS | {"succeeded": False}, GET, LOST], "unknown"),
        ([PUT | {"request_id": "r1"}, PUT | {"value": "b", "request_id": "r2"}, GET], "invalid"),
        ([PUT, LOST | {"error": "not leader"}, GET], "valid"),
    ],
)
def test_responses_determine_the_verdict(records, grade):
    assert splitbrain.check(timed(*records)).grade == grade


def test_an_ignored_response_needs_a_declaration(tmp_path, capsys):
    (path := tmp_path / "h.json").write_text(json.dumps(timed(PUT | {"result": 4711}, GET)))
    assert run(["check", str(path)]) == 2
    assert "put:<all>=ok" in capsys.readouterr().out
    assert run(["check", str(path), "--answers", "put:<all>=ok"]) == 0


@pytest.mark.parametrize(("found", "grade"), [(1, "valid"), (2, "invalid")])
def test_keys_in_the_maps_of_jepsen(found, grade, tmp_path):
    calls = (("write", "x", 1, 1), ("write", "y", 2, 2), ("read", "x", "nil", found))
    line = '{{:type :{}, :f :{}, :process 0, :value {{:key "{}", :value {}}}}}\n'.format
    (path := tmp_path / "h.edn").write_text(
        "".join(line("invoke", f, k, a) + line("ok", f, k, b) for f, k, a, b in calls)
    )
    assert splitbrain.check(path).grade == grade


def test_the_time_limit_covers_reading(tmp_path):
    (path := tmp_path / "h.log").write_text(
        "".join(f"client=1 op=get value=1 start={i} end={i}\n" for i in range(1100))
    )
    verdict = splitbrain.check(path, budget=splitbrain.Budget(seconds=1e-9))
    assert verdict.grade == "unknown"
    assert "timed out while reading the file" in verdict.reason


def calls_in(text):
    """The records of calls such as `put 1 null; get null 1`: the name, the input and the answer."""
    calls = map(str.split, text.split(";"))
    return timed(
        *({"client": 0, "op": f, "key": "k", "input": json.loads(a), "result": json.loads(b)} for f, a, b in calls)
    )


@pytest.mark.parametrize(
    ("calls", "grade", "said"),
    [
        ('add 5 "STORED"; add 6 "NOT_STORED"; get null 5', "valid", ""),
        ('set 5 "STORED"; add 6 "NOT_STORED"; incr 1 6; get null 6', "unknown", "add → NOT_STORED"),
        ('add 5 "NOT_STORED"; set 6 "STORED"; get null 6', "invalid", ""),
        ('set 5 "STORED"; add 6 "STORED"; get null 6', "invalid", ""),
        ('set "a" "STORED"; append "b" "NOT_STORED"; get null "a"', "unknown", "append → NOT_STORED"),
        ('set 1 "STORED"; incr 2 "NOT_FOUND"; set 7 "STORED"; get null 7', "unknown", "incr → NOT_FOUND"),
        ("tryLock null true; unlock null true; tryLock null false", "unknown", "tryLock → false"),
        ("tryLock null true; unlock null true", "valid", ""),
        ("tryLock null true; tryLock null false; unlock null true; unlock null false", "valid", ""),
        ('incr 2 "NOT_FOUND"; set 7 "STORED"; get null 7', "valid", ""),
        ('put "a" 200; put "b" 201; get null "b"', "valid", ""),
        ('put "a" 17; put "b" 17; get null "b"', "valid", ""),
        ('put "a" 17; put "b" 18; get null "b"', "unknown", "put:<all>=ok"),
        ("put 1 null; put 2 1; get null 2", "valid", ""),
        ("put 5 1; put 6 1; get null 6", "valid", ""),
        ("put 1 2; put 2 1; get null 2", "unknown", "put=exchange"),
        ("put 1 null; put 2 2; get null 2", "unknown", "put=exchange"),
        ("put 5 null; put 6 1; get null 6", "unknown", "put=exchange"),
        ("put 5 null; delete null 6; get null null", "unknown", "delete=exchange"),
        ('put "a" null; put "b" "z"; get null "b"', "unknown", "It depends"),
        ('put "a" null; remove null "z"; get null null', "unknown", "It depends"),
        ('SET "a" "OK"; SET ["b","GET"] "a"; GET null "b"', "unknown", "what `GET` in the input of SET is"),
        ('SET ["b","GET"] "OK"; GET null ["b","GET"]', "valid", ""),
    ],
)
def test_a_response_is_checked_or_reported_as_unchecked(calls, grade, said):
    verdict = splitbrain.check(calls_in(calls))
    assert verdict.grade == grade, verdict.reason
    assert said in verdict.reason
