"""Chooses the *sizes* of a run, such as its numbers of operations, keys and servers, unless the user has set them.

The `for_…` functions return the fields of the test to change, such as `{"keys": 16}`. `earlier_runs` counts the runs of
the same strategy, and `fixed` names the fields that must stay.
"""

from collections import Counter
from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.nemesis import search_tuning
from splitbrain.systems.database import supports_membership_changes
from splitbrain.systems.traits import clients_choose_server, serves_during_faults

from ..definition.choices import without_choices
from ..definition.defaults import defaults_of
from ..definition.test import Test
from ..setup.setup import Setup
from .rotation import Variant

SIZES: Final = ("operations", "rate", "keys", "servers", "clients", "timeout")


def explicit_sizes(test: Test) -> list[str]:
    """The sizes that are not the defaults of the test's system, or that the user has pinned."""
    default = with_default_sizes(test, SIZES)
    pinned = ["operations"] if test.pins_operations else []  # The user passed the default value explicitly.
    return [name for name in SIZES if name in pinned or getattr(test, name) != getattr(default, name)]


def with_default_sizes(test: Test, names: Collection[str]) -> Test:
    """The test with the defaults of its system for these sizes."""
    defaults = defaults_of(test.system, test.workload, test.mode, test.options)
    return replace(without_choices(test, *names), **{name: defaults.get(name) for name in names})


def for_random_run(setup: Setup, earlier_runs: int, fixed: Collection[str], servers: int = 0) -> dict[str, int]:
    """Enlarge the cluster of nodes or services, and shorten the first runs of external programs.

    Applications are not shortened, because they need long faults. An upgrade needs the whole run too.
    """
    test, workload = setup.test, setup.workload
    if not setup.is_traced:
        return with_servers(setup, max(test.servers, servers), fixed)
    operations = search_tuning.FIRST_OPERATIONS * (earlier_runs + 1)
    # A test is `open_ended` unless it sets its time or requests.
    is_free = test.open_ended and {"operations", "rate"}.isdisjoint(fixed)
    is_shorter = operations * workload.pace(test) < workload.lasts(test)  # `pace` is the time per operation.
    needs_whole_run = not serves_during_faults(setup.fault_model) or test.upgrade
    return {"operations": operations} if is_free and is_shorter and not needs_whole_run else {}


def for_walk(setup: Setup, variant: Variant, fixed: Collection[str]) -> dict[str, int]:
    """Choose the variant's servers if possible, and enough keys and clients. Each external server needs several."""
    test, system = setup.test, setup.system
    if not setup.is_traced:
        sizes = with_servers(setup, variant.servers, fixed) if variant.servers else {}
        crowd = _at_least(test, fixed, search_tuning.CROWD_KEYS, search_tuning.CROWD_CLIENTS)
        return sizes | crowd if variant.is_crowded else sizes
    has_clients = "clients" not in fixed or test.clients >= variant.servers
    is_usual_size = variant.servers % 2 or (system.database and supports_membership_changes(system.database))
    can_grow = "servers" not in fixed and has_clients and is_usual_size and _can_grow(setup, variant.servers)
    sizes = {"servers": variant.servers} if can_grow else {}
    groups = setup.with_changes(**sizes).groups
    keys = search_tuning.WALK_KEYS if test.workload != "kv" or len({*groups.values()}) > 1 else 0
    clients = search_tuning.WALK_CLIENTS_PER_SERVER * len(groups)
    return sizes | _at_least(test, fixed, keys, search_tuning.LAB_CLIENTS if clients_choose_server(system) else clients)


def with_servers(setup: Setup, servers: int, fixed: Collection[str]) -> dict[str, int]:
    is_possible = "servers" not in fixed and servers != setup.test.servers and _can_resize(setup, servers)
    return {"servers": servers} if is_possible else {}


def _at_least(test: Test, fixed: Collection[str], keys: int, clients: int) -> dict[str, int]:
    sizes = {}
    if "keys" not in fixed and 1 < test.keys < keys:
        sizes["keys"] = keys
    if "clients" not in fixed and test.clients < clients:
        sizes["clients"] = clients
    return sizes


def _can_resize(setup: Setup, servers: int) -> bool:
    """Whether the system accepts this number of servers, and builds a group of that size."""
    try:
        groups = setup.with_changes(servers=servers).groups
    except ContractError, UsageError:
        return False
    return servers in Counter(groups.values()).values()


def _can_grow(setup: Setup, servers: int) -> bool:
    """A group may have a fixed size."""
    return setup.test.servers < servers == len(setup.with_changes(servers=servers).groups)
