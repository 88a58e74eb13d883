"""Operations as users of Porcupine print them: structs of Go, with zeros and flags for what they do not say."""

import json
from pathlib import Path
from typing import Any, Final

import pytest

from splitbrain.bench.cli.main import run

Row = dict[str, Any]

NUMBERED: Final = ("--f", "0=get,1=put,2=append")


def operations(*done: tuple[int, Row, Row]) -> list[Row]:
    """Client, input and output of what was done one after the other."""
    return [
        {"ClientId": who, "Input": given, "Call": 9 * at, "Output": found, "Return": 9 * at + 5}
        for at, (who, given, found) in enumerate(done, 1)
    ]


def numbered(op: int, value: str = "", version: int | None = None) -> Row:
    return {"Op": op, "Key": "x", "Value": value} | ({} if version is None else {"Version": version})


def named(op: str, value: str = "", **more: object) -> Row:
    return {"Op": op, "Key": "x", "Value": value, **more}


def response(value: str = "", version: int = 0, err: str = "OK") -> Row:
    return {"Value": value, "Version": version, "Err": err}


PUT_A: Final = (0, named("put", "a"), {"Value": "", "Found": False})
REPLACED: Final = [
    (0, numbered(0, version=0), response(err="ErrNoKey")),
    (0, numbered(1, "a", 0), response()),
    (1, numbered(1, "b", 0), response(err="ErrVersion")),
    (1, numbered(0, version=0), response("a", 1)),
    (1, numbered(1, "c", 1), response(err="ErrMaybe")),
    (0, numbered(0, version=0), response("c", 2)),
]


@pytest.mark.parametrize(
    ("done", "code"),
    [
        pytest.param([PUT_A, (1, named("get"), {"Value": "a", "Found": True})], 0, id="found"),
        pytest.param([PUT_A, (1, named("get"), {"Value": "", "Found": False})], 1, id="not found"),
        pytest.param(
            [
                (0, named("put", "a"), {"Value": "", "Unknown": False}),
                (0, named("put", "b"), {"Value": "", "Unknown": True}),
                (1, named("get"), {"Value": "a", "Unknown": False}),
                (1, named("get"), {"Value": "b", "Unknown": False}),
            ],
            0,
            id="unknown",
        ),
        pytest.param(
            [
                (0, named("put", "a", expected=""), {"Value": "", "Swapped": False}),
                (0, named("cas", "b", expected="a"), {"Value": "", "Swapped": True}),
                (0, named("cas", "c", expected="a"), {"Value": "", "Swapped": False}),
                (0, named("get", expected=""), {"Value": "c", "Swapped": False}),
            ],
            1,
            id="swapped",
        ),
        pytest.param(
            [
                (0, numbered(1, "a"), {"Value": ""}),
                (0, numbered(2, "b"), {"Value": ""}),
                (1, numbered(0), {"Value": "ab"}),
            ],
            0,
            id="an append that answers nothing",
        ),
        pytest.param(
            [
                (0, numbered(1, "a"), {"Value": ""}),
                (0, numbered(2, "b"), {"Value": ""}),
                (1, numbered(0), {"Value": "a"}),
            ],
            1,
            id="a lost append",
        ),
        pytest.param(REPLACED, 0, id="versions"),
        pytest.param([*REPLACED, (0, numbered(0, version=0), response("a", 1))], 1, id="an old version"),
        pytest.param([REPLACED[1], (1, numbered(1, "b", 0), response())], 1, id="a version replaced twice"),
        pytest.param([*REPLACED[1:3], (1, numbered(0, version=0), response("b", 1))], 1, id="refused, yet visible"),
    ],
)
def test_structs_of_go(done: list[tuple[int, Row, Row]], code: int, tmp_path: Path) -> None:
    file = tmp_path / "operations.json"
    file.write_text("\n".join(map(json.dumps, operations(*done))))
    assert run(["check", str(file), *NUMBERED]) == code
