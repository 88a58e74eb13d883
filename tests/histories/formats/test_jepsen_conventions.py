"""The habits of Jepsen's tests, as they show in their histories, in the native and the general reader."""

import json
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from pathlib import Path
from random import Random

import pytest
from fuzz import EDN, JSON, damaged
from general_reading import general_reader_only

from splitbrain import check
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import infer
from splitbrain.checkers.verdict import Validity
from splitbrain.errors import HistoryError
from splitbrain.histories import general_reader
from splitbrain.histories.formats.known_formats import read_natively
from splitbrain.histories.history import History
from splitbrain.histories.store import load

Loaded = Callable[[str], History]


@pytest.fixture(params=[nullcontext, general_reader_only], ids=["native", "general"])
def loaded(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Loaded]:
    def load_text(text: str) -> History:
        path = tmp_path / "history.edn"
        path.write_text(text)
        return load(path)

    with request.param():
        yield load_text


def lines(*ops: str) -> str:
    """One map for each `process type f value and further fields`."""
    words = (op.split(" ", 3) for op in ops)
    return "".join(f"{{:process {p}, :type :{t}, :f :{f}, :value {value}}}\n" for p, t, f, value in words)


def summary_of(history: History) -> list[tuple[object, ...]]:
    return [(op.f, op.key, op.input, op.output) for op in history]


def is_valid(history: History) -> bool:
    return linearizable(infer(history)).check(history, Budget()).validity is Validity.VALID


def test_keys_of_any_type(loaded: Loaded) -> None:
    history = loaded(
        lines(
            *["0 invoke write [{:shard 1, :id :a} 3]", "0 ok write [{:shard 1, :id :a} 3]"],
            *["0 invoke read [true nil]", "0 ok read [true 1]"],
            *["0 invoke read [[1 2] nil]", "0 ok read [[1 2] [5 6]]"],
            *["0 invoke read [1.5 nil]", "0 ok read [1.5 nil]"],
        )
    )
    assert summary_of(history) == [
        ("write", (("id", "a"), ("shard", 1)), 3, None),
        ("read", "true", None, 1),
        ("read", (1, 2), None, (5, 6)),
        ("read", "1.5", None, None),
    ]


def test_responses_without_a_key(loaded: Loaded) -> None:
    history = loaded(
        lines("0 invoke write [7 3]", "0 ok write nil", "1 invoke read [7 nil]", "1 ok read 3")
        + lines("1 invoke read [8 nil]", "1 ok read [7 3]")
    )
    assert summary_of(history) == [("write", 7, 3, None), ("read", 7, None, 3), ("read", 8, None, (7, 3))]


def test_keyless_operations_without_effect_are_harmless(loaded: Loaded) -> None:
    asked = lines("0 invoke write [7 3]", "0 ok write [7 3]", "1 invoke read [7 nil]", "1 ok read [7 3]")
    history = loaded(asked + lines("2 invoke read nil", "2 info read nil", "3 invoke write nil", "3 fail write nil"))
    assert [op.key for op in history] == [7, 7, None, None]
    assert history.warnings == ()
    assert is_valid(history)


def test_an_operation_without_a_key_belongs_to_every_key(loaded: Loaded) -> None:
    history = loaded(
        lines("0 invoke write [7 3]", "0 ok write [7 3]", "1 invoke write 4", "1 ok write 4")
        + lines("2 invoke read [7 nil]", "2 ok read [7 4]", "2 invoke read [8 nil]", "2 ok read [8 5]")
    )
    assert [(op.f, op.key, op.input, op.return_) for op in history if op.input == 4] == [
        ("write", 7, 4, 4),
        ("write", 8, 4, 5),
    ]
    assert history.warnings == ("operations without a key apply to every key: 1, each copied 2 times",)
    assert not is_valid(history)


