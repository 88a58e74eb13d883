"""Strings in a sharded store, while its configuration changes: groups join and leave, shards are moved.

Clients request these changes like any other operation, on a separate key. The strings and the changes are each checked
against a sequential model.
"""

import random
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import cycle
from typing import cast

from splitbrain.checkers import findings
from splitbrain.checkers.checker import Budget, Checker, stages
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import kv
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.signatures import Shape, Signature, Signatures
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.reports.formatting.text import pluralize

from ..definition.generators import Generator, Mix, PerKey, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names
from .kv import string_requests, unique_pieces
from .shard_master_check import check_master
from .shard_master_model import GROUPS, NEWEST, NO_OWNER, SHARDS, QueryOutput

CONFIGURATION = "configuration"
"""The key of shard master operations."""
MASTER_SIGNATURES = {
    **dict.fromkeys(("join", "leave", "move"), Signature(output=Shape("true or false", bool))),
    "query": Signature(output=Shape("[number, owners, groups] or nil", QueryOutput, None)),
}


def calls(test: Test, random: random.Random) -> Calls:
    """Generate `kv` operations, and shard master operations (about one in seven with three keys)."""
    pieces = unique_pieces()
    keys = cycle(key_names(test))
    strings: dict[Value, Generator] = {key: string_requests(random, pieces) for key in key_names(test)}
    return Calls(
        faults=PerKey(random, {**strings, CONFIGURATION: master_requests(random)}),
        probes=(
            lambda: Request("get", next(keys)),
            lambda: Request("append", next(keys), next(pieces)),
            lambda: Request("query", CONFIGURATION, NEWEST),
        ),
        final=tuple(Request("get", key) for key in key_names(test)),
        write_to=lambda key: None if key == CONFIGURATION else Request("append", key, next(pieces)),
        reconfigure=lambda: move(random),  # A walk sends these during failovers.
    )


def move(random: random.Random) -> Request:
    return Request("move", CONFIGURATION, (random.randrange(SHARDS), random.choice(GROUPS)))


def master_requests(random: random.Random) -> Generator:
    """Mix moves, joins, leaves and queries 4:2:2:1."""

    def group() -> str:
        return random.choice(GROUPS)

    return Mix(
        random,
        (4, Repeat(lambda: move(random))),
        (2, Repeat(lambda: Request("join", CONFIGURATION, group()))),
        (2, Repeat(lambda: Request("leave", CONFIGURATION, group()))),
        (1, Repeat(lambda: Request("query", CONFIGURATION, NEWEST))),
    )


def invented_configurations(history: History) -> list[findings.ValueAnomaly]:
    """Find impossible `query` responses, such as too high a number, or an unknown group or server."""
    # An upper bound: each initial join and each requested change creates at most one configuration.
    newest = len(GROUPS) + sum(op.f in MASTER_SIGNATURES and op.f != "query" for op in history)
    servers_of: dict[str, list[str]] = {}  # A group keeps its servers.
    anomalies = []
    for op in history:
        if op.f == "query" and op.outcome == "ok" and op.output is not None:
            number, owners, groups = cast("QueryOutput", op.output)
            known = all(
                name in GROUPS
                and all(server.startswith(name) for server in servers)
                and servers_of.setdefault(name, sorted({*servers})) == sorted(servers)
                for name, servers in groups
            )
            if not (known and 0 <= number <= newest and len(owners) == SHARDS and {*owners} <= {NO_OWNER, *GROUPS}):
                anomalies.append(findings.ValueAnomaly("configuration nobody made", number, (op,)))
    return anomalies


@dataclass(frozen=True)
class ShardedChecker:
    """Checks the model's operations with `checker`, and the shard master's against its own model."""

    model: Model
    checker: Checker

    @property
    def name(self) -> str:
        return self.checker.name

    def signatures(self, history: History) -> Signatures:
        return MASTER_SIGNATURES | dict.fromkeys(self.model.functions, Signature())

    def check(self, history: History, budget: Budget) -> Verdict:
        *_, verdict = self.stages(history, budget)
        return verdict

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """Yield the verdict as soon as it is known, and again as its explanation grows."""
        if wrong := invented_configurations(history):
            yield findings.verdict("configurations", wrong, "")
            return
        data_stages = stages(self.checker, self._data_operations(history), budget)
        data = next(data_stages)
        has_master_success = any(op.f in MASTER_SIGNATURES and op.outcome == "ok" for op in history)
        if data.validity is Validity.INVALID or not has_master_success:
            yield data
            yield from data_stages
            return
        for master in check_master(history, budget):
            if master.validity is not Validity.VALID:
                yield master
            elif data.validity is Validity.VALID:
                master_count = sum(op.f in MASTER_SIGNATURES for op in history)
                yield replace(
                    data, reason=f"{data.reason}; {pluralize(master_count, 'shard master operation')} linearizable"
                )
            else:
                yield data

    def _data_operations(self, history: History) -> History:
        return history.with_operations(op for op in history if op.f in self.model.functions)


STRINGS: Checker = ShardedChecker(kv(), linearizable(kv()))

WORKLOAD = Workload(
    name="sharded",
    summary="put, append and get of strings, while groups join and leave and shards move",
    calls=calls,
    checkers=(STRINGS,),
)
