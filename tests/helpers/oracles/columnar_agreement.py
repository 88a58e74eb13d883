"""The native first look at the columns of a history, against the engines in Python, on random histories."""

import random
from collections.abc import Iterator
from typing import Final
from unittest.mock import patch

from msgspec.structs import replace

from oracles import programmed, small, small_objects
from splitbrain.checkers.linearizability import columnar_pass
from splitbrain.checkers.linearizability.engines import objects
from splitbrain.checkers.linearizability.engines.engine import InapplicableError, Problem
from splitbrain.checkers.linearizability.engines.meter import NO_LIMITS
from splitbrain.checkers.linearizability.engines.porcupine_engine import search
from splitbrain.checkers.linearizability.engines.specialized import strings
from splitbrain.checkers.linearizability.prepare import relevant
from splitbrain.checkers.linearizability.remaining_budget import UNLIMITED
from splitbrain.checkers.linearizability.verify import is_linearization
from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

NAMES: Final = ("cas-register", "strings", "kv", "set", "counter", "bank", "bank:3", "versioned")
KEYS: Final = ("x", 1, ("a", 2))


def compare_engines(name: str, count: int) -> Iterator[tuple[bool, str]]:
    """For each object, whether it is linearizable, and the mistake of the first look ("" for none)."""
    model, parts = by_name("kv" if name == "strings" else name), _objects(name, count)
    for three in zip(parts, parts, parts, strict=False):
        history = _interleaved(three)
        with patch.object(columnar_pass, "MIN_OPERATIONS", 0), patch.multiple(objects, MIN_AVERAGE_OCCURRENCES=0):
            known = columnar_pass.check_columns(model, history, UNLIMITED)
        for key, operations in history.by_key().items():
            present = relevant(model, operations)
            valid = search(model, present, small.UNLIMITED).validity is Validity.VALID
            if key in known.valid:
                found = known.valid[key]
                right = (
                    valid and is_linearization(model, operations, found.order) and found.operations == len(operations)
                )
            elif key in known.invalid or key in known.refuted:
                right = not valid
            else:
                right = model.name == "kv" and not (valid and _python_engine_applies(model, present))
            yield valid, "" if right else f"key {key}: {history.operations}"


def _objects(name: str, count: int) -> Iterator[list[Operation]]:
    if name == "cas-register":
        return (maker.corrupted(maker.random.randint(1, 8)) for maker in small.makers(name, count))
    if name == "strings":
        return (_respelled(each, seed) for seed, each in enumerate(small_objects.histories(by_name("kv"), count)))
    return small_objects.histories(by_name(name), count) if name == "set" else programmed.histories(name, count)


def _respelled(operations: list[Operation], seed: int) -> list[Operation]:
    """With longer texts for the characters, so that some texts begin or end with others."""
    choose = random.Random(seed)
    form = choose.choice(("é{}", "{}é", "({})"))
    table = {code: form.format("1" * (code % 16)) for code in range(128)}
    return [
        replace(
            each,
            **{name: text.translate(table) for name in ("input", "output") if type(text := getattr(each, name)) is str},
        )
        for each in operations
    ]


def _interleaved(parts: tuple[list[Operation], ...]) -> History:
    operations = [
        replace(each, key=KEYS[n], call=3 * each.call + n, return_=each.return_ and 3 * each.return_ + n)
        for n, part in enumerate(parts)
        for each in part
    ]
    in_order = sorted(operations, key=lambda each: each.call)
    return History().with_operations(replace(each, index=n, process=n) for n, each in enumerate(in_order))


def _python_engine_applies(model: Model, operations: list[Operation]) -> bool:
    try:
        strings.decide(Problem(model, operations), NO_LIMITS)
    except InapplicableError:
        return False
    return True
