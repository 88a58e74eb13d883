"""A `Test` names its system, workload and mode. A `Setup` has the objects.

A command calls `setup_of` once, and passes the result down. Code that varies the test derives another setup:

    setup = setup_of(Test("raft"))
    setup.with_changes(seed=2)     # shares everything but the test
    setup.with_changes(servers=5)  # is resolved again
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import cycle, islice
from pathlib import Path
from typing import Final

from msgspec import structs

from splitbrain.errors import ContractError, UsageError
from splitbrain.systems.groups import defines
from splitbrain.systems.system import Deployment, FaultModel, System, deployment_of

from ..definition import catalogue
from ..definition.test import TASK_ORDERS, Test, require_within_limits
from ..definition.workload import Workload
from ..runtimes.kind import RuntimeKind
from ..runtimes.provenance import Provenance, commits_of
from ..runtimes.registry import kind_of
from .declared_names import require_known_names
lazy from ..definition.user_files import hashes, named_paths

RUN_FIELDS: Final = frozenset(
    (
        *("seed", "date", "plan", "requests", "trace", "chosen"),
        *("clients", "keys", "operations", "rate", "time", "timeout", "open_ended", "pins_operations"),
        *("stop_on_violation", "heal_on_violation", "fail_on"),
    )
)
"""The fields of a test that affect only its run. Any other may change the system, the workload or the servers."""


@dataclass(frozen=True)
class Setup:
    """A test with everything that it names.

    Attributes:
        declared: The system as its author wrote it.
        system: That system, adapted to the mode. For example, real mode drops the faults that its network lacks.
        kind: The description of the mode.
        deployment: The nodes. A service's platform has state, so each run needs a setup of its own.
    """

    test: Test
    declared: System
    system: System
    workload: Workload
    kind: RuntimeKind
    deployment: Deployment

    @property
    def groups(self) -> Mapping[str, str]:
        """The group of each server."""
        return self.deployment.groups

    @cached_property
    def fault_model(self) -> FaultModel:
        """The system's fault model for these servers, in which every tolerance has plain numbers."""
        return self.system.fault_model.among(self.groups)

    @property
    def is_traced(self) -> bool:
        """Whether the servers are external programs in the simulator, as opposed to nodes or services."""
        return self.system.fault_model.traced

    @property
    def contacts(self) -> list[str]:
        """The server assigned to each thread's client."""
        adapter_groups = {} if self.system.database is None else self.system.database.groups
        serving = [name for name, group in self.groups.items() if not adapter_groups or adapter_groups[group].clients]
        first_group = next(iter(self.groups.values()))  # It serves if no group is marked for clients.
        serving = serving or [name for name, group in self.groups.items() if group == first_group]
        return list(islice(cycle(serving), self.test.clients))

    def with_changes(self, **fields: object) -> Setup:
        """Return the setup of the test with these fields. Raises as `setup_of` does."""
        return self.with_test(structs.replace(self.test, **fields))

    def with_test(self, test: Test) -> Setup:
        """Return the setup of a variant of the test. Raises as `setup_of` does."""
        changed = {name for name in test.__struct_fields__ if getattr(test, name) != getattr(self.test, name)}
        if not changed <= RUN_FIELDS:
            return setup_of(test)
        return Setup(test, self.declared, self.system, self.workload, self.kind, self.deployment)

    def provenance(self) -> Provenance:
        """Identify the code that a run of the test would depend on here and now."""
        of_runtime = self.kind.provenance(self.system, self.test)
        python_path = "" if catalogue.bundled(self.test.system) else os.environ.get("PYTHONPATH", "")
        paths = named_paths(self.test)
        commits = of_runtime.commits if "system" in of_runtime.commits else commits_of([*map(Path, paths)])
        return structs.replace(
            of_runtime, commits=commits, files=hashes(self.test), paths=paths, python_path=python_path
        )


def setup_of(test: Test) -> Setup:
    """Look up the test's names, and deploy its nodes.

    Raises UsageError for an unknown name or an unsupported setting, and ContractError if the system's `deploy` fails.
    """
    require_within_limits(test)
    declared = catalogue.system(test.system, test.mode, test.workload, test.options)
    workload = _workload(declared, test)
    if test.bug is not None:
        catalogue.bug(declared, test.bug)
    for name, value in test.options:
        catalogue.require_option(declared, test.workload, name, value)
    kind = kind_of(declared, test)
    system = kind.adapt_system(declared, test)
    deployment = _deploy(system, workload, test)
    promised_level = declared.level(dict(test.options))
    return Setup(test, declared, system, workload.of(test, promised_level), kind, deployment)


def _workload(system: System, test: Test) -> Workload:
    workload = catalogue.workload(test.workload, system)
    # A user's workload is named `module:attribute`, and may run on any system.
    if ":" not in test.workload and test.workload not in catalogue.supported_workloads(system):
        raise UsageError(
            f"{system.name} does not support the workload {test.workload}: "
            f"choose {' or '.join(catalogue.supported_workloads(system))}, or pass your own as module:attribute"
        )
    has_own_checks = system.database and any(defines(system.database, method) for method in ("checks", "differences"))
    if not workload.checkers and not has_own_checks:
        raise UsageError(f"the workload {test.workload} has no checkers: add at least one to `checkers`")
    return workload


def _deploy(system: System, workload: Workload, test: Test) -> Deployment:
    try:
        deployment = deployment_of(system, test.servers, test.bug, test.options)
    except Exception as error:
        raise ContractError(f"{test.system}: deploy failed: {type(error).__name__}: {error}") from error
    if not isinstance(deployment, Deployment):
        raise ContractError(f"{test.system}: deploy returned a {type(deployment).__name__}, not a Deployment")
    ungrouped = next((name for name in deployment.servers if name not in deployment.groups), None)
    if ungrouped is not None:
        raise ContractError(f"{test.system}: deploy returned no group for {ungrouped}: add it to `groups`")
    require_known_names(system, test, deployment)
    if test.task_order not in TASK_ORDERS:
        raise UsageError(f"task_order must be {' or '.join(TASK_ORDERS)}, not {test.task_order!r}")
    if test.task_order == "fixed":
        if deployment.platform is None:
            raise UsageError("--task-order applies only to asyncio services in simulated mode: remove it")
        deployment.platform.fix_task_order()
    # A platform hosts nodes such as asyncio services. Tell it which operations of a user's workload
    # (`module:attribute`) only read, so that they fail instead of having an unknown outcome.
    if deployment.platform is not None and ":" in test.workload:
        deployment.platform.know_reads(workload.changes_nothing)
    client_options = {name: value for name, value in test.options if name in deployment.client_options}
    return replace(deployment, client=partial(deployment.client, **client_options)) if client_options else deployment