def test_registers_with_versions(loaded: Loaded) -> None:
    text = lines(
        *["0 invoke write [0 [nil 5]]", "0 ok write [0 [1 5]]", "0 invoke cas [0 [nil [5 6]]]"],
        *["0 ok cas [0 [2 [5 6]]]", "0 invoke write [0 [nil 5]]", "0 info write [0 [nil 5]]"],
        *["1 invoke read [0 [nil nil]]", "1 ok read [0 [2 6]]"],
    )
    history = loaded(text)
    assert summary_of(history) == [
        ("write", 0, 5, 1),
        ("cas", 0, (5, 6), 2),
        ("write", 0, 5, None),
        ("read", 0, None, (2, 6)),
    ]
    assert is_valid(history)
    assert is_valid(loaded(text.replace("[2 6]", "[3 5]")))
    for stale in ("[1 5]", "[2 5]", "[3 6]", "[nil nil]"):
        assert not is_valid(loaded(text.replace("[2 6]", stale)))


def test_a_register_with_unreported_versions(loaded: Loaded) -> None:
    history = loaded(
        lines("0 invoke write [nil 5]", "0 info write [nil 5]", "1 invoke read [nil nil]", "1 ok read [1 5]")
    )
    assert summary_of(history) == [("write", None, 5, None), ("read", None, None, 5)]
    assert is_valid(history)


@pytest.mark.parametrize("name", ["inc", "decr", "bump!"])
def test_an_echoed_input_is_not_an_output(name: str, loaded: Loaded) -> None:
    history = loaded(lines(f"0 invoke {name} 2", f"0 ok {name} 2", f"0 invoke {name} 3", f"0 ok {name} 3"))
    assert [op.output for op in history] == [None, None]


def test_an_ok_with_a_result_keeps_its_output(loaded: Loaded) -> None:
    history = loaded(
        lines("0 invoke inc 2", "0 ok inc 2", "0 invoke inc 2", "0 ok inc 4", "0 invoke read 5", "0 ok read 5")
    )
    assert [op.output for op in history] == [2, 4, 5]


def test_transactions_under_any_name(loaded: Loaded) -> None:
    history = loaded(
        lines("0 invoke insert [[:w 1 9]]", "0 ok insert [[:w 1 9]]")
        + lines("0 invoke read [[:r 1 nil] [:r 2 nil]]", "0 ok read [[:r 1 9] [:r 2 nil]]")
    )
    assert summary_of(history) == [
        ("txn", None, (("w", 1, 9),), (("w", 1, 9),)),
        ("read", None, (("r", 1, None), ("r", 2, None)), (("r", 1, 9), ("r", 2, None))),
    ]
    assert is_valid(history)


def test_maps_in_a_namespace(loaded: Loaded) -> None:
    history = loaded(
        "{:process 0, :type :invoke, :f :write, :value #:db{:id 1, :x/y 2, :_/z 3}}\n"
        "{:process 0, :type :info, :f :write, :value nil, :error #:db{:code 40001}}\n"
    )
    assert [(op.input, op.error) for op in history] == [((("db/id", 1), ("x/y", 2), ("z", 3)), '[["db/code" 40001]]')]


@pytest.mark.parametrize(
    ("asked", "answered"),
    [(":val 3", ":val 3"), (":arg 3", ":result 3"), (":value 3", ":value nil, :ret 3"), (":input 3", ":output 3")],
)
def test_other_names_of_fields(asked: str, answered: str, loaded: Loaded) -> None:
    """A value that was passed over in silence would make valid what is not."""
    history = loaded(
        f"{{:process 0, :type :invoke, :f :write, {asked}, :link 4}}\n{{:process 0, :type :ok, :f :write, {asked}}}\n"
        f"{{:process 0, :type :invoke, :f :read}}\n{{:process 0, :type :ok, :f :read, {answered}, :hue 1}}\n"
    )
    assert summary_of(history) == [("write", None, 3, None), ("read", None, None, 3)]
    assert "none=link+hue" in str(history.reading)


