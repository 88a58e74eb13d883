"""Jepsen's operations in each notation: outcomes, processes, keys, the nemesis, and history.edn written and read."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import given, settings
from samples.drawn import histories

from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.event import Completion, Event, Invocation, NemesisEvent
from splitbrain.histories.formats.detect import records_in
from splitbrain.histories.formats.jepsen import history as jepsen
from splitbrain.histories.formats.jepsen import log as jepsen_log
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.histories.store import load, read, save

Line = tuple[object, str, str, Value]
"""Process, type, `f`, value."""


def edn(value: object) -> str:
    if value is None or isinstance(value, bool):
        return {None: "nil", True: "true", False: "false"}[value]
    if isinstance(value, list | tuple):
        return f"[{' '.join(map(edn, value))}]"
    return json.dumps(value)


def as_edn(*lines: Line) -> str:
    def text(line: Line) -> str:
        process, kind, f, value = line
        name = process if isinstance(process, int) else f":{process}"
        return f"{{:process {name}, :type :{kind}, :f :{f}, :value {edn(value)}}}\n"

    return "".join(map(text, lines))


def as_vector(*lines: Line) -> str:
    return f"[{as_edn(*lines).strip()}]"


def as_records(*lines: Line) -> str:
    return as_edn(*lines).replace("{:", "#jepsen.history.Op{:")


def as_log(*lines: Line) -> str:
    def text(line: Line) -> str:
        process, kind, f, value = line
        name = process if isinstance(process, int) else f":{process}"
        return f"INFO  jepsen.util - {name}\t:{kind}\t:{f}\t{edn(value)}\n"

    return "".join(map(text, lines))


def as_json(*lines: Line) -> str:
    names = ("process", "type", "f", "value")
    return json.dumps([dict(zip(names, line, strict=True)) for line in lines])


def as_json_lines(*lines: Line) -> str:
    names = ("process", "type", "f", "value")
    return "".join(json.dumps(dict(zip(names, line, strict=True))) + "\n" for line in lines)


Notation = Callable[..., str]
NOTATIONS: list[Notation] = [as_edn, as_vector, as_records, as_log, as_json, as_json_lines]

each_notation = pytest.mark.parametrize("notation", NOTATIONS)


@pytest.fixture
def loaded(tmp_path: Path) -> Callable[[str], History]:
    def load_text(text: str) -> History:
        path = tmp_path / "anything"
        path.write_text(text)
        return load(path)

    return load_text


Loaded = Callable[[str], History]


@each_notation
def test_jepsen_operations_are_normalized(notation: Notation, loaded: Loaded) -> None:
    history = loaded(
        notation(
            (0, "invoke", "read", None),
            (1, "invoke", "write", 3),
            (0, "ok", "read", None),
            (1, "ok", "write", 3),
            (2, "invoke", "cas", (3, 4)),
            (2, "ok", "cas", (3, 4)),
            (0, "invoke", "cas", (1, 4)),
            (0, "fail", "cas", (1, 4)),
            (0, "invoke", "enqueue", "x"),
            (0, "ok", "enqueue", "x"),
            (1, "invoke", "dequeue", None),
            (1, "ok", "dequeue", "x"),
            (1, "invoke", "acquire", None),
            (1, "ok", "acquire", None),
            (2, "invoke", "write", 5),
            (2, "info", "write", 5),
            (7, "invoke", "read", None),
        )
    )
    assert [(op.process, op.f, op.input, op.output, op.outcome) for op in history] == [
        (0, "read", None, None, "ok"),
        (1, "write", 3, None, "ok"),
        (2, "cas", (3, 4), True, "ok"),
        (0, "cas", (1, 4), None, "fail"),
        (0, "enqueue", "x", None, "ok"),
        (1, "dequeue", None, "x", "ok"),
        (1, "acquire", None, None, "ok"),
        (2, "write", 5, None, "info"),
        (7, "read", None, None, "info"),
    ]
    assert [(op.call, op.return_) for op in history][:4] == [(0, 2), (1, 3), (4, 5), (6, 7)]
    assert [op.completed is None for op in history] == [False] * 8 + [True]
    assert history.warnings == ()


@each_notation
def test_a_process_that_continues_gets_a_fresh_number(notation: Notation, loaded: Loaded) -> None:
    history = loaded(
        notation(
            (0, "invoke", "write", 1),
            (0, "info", "write", 1),
            (0, "invoke", "write", 2),
            (0, "invoke", "write", 3),
            (0, "ok", "write", 3),
            (0, "invoke", "read", None),
            (0, "ok", "read", 3),
        )
    )
    assert [(op.process, op.outcome) for op in history] == [(0, "info"), (1, "info"), (2, "ok"), (2, "ok")]
    assert history.operations[1].return_ is None
    (warning,) = history.warnings
    assert warning.startswith(
        "operations invoked after one of unknown outcome were assigned to new processes: 2, the first"
    )


@each_notation
def test_pairs_of_key_and_value(notation: Notation, loaded: Loaded) -> None:
    history = loaded(
        notation(
            (0, "invoke", "write", ("x", 1)),
            ("nemesis", "info", "start", None),
            (1, "invoke", "read", ("y", None)),
            (0, "ok", "write", ("x", 1)),
            (1, "ok", "read", ("y", None)),
            (0, "invoke", "cas", ("x", (1, 2))),
            (0, "ok", "cas", ("x", (1, 2))),
            (1, "invoke", "write", ("y", 5)),
            (1, "info", "write", ("y", 5)),
        )
    )
    assert [(op.f, op.key, op.input, op.output) for op in history] == [
        ("write", "x", 1, None),
        ("read", "y", None, None),
        ("cas", "x", (1, 2), True),
        ("write", "y", 5, None),
    ]


@pytest.mark.parametrize(
    "lines",
    [
        [
            (0, "invoke", "cas", (1, 2)),
            (0, "ok", "cas", (1, 2)),
            (0, "invoke", "cas", (2, 3)),
            (0, "fail", "cas", None),
        ],
        [(0, "invoke", "write", (1, 2)), (0, "ok", "write", (1, 2)), (0, "invoke", "read", None)],
        [(0, "invoke", "write", (1, 2)), (0, "ok", "write", (1, 2)), (0, "invoke", "cas", ((1, 2), (3, 4)))],
        [(0, "invoke", "write", (1, 2)), (0, "ok", "write", (1, 2)), (1, "invoke", "write", 1)],
        [(0, "invoke", "txn", (("r", 1, None), ("r", 2, None)))],
        [(0, "invoke", "add", (1, 2)), (0, "ok", "add", 3)],
        [(0, "invoke", "write", ((1, 2), 3)), (0, "ok", "write", ((1, 2), 3))],
        [(0, "invoke", "read", 17), (0, "ok", "read", (17, ("a", "b")))],
    ],
)
def test_other_pairs_are_values(lines: list[Line], loaded: Loaded) -> None:
    for notation in NOTATIONS:
        history = loaded(notation(*lines))
        assert all(op.key is None for op in history)
        assert [op.input for op in history] == [value for _, kind, _, value in lines if kind == "invoke"]


def test_a_field_for_the_key(loaded: Loaded) -> None:
    history = loaded(
        '{:process 9, :type :invoke, :f :append, :key "0", :value ["a" 1]}\n'
        '{:process 9, :type :ok, :f :append, :key "0", :value ["a" 1]}\n'
    )
    assert [(op.key, op.input, op.output) for op in history] == [("0", ("a", 1), None)]


@each_notation
def test_nemesis_events_are_parsed(notation: Notation, loaded: Loaded) -> None:
    def twice(f: str, value: Value = None) -> list[Line]:
        return [("nemesis", "info", f, value)] * 2

    history = loaded(
        notation(
            *[(0, "invoke", "read", None), (0, "ok", "read", None)],
            *[*twice("start"), *twice("stop"), *twice("start-partition", "n1"), *twice("kill"), *twice("start")],
            *[*twice("stop-partition"), *twice("pause"), *twice("resume"), *twice("stop"), *twice("bump-clock")],
        )
    )
    assert [(event.what, event.unit, event.fault) for event in history.nemesis] == [
        ("start", 0, "nemesis"),
        ("stop", 0, "nemesis"),
        ("start", 1, "partition"),
        ("start", 2, "kill"),
        ("stop", 2, "kill"),
        ("stop", 1, "partition"),
        ("start", 3, "pause"),
        ("stop", 3, "pause"),
        ("start", 4, "bump-clock"),
    ]
    assert history.nemesis[2].detail == "n1"


def test_times_are_taken_if_all_lines_have_one(loaded: Loaded) -> None:
    first = "{:process 0, :type :invoke, :f :read, :time 70}\n"
    assert loaded(first + "{:process 0, :type :ok, :f :read, :time 90}").span == (70, 90)
    assert loaded(first + "{:process 0, :type :ok, :f :read}").span == (0, 1)


def test_values_and_errors_of_all_kinds(loaded: Loaded) -> None:
    history = loaded(
        "{:process 0, :type :invoke, :f :read, :value nil}\n"
        "{:process 0, :type :ok, :f :read, :value #{3 1 [:x a 1.5M 1/3]}, :node :n1}\n"
        "{:process 0, :type :invoke, :f :read, :value nil, :node n1}\n"
        '{:process 0, :type :ok, :f :read, :value {:y 1, :x #inst "1985"}}\n'
        "{:process 0, :type :invoke, :f :write, :value :a}\n"
        "{:process 0, :type :fail, :f :write, :value :a, :error [:no-leader {:term 3}]}\n"
        "{:process 1, :type :invoke, :f :write, :value 1}\n"
        "{:process 1, :type :info, :f :write, :value :timed-out}\n"
        "{:process :worker, :type :invoke, :value [[:append 1 2]]}\n"
    )
    assert [(op.f, op.input, op.output) for op in history] == [
        ("read", None, (("x", "a", "1.5", "1/3"), 1, 3)),
        ("read", None, (("x", ("#inst", "1985")), ("y", 1))),
        ("write", "a", None),
        ("write", 1, None),
        ("txn", (("append", 1, 2),), None),
    ]
    assert [op.error for op in history] == [None, None, '["no-leader" [["term" 3]]]', "timed-out", None]
    assert [op.process for op in history] == [0, 0, 0, 1, 2]
    assert history.operations[1].node == "n1"


def test_a_truncated_end_is_ignored(loaded: Loaded) -> None:
    whole = as_edn((0, "invoke", "read", None), (0, "ok", "read", 5))
    for text in (whole[:-5], "[" + whole[:-5]):
        history = loaded(text)
        assert [op.outcome for op in history] == ["info"]
        assert history.warnings == ("line 2, the last, is truncated and was ignored: cut off: } is missing",)
    assert len(loaded("[" + whole).warnings) == 1
    for end in range(whole.index("\n") + 2, len(whole) - 1):  # also inside a keyword or a number
        assert [op.outcome for op in loaded(whole[:end])] == ["info"]


def test_last_log_line_is_ignored_only_if_truncated(loaded: Loaded) -> None:
    log = as_log((0, "invoke", "read", None), (0, "ok", "read", 15))
    history = loaded(log.rstrip("\n"))
    assert [op.output for op in history] == [15]
    assert history.warnings == ("line 2, the last, has no line break and may be truncated",)
    assert loaded(log.replace("15", "[15]").rstrip("\n")).warnings == ()
    for torn in ("15\n", "\t15\n", "\t:read\t15\n", "ok\t:read\t15\n"):
        history = loaded(log.removesuffix(torn))
        assert [op.outcome for op in history] == ["info"]
        assert len(history.warnings) == 1
    history = loaded(log.replace("15\n", "[15"))
    assert history.warnings == ("line 2, the last, is truncated and was ignored: cut off: ] is missing",)


def test_processes_with_names(loaded: Loaded) -> None:
    history = loaded(
        'jepsen.util: "n4"\t:invoke\t:write\t1\njepsen.util: n2\t:invoke\t:read\tnil\n"n4"\t:ok\t:write\t1\n'
        "n2\t:ok\t:read\t1\nsomebody said :ok :read 3\n"
    )
    assert [(op.process, op.f, op.output) for op in history] == [(0, "write", None), (1, "read", 1)]


def test_client_exceptions_are_parsed(loaded: Loaded) -> None:
    history = loaded(
        "0\t:invoke\t:write\t4\n"
        "0\t:info\t:write\t4\tindeterminate: Read timed out {:a\n"
        "java.net.SocketTimeoutException: Read timed out\n"
        "\tat :info (a.java:3)\n"
        "1\t:invoke\t:cas\t[1 2]\n"
        "1\t:fail\t:cas\t(not] EDN\n"
        '2\t:invoke\t:write\t"a b"\n'
        '2\t:info\t:write\t"a b"\tclojure.lang.ExceptionInfo: throw+: {:type :closed}\n'
    )
    assert [(op.input, op.error) for op in history] == [
        (4, "indeterminate: Read timed out {:a"),
        ((1, 2), "(not] EDN"),
        ("a b", "clojure.lang.ExceptionInfo: throw+: {:type :closed}"),
    ]
    assert history.warnings == ("lines that are not operations were ignored: 2, the first is 3",)


def test_a_long_first_operation(loaded: Loaded) -> None:
    numbers = tuple(range(20_000))
    history = loaded(f"[{{:type :invoke, :process 0, :f :write, :value {edn(numbers)}}}]")
    assert history.operations[0].input == numbers


def test_other_lines_in_a_log(loaded: Loaded) -> None:
    history = loaded(
        "2016-04-05 INFO  jepsen.core - Worker 0 starting\n\n"
        "2016-04-05 10:00:00 INFO [worker 3] jepsen.util - 3\t:invoke\t:read\tnil\n"
        "3\t:fail\t:read\tnil\t[:no-leader 1]\r\n"
        "WARN: 3 :fail\n"
    )
    assert [(op.process, op.outcome, op.error) for op in history] == [(3, "fail", '["no-leader" 1]')]
    assert history.warnings == ("lines that are not operations were ignored: 2, the first is 1",)


GOOD = "{:process 0, :type :invoke, :f :read}\n"
GOOD_LOG = "1\t:invoke\t:read\tnil\n"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (GOOD + "[1 2]", ":2: an operation must be a map"),
        (GOOD + "{:type :ok}", ":2: the operation has no `process`"),
        (GOOD + "{:type :ok, :process 1.5}", ":2: ok of process 1.5, which has no operation open"),
        (GOOD + "{:type :ok, :process 0, :f 5}", ":2: ok of process 0 for 5 on None, but it invoked read"),
        (
            GOOD + "{:type :ok, :process 0, :time 99999999999999999999}",
            ":2: the time 99999999999999999999 does not fit",
        ),
        (GOOD + "\n{:type :ok, :process 1}", ":3: ok of process 1, which has no operation open"),
        (GOOD + "{:type :invoke, :process 1}", ":2: an invocation without field `f`"),
        (
            GOOD + "{:type :ok, :process 0, :f :write}",
            ":2: ok of process 0 for write on None, but it invoked read on None on line 1",
        ),
        (
            GOOD + "{:type :invoke, :process 1, :f :cas, :value 1}",
            ":2: the input of cas is 1: it must be the list [expected, new]",
        ),
        (GOOD + "{:type :ok, :process 0, :value ##NaN}", ":2: nan is not a valid value: use null, or a string"),
        (
            GOOD + "{:type :ok, :process 0, :value " + "[" * 150 + "]" * 150 + "}",
            ":2: a value is nested deeper than 100: use a flatter one",
        ),
        (GOOD + "{:type :info, :process :nemesis :what 1}", ":2: invalid nemesis event: "),
        (GOOD + "}", ":2: not EDN: unmatched }"),
        (GOOD.replace("}", "") + GOOD * 3, ":5: cut off: } is missing, in the form that begins on line 1"),
        (
            GOOD + GOOD.replace("}", ' "}') + GOOD * 3,
            ':2: cut off: the string "}\\n{:process 0, :type :invoke,… is unterminated or has an unknown escape',
        ),
        ("; c\n[#a.B {:type :ok :f 5/}", ":2: not EDN: 5/ is not a number"),
        (GOOD_LOG + "1\t:ok\tread\tnil\n", ":2: an operation must have the form `process :type :f value`"),
        (GOOD_LOG + "1\t:ok\t:read\t[\n", ":2: cut off: ] is missing"),
        (GOOD_LOG + "1\t:ok\t:read\t1]\n1\t:ok\t:read\t2\n", ":3: ok of process 1, which has no operation open"),
        (
            GOOD_LOG + "12345678901234567890\t:ok\t:read\t1\n",
            ":2: an operation must have the form `process :type :f value`",
        ),
        ('[{"type":"invoke","process":0,"f":"read"},\n\n{"type":"ok"}]', ":3: the operation has no `process`"),
        ('[{"type":"invoke","process":0,"f":"read"},\n5]', ":2: 5 is not an object with fields"),
        (
            '[{"type":"invoke","process":0,"f":"read"},\n{]',
            ":2: not JSON: Expecting property name enclosed in double quotes",
        ),
        ('[{"type":"invoke","process":0,"f":"read"},\n{', ":2: not JSON: cut off"),
        (
            '{"type":"ok","process":0,"f":"read"}\n{"type":"invoke","process":1,"f":"read"}\n',
            ":1: ok of process 0, which has no operation open",
        ),
    ],
)
def test_errors_give_line_and_reason(text: str, message: str, tmp_path: Path) -> None:
    path = tmp_path / "history"
    path.write_text(text)
    with pytest.raises(HistoryError) as raised:
        load(path)
    assert str(raised.value).startswith(f"{path}{message}")


def test_maps_that_jepsen_does_not_write_are_read_like_other_records(loaded: Loaded) -> None:
    assert loaded(GOOD + "{:process 0}").warnings == ("lines that are not operations were ignored: 1, the first is 2",)
    assert [(op.outcome, op.output) for op in loaded(GOOD + "{:type :done, :process 0, :value 3}")] == [("ok", 3)]
    seconds = "{:process 0, :type :invoke, :f :read, :time 0.5} {:process 0, :type :ok, :f :read, :time 1.5}"
    assert loaded(seconds).span == (500_000_000, 1_500_000_000)


def test_a_log_without_operations() -> None:
    with pytest.raises(HistoryError, match="h: found no operations of the form"):
        jepsen_log.read("h", b"INFO  jepsen.core - starting\n")


def test_undecodable_bytes() -> None:
    for format in (jepsen, jepsen_log):
        with pytest.raises(HistoryError, match="h:2: not UTF-8 text: save it as UTF-8"):
            format.read("h", GOOD.encode() + b"\xff")
    with pytest.raises(HistoryError, match="h:1: not UTF-8 text"):
        read("h", b'[{"type":"\xff"}]', "elle", {})


@pytest.mark.slow
@pytest.mark.long
@given(histories())
@settings(max_examples=200)
def test_histories_round_trip_through_edn(history: History) -> None:
    loaded = records_in("h", jepsen.write(history), "jepsen", {})
    assert isinstance(loaded, History)
    assert loaded.operations == history.operations
    assert loaded.nemesis == history.nemesis
    assert repr(loaded.operations) == repr(history.operations)  # 1, 1.0 and True are equal


def test_written_edn_uses_the_knossos_format(tmp_path: Path) -> None:
    def invoked(operation: int, f: str, input: Value = None) -> Event:
        return Invocation(operation=operation, process=operation, f=f, key="x", input=input, time=operation)

    def completed(operation: int, output: Value = None) -> Event:
        return Completion(operation=operation, process=operation, outcome="ok", output=output, time=operation)

    history = History.from_events(
        [
            *[invoked(0, "write", 3), completed(0), invoked(1, "read"), completed(1, 3)],
            *[invoked(2, "cas", (1, 2)), completed(2, False), invoked(3, "cas", (3, "a")), completed(3, True)],
            NemesisEvent(what="start", time=4, unit=0, fault="partition", targets=("s1",)),
        ]
    )
    path = tmp_path / "history.edn"
    save(history, path, "jepsen")
    assert load(path) == history
    assert path.read_text().splitlines() == [
        '{:index 0, :type :invoke, :process 0, :f :write, :key "x", :value 3, :time 0}',
        '{:index 1, :type :ok, :process 0, :f :write, :key "x", :value 3, :time 0}',
        '{:index 2, :type :invoke, :process 1, :f :read, :key "x", :value nil, :time 1}',
        '{:index 3, :type :ok, :process 1, :f :read, :key "x", :value 3, :time 1}',
        '{:index 4, :type :invoke, :process 2, :f :cas, :key "x", :value [1 2], :time 2}',
        '{:index 5, :type :fail, :process 2, :f :cas, :key "x", :value [1 2], :outcome :ok, :output false, :time 2}',
        '{:index 6, :type :invoke, :process 3, :f :cas, :key "x", :value [3 "a"], :time 3}',
        '{:index 7, :type :ok, :process 3, :f :cas, :key "x", :value [3 "a"], :time 3}',
        "{:index 8, :type :info, :process :nemesis, :f :start-partition, :value nil, :time 4, "
        ':what "start", :unit 0, :fault "partition", :targets ["s1"]}',
    ]


def test_unwritable_histories_and_formats_are_rejected(tmp_path: Path) -> None:
    surrogate = NemesisEvent(what="start", time=0, detail="\ud800")
    with pytest.raises(HistoryError, match="contains an unpaired Unicode surrogate"):
        jepsen.write(History(nemesis=(surrogate,)))
    huge = History.from_events([Invocation(operation=0, process=0, f="write", input=10**5000, time=0)])
    with pytest.raises(HistoryError, match="more than 4300 digits"):
        jepsen.write(huge)
    with pytest.raises(UsageError) as raised:
        save(History(), tmp_path / "h", "paired")
    assert str(raised.value) == "cannot write format 'paired': the writable formats are splitbrain, jepsen"
