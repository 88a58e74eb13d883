"""A string per key: put, append and get, every piece of text unique."""

import random
from collections.abc import Iterator
from itertools import count, cycle

from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import kv

from ..definition.generators import Generator, Mix, PerKey, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names


def calls(test: Test, random: random.Random) -> Calls:
    pieces = unique_pieces()
    keys = cycle(key_names(test))
    return Calls(
        faults=PerKey(random, {key: string_requests(random, pieces) for key in key_names(test)}),
        probes=(
            lambda: Request("get", next(keys)),
            lambda: Request("append", next(keys), next(pieces)),
            lambda: Request("put", next(keys), next(pieces)),
        ),
        final=tuple(Request("get", key) for key in key_names(test)),
        write_to=lambda key: Request("append", key, next(pieces)),
    )


def unique_pieces() -> Iterator[str]:
    """Return the strings to write: "1 ", "2 " and so on."""
    return (f"{number} " for number in count(1))


def string_requests(random: random.Random, pieces: Iterator[str]) -> Generator:
    """Mix gets, appends and puts 5:4:1 for one key, so that its string grows long enough to reveal lost appends."""
    return Mix(
        random,
        (5, Repeat(lambda: Request("get"))),
        (4, Repeat(lambda: Request("append", input=next(pieces)))),
        (1, Repeat(lambda: Request("put", input=next(pieces)))),
    )


WORKLOAD = Workload(
    name="kv",
    summary="put, append and get of strings",
    calls=calls,
    checkers=(linearizable(kv()),),
)