def test_lines_in_another_order(loaded: Loaded) -> None:
    ops = ["0 invoke write 1", "0 ok write 1", "1 invoke read nil", "1 ok read 1"]
    by_index = [lines(op).replace("}\n", f", :index {place}}}\n") for place, op in enumerate(ops)]
    by_time = [lines(op).replace("}\n", f", :time {1000 * place}}}\n") for place, op in enumerate(ops)]
    for field, text in (("index", by_index), ("time", by_time)):
        history = loaded("".join(text[2:] + text[:2]))
        assert [op.f for op in history] == ["write", "read"]
        assert history.warnings == (f"the lines were out of order and have been sorted by {field}",)


def test_times_of_threads_that_race(loaded: Loaded) -> None:
    """The order is that of the lines, where a time goes back by next to nothing."""
    times = (10_000, 9_999, 20_000, 30_000)
    ops = ["0 invoke write 1", "1 invoke read nil", "0 ok write 1", "1 ok read 1"]
    text = "".join(lines(op).replace("}\n", f", :time {time}}}\n") for op, time in zip(ops, times, strict=True))
    history = loaded(text)
    assert [op.f for op in history] == ["write", "read"]
    assert history.warnings == ()


def read(text: bytes, format: str) -> str:
    try:
        history = general_reader.read("h", text, format, {})
        return repr((history.operations, history.nemesis, history.warnings))
    except HistoryError as error:
        return str(error)


PROCESSES, FUNCTIONS = (0, 1, 2, 7, -3), ("read", "write", "cas", "inc", "txn")
VALUES = (
    *("nil", "1", "-0", "007", "1.5", "1.50M", "1/3", "+2", "true", ":a", "a", '"a"', '"\\u00e9"', '"é"', '"\\101"'),
    *("[1 2]", "(1 2)", "[1 nil]", "[1 [1 2]]", "[nil 1]", "[nil nil]", "[1 [nil nil]]", "[[:r 1 nil]]", "[[:w 1 2]]"),
    *(
        "{:a 1}",
        "{1 nil, 2 nil}",
        "#{3 1}",
        "#{1 nil}",
        '#inst "1985"',
        "#a #b 1",
        "#:x{:y 1}",
        "\\a",
        "\\)",
        "[]",
        "##Inf",
    ),
)


def random_edn(random: Random) -> str:
    """What a test may record: values of every kind, fields that others have not, times and indices or none."""
    text: list[str] = []
    open_: dict[int, tuple[str, str]] = {}
    some = random.choices(VALUES, k=random.choice((1, 2, 5)))
    extra = random.choice(("", "", ", :node n1", ", :node :n1, :link 7", ', :debug {:a "x"}, :index2 1.5', ", :key 3"))
    timed, indexed = random.random() < 0.7, random.random() < 0.5
    for place in range(random.randint(1, 25)):
        process = random.choice(PROCESSES)
        if random.random() < 0.1:
            head = ":process :nemesis, :type :info, :f :start, :value #{:n1}"
        elif process in open_ and random.random() < 0.95:
            f, asked = open_.pop(process)
            value = random.choice((asked, asked, "nil", random.choice(some)))
            error = random.choice(("", "", ", :error :timeout", ", :error [:a {:b 1}]", ", :error nil"))
            kind = random.choice(("ok", "ok", "ok", "info", "fail"))
            head = f":process {process}, :type :{kind}, :f :{f}, :value {value}{error}"
        else:
            f, asked = open_[process] = random.choice(FUNCTIONS), random.choice(some)
            head = f":process {process}, :type :invoke, :f :{f}, :value {asked}"
        time = f", :time {1000 * place - random.choice((0, 0, 1, 5))}" if timed else ""
        text.append(f"{{{head}{extra}{time}{f', :index {place}' if indexed else ''}}}\n")
    if random.random() < 0.05:
        random.shuffle(text)
    joined = "".join(text)
    return random.choice((joined, joined, f"[{joined}]", f"({joined})", joined.replace("{:process", "#a.Op{:process")))


