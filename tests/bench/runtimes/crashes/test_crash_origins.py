"""The origin of a crash tells bugs apart, whatever else its message or log contains."""

from collections.abc import Callable
from pathlib import Path
from textwrap import indent

import pytest

from splitbrain.bench.runtimes.crashes.crash import origin_of, origin_of_exit
from splitbrain.reports.model.origin import Origin

PYTHON = 'Traceback (most recent call last):\n  File "/app/kv.py", line {}, in load\n    assert ok\nAssertionError\n'
GO = "panic: runtime error: index out of range [{}]\n\ngoroutine 7 [running]:\nmain.load()\n\t/app/kv.go:{} +0x1d\n"
C = "kvd: kvd.c:{}: serve: Assertion `entry' failed.\n"
SURVIVED = PYTHON.format(4) + "get x\n" * 20
JSON = '{{"msg": "{}", "level": "fatal", "key": "{}"}}\nbye\n'
ASAN = "SUMMARY: AddressSanitizer: heap-use-after-free /app/kv.c:{} in serve\nShadow bytes:\n==7==ABORTING\n"
NODE = "{}\n    at load (/app/kv.js:7:11)\n    at node:internal/main:1:2\n\nNode.js v20.1.0\n"
RUBY = "kv.rb:7:in 'load': no entry ({})\n\tfrom kv.rb:9:in '<main>'\n"
GOROUTINES = "created by main.main in goroutine 1\n\t/app/kv.go:99 +0x1d\n" * 20


def python(error: str, *statements: str) -> tuple[int, str]:
    frames = "".join(f'  File "/app/kv.py", line 7, in load\n    {each}\n' for each in statements or ["raise error"])
    return 1, f"Traceback (most recent call last):\n{frames}{error}\n"


def in_task_group(error: str) -> tuple[int, str]:
    group = python("ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)")[1].replace("\n", "\n  | ", 3)
    return 1, f"  + Exception Group {group}  +-+---- 1 ----\n{indent(python(error)[1], '    | ')}    +--------\n"


WITH_ROLE = 'raise LogGap(f"no entry as {role}")'
HELPER = 'raise Bug(f"broken: {why}")'


@pytest.mark.parametrize(
    ("one", "other", "is_same"),
    [
        ((-11, "get x hit\n"), (-11, "set y miss\n"), True),
        ((-11, ""), (-11, "ConnectionError: reset\nget x\n"), True),
        ((3, "get x hit\n"), (3, ""), True),
        ((1, "get x\nMon FATAL cannot open /a b/log\n"), (1, "set y\nTue FATAL cannot open /runs/log\n"), True),
        ((1, "get x\n" + PYTHON.format(4)), (1, "set y\n" + PYTHON.format(4)), True),
        ((2, GO.format(3, 20)), (2, GO.format(8, 20)), True),
        ((2, "panic: dial 10.0.0.1:4001\n"), (2, "panic: dial 10.0.0.2:4002\n"), True),
        ((1, "FATAL log torn key=x\nERROR flush failed\n"), (1, "FATAL log torn key=y\nINFO bye\n"), True),
        ((1, "FATAL no such user\n" + "get x\n" * 20), (1, "non-fatal: slow disk\nget x\n"), True),
        ((1, SURVIVED + "FATAL log torn\n"), (1, "FATAL log torn\n"), True),
        ((1, JSON.format("log torn", "x")), (1, JSON.format("log torn", "y")), True),
        ((1, JSON.format("log torn", "x")), (1, JSON.format("disk full", "x")), False),
        ((1, 'level=fatal msg="log torn"\n'), (1, 'level=fatal msg="disk full"\n'), False),
        ((1, 'FATAL load err="EOF"\n'), (1, 'FATAL join err="EOF"\n'), False),
        ((1, "FATAL log torn\nINFO bye\n"), (1, "FATAL disk full\nINFO bye\n"), False),
        ((1, "FATAL log torn\nERROR flush failed\n"), (1, "FATAL disk full\nERROR flush failed\n"), False),
        ((1, PYTHON.format(4) + "FATAL exiting\n"), (1, PYTHON.format(9) + "FATAL exiting\n"), False),
        (python("LogGap: 7"), python("DoubleVote: 2"), False),
        (python("LogGap"), python("main.<locals>.DoubleVote"), False),
        (in_task_group("LogGap: 7"), python("LogGap: 9"), True),
        (in_task_group("LogGap: 7"), in_task_group("DoubleVote: 7"), False),
        ((1, SURVIVED + python("LogGap")[1]), python("LogGap"), True),
        ((1, python("LogGap")[1] + "Exception ignored in: <f>\n" + PYTHON.format(4)), python("LogGap"), True),
        ((3, SURVIVED), (3, ""), True),
        (python("LogGap: no entry as leader", WITH_ROLE), python("LogGap: no entry as new member", WITH_ROLE), True),
        (python("Bug: broken: gap", 'fail("gap")', HELPER), python("Bug: broken: vote", 'fail("vote")', HELPER), False),
        (python("OSError: Disk full", 'f.write("a")'), python("OSError: Bad file", 'f.write("a")'), False),
        ((1, NODE.format("LogGap: 7")), (1, NODE.format("DoubleVote: 7")), False),
        ((1, NODE.format("Error: bad key=x: torn")), (1, NODE.format("Error: bad key=k3: torn")), True),
        ((1, RUBY.format("LogGap")), (1, ""), False),
        ((2, GO.format(3, 20) + GOROUTINES), (2, GO.format(3, 20)), True),
        ((-11, ""), (-6, ""), False),
        ((3, ""), (4, ""), False),
        ((1, "fatal: the journal is torn\n"), (1, "fatal: the disk is full\n"), False),
        ((1, PYTHON.format(4)), (1, PYTHON.format(9)), False),
        ((2, GO.format(3, 20)), (2, GO.format(3, 31)), False),
        ((-6, C.format(10)), (-6, C.format(12)), False),
        ((1, ASAN.format(10)), (1, ASAN.format(12)), False),
    ],
)
def test_exit_origins_depend_on_code_and_log(
    one: tuple[int, str], other: tuple[int, str], is_same: bool, tmp_path: Path
) -> None:
    def origin(code: int, text: str) -> Origin:
        (tmp_path / "log").write_text(text)
        return origin_of_exit(code, tmp_path / "log")

    assert (origin(*one) == origin(*other)) is is_same


def raised(function: Callable[[str], object], argument: str) -> Origin:
    with pytest.raises(ValueError, match=r".") as caught:
        function(argument)
    return origin_of(caught.value)


def test_the_message_of_an_exception_does_not_count() -> None:
    def load(key: str) -> None:
        raise ValueError(f"{key} is missing")

    assert raised(load, "x") == raised(load, "y")
    assert raised(load, "x").statement == 'raise ValueError(f"{key} is missing")'


def test_the_callers_of_an_assertion_helper_are_different_bugs() -> None:
    def require(condition: bool, message: str) -> None:
        if not condition:
            raise ValueError(message)

    def load(key: str) -> None:
        require(key != "x", "the log has a gap")
        require(key != "y", "the term went back")

    assert raised(load, "x") != raised(load, "y")
