"""The origin of a crash tells bugs apart, whatever else its message or log contains."""

from collections.abc import Callable
from pathlib import Path

import pytest

from splitbrain.bench.worlds.crash import origin_of, origin_of_exit
from splitbrain.reports.origin import Origin

PYTHON = 'Traceback (most recent call last):\n  File "/app/kv.py", line {}, in load\n    assert ok\nAssertionError\n'
GO = "panic: runtime error: index out of range [{}]\n\ngoroutine 7 [running]:\nmain.load()\n\t/app/kv.go:{} +0x1d\n"
C = "kvd: kvd.c:{}: serve: Assertion `entry' failed.\n"
SURVIVED = PYTHON.format(4) + "get x\n" * 20
JSON = '{{"msg": "{}", "level": "fatal", "key": "{}"}}\nbye\n'
ASAN = "SUMMARY: AddressSanitizer: heap-use-after-free /app/kv.c:{} in serve\nShadow bytes:\n==7==ABORTING\n"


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
        ((-11, ""), (-6, ""), False),
        ((3, ""), (4, ""), False),
        ((1, "fatal: the journal is torn\n"), (1, "fatal: the disk is full\n"), False),
        ((1, PYTHON.format(4)), (1, PYTHON.format(9)), False),
        ((2, GO.format(3, 20)), (2, GO.format(3, 31)), False),
        ((-6, C.format(10)), (-6, C.format(12)), False),
        ((1, ASAN.format(10)), (1, ASAN.format(12)), False),
    ],
)
def test_exits(one: tuple[int, str], other: tuple[int, str], is_same: bool, tmp_path: Path) -> None:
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