IN_JSON: tuple[object, ...] = (
    *(None, 1, 0, -3, 1.5, True, "a", "é", 'b"\n', [1, 2], [1, None], [1, [1, 2]], [None, 1], [None, None]),
    *([], [["r", 1, None]], [["w", 1, 2]], {"a": 1}, 10**25, [[1]]),
)


def random_json(random: Random) -> str:
    """The same in JSON: an array, or one object per line."""
    ops: list[dict[str, object]] = []
    open_: dict[int, tuple[str, object]] = {}
    some = random.choices(IN_JSON, k=random.choice((1, 2, 5)))
    extra = random.choice(({}, {}, {"node": "n1"}, {"node": 2, "link": 7}, {"tags": [1], "latency": 1.5}, {"key": "x"}))
    first = random.choice((0, 0, 0, 1_700_000_000_000))
    for place in range(random.randint(1, 25)):
        process = random.choice(PROCESSES)
        if random.random() < 0.1:
            op: dict[str, object] = {"process": "nemesis", "type": "info", "f": "start", "value": ["n1"]}
        elif process in open_ and random.random() < 0.95:
            f, asked = open_.pop(process)
            value = random.choice((asked, asked, None, random.choice(some)))
            op = {"process": process, "type": random.choice(("ok", "ok", "ok", "info", "fail")), "f": f, "value": value}
            op |= random.choice(({}, {}, {"error": "timeout"}, {"error": ["a", 1]}, {"error": None}))
        else:
            f = random.choice(FUNCTIONS)
            # A read with an input needs inference, so most have none.
            asked = None if f in ("read", "get", "dequeue") and random.random() < 0.9 else random.choice(some)
            open_[process] = f, asked
            op = {"process": process, "type": "invoke", "f": f, "value": asked}
        ops.append(op | extra | {"time": first + 1000 * place - random.choice((0, 0, 0, 0, 0, 0, 1)), "index": place})
    for name in random.choice(((), ("index",), ("time",), ("index", "time"))):
        for op in ops:
            del op[name]
    lines = [json.dumps(op, ensure_ascii=random.random() < 0.5) for op in ops]
    in_lines = "\n".join(lines)
    return random.choice((in_lines, in_lines + "\n", f"[{', '.join(lines)}]", f"[{','.join(lines)}\n]\n"))


def compare_native_reader(texts: list[bytes], format: str) -> int:
    """How many of the texts native code reads. All of them are read alike without it."""
    found = 0
    for text in texts:
        found += read_natively(text, format) is not None
        result = read(text, format)
        with general_reader_only():
            assert read(text, format) == result, text
    return found


@pytest.mark.slow
@pytest.mark.long
def test_native_code_reads_the_same_json() -> None:
    random = Random(2)
    texts = [random_json(random).encode() for _ in range(700)]
    texts += [damaged(random, [JSON.encode(), texts[0], texts[1]]) for _ in range(200)]
    assert compare_native_reader(texts, "elle") > 60


@pytest.mark.slow
def test_native_code_reads_the_same_edn() -> None:
    random = Random(1)
    texts = [random_edn(random).encode() for _ in range(260)]
    texts += [damaged(random, [EDN.encode(), texts[0], texts[1]]) for _ in range(200)]
    assert compare_native_reader(texts, "jepsen") > 60


@pytest.mark.parametrize("asked", ['["k" nil]', "nil"])
@pytest.mark.parametrize(("read", "validity"), [(2, "valid"), (1, "invalid")])
def test_a_cas_with_key_old_and_new_in_one_list(tmp_path, asked, read, validity):
    operations = [("write", '["k" 1]', '["k" 1]'), ("cas", '["k" 1 2]', '["k" 1 2]'), ("read", asked, f'["k" {read}]')]
    lines = [
        f"{{:process 0, :type :{type_}, :f :{f}, :value {value}}}\n"
        for f, *values in operations
        for type_, value in zip(("invoke", "ok"), values, strict=True)
    ]
    (tmp_path / "history.edn").write_text("".join(lines))
    assert check(tmp_path / "history.edn").validity == validity
