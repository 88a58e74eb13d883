"""Clients get, put and delete objects, most often on a condition. Every content is unique.

A *tag* identifies an object's content, like an HTTP ETag. `put-if` and `delete-if` succeed only if the object has the
given tag, and `create` only if it is absent.
"""

import random
from collections.abc import Iterator
from itertools import count, cycle
from typing import Final

from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.object_requests import content_and_tag
from splitbrain.checkers.models.object_stores import object_store
from splitbrain.histories.operation import Value

from ..definition.generators import Context, PerKey, Request, Step, Update
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names

NO_TAG: Final = "f" * 32
"""A tag that no object has, in the form of an MD5 sum."""

WEIGHTS: Final = {"get": 8, "put": 2, "create": 3, "put-if": 5, "delete": 1, "delete-if": 1}


class ConditionalWrites:
    """The requests for one key. Conditions name the tag that was seen last, and sometimes the one before it."""

    def __init__(self, random: random.Random, contents: Iterator[int]) -> None:
        self._random = random
        self._contents = contents
        self._latest_tag = self._previous_tag = NO_TAG

    def next(self, context: Context) -> Step:
        (f,) = self._random.choices([*WEIGHTS], [*WEIGHTS.values()])
        tag = self._latest_tag if self._random.random() < 0.8 else self._previous_tag
        return request(f, None, tag, self._contents)  # `PerKey` sets the key.

    def update(self, update: Update) -> None:
        if update.completion is None or update.completion.outcome != "ok":
            return
        output = update.completion.output
        tag = content_and_tag(output)[1] if update.op.f == "get" else output
        if isinstance(tag, str) and tag != self._latest_tag:
            self._previous_tag, self._latest_tag = self._latest_tag, tag


def request(f: str, key: Value, tag: Value, contents: Iterator[int]) -> Request:
    """Build a request, with the tag and a unique content if the operation takes them."""
    if f in ("get", "delete", "delete-if"):
        return Request(f, key, tag if f == "delete-if" else None)
    return Request(f, key, (tag, next(contents)) if f == "put-if" else next(contents))


def calls(test: Test, random: random.Random) -> Calls:
    """Two gets to three writes."""
    contents = count(1)
    keys = cycle(key_names(test))
    return Calls(
        faults=PerKey(random, {key: ConditionalWrites(random, contents) for key in key_names(test)}),
        probes=(
            lambda: request("get", next(keys), None, contents),
            lambda: request("put", next(keys), None, contents),
            lambda: request("put-if", next(keys), NO_TAG, contents),
        ),
        final=tuple(Request("get", key) for key in key_names(test)),
        write_to=lambda key: request("put", key, None, contents),
    )


WORKLOAD = Workload(
    name="objects",
    summary="object get, put and delete, including conditional writes (if-match, if-absent)",
    calls=calls,
    checkers=(linearizable(object_store()),),
)
