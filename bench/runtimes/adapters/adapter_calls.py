"""The adapter calls that run in worker processes (processes/clients/launcher.py:Caller).

The runtime calls `caller(ready, site)`, and a worker then runs `ready(database, site)` with its own copy of the
adapter. A group of servers, such as an application's Redis, may have a separate adapter. `adapter_of` selects it.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from splitbrain.errors import ContractError
from splitbrain.support.tracebacks import line_of
from splitbrain.systems.database import Adapter, Connection, Difference, Refused, Site, Unknown
from splitbrain.systems.groups import adapter_of, clients_adapter_of, defines
from splitbrain.systems.set_up_secrets import Secrets, secrets_in

from ..processes.clients.worker import WorkerCode
from .adapter_errors import calling
from .commands import commands_of, environment_of, user_prefix
lazy from ...definition import catalogue

type StepResult = str | Secrets
"""The reason to retry a startup step, or after a success the secrets that it has returned."""


def named(system: str, workload: str) -> WorkerCode:
    """Load a system by name, and return its worker adapter for the workload."""
    tested = catalogue.system(system)
    tested = tested.processes or tested  # A system may have an equivalent that consists of programs.
    assert tested.database is not None
    return for_workers(tested.adapters.get(workload, tested.database))


def for_workers(database: Adapter) -> WorkerCode:
    """Return the worker adapter. It uses the database's `connect` if defined, and otherwise the server group's."""
    return WorkerCode(database if defines(database, "connect") else _GroupClients(database), database)


@dataclass(frozen=True)
class _GroupClients:
    database: Adapter

    def connect(self, site: Site) -> Connection:
        adapter, site = adapter_of(self.database, site)
        return adapter.connect(site)


def prepare(database: Adapter, site: Site) -> None:
    adapter, site = adapter_of(database, site)
    adapter.prepare(site)


def commands(database: Adapter, site: Site) -> tuple[Sequence[Sequence[str]], Mapping[str, str]]:
    """The server's commands, and their environment."""
    prefixed = [[*user_prefix(database, site), *command] for command in commands_of(database, site)]
    return prefixed, environment_of(database, site)


def ready(database: Adapter, site: Site) -> bool:
    adapter, site = adapter_of(database, site)
    return bool(adapter.ready(site))


def role(database: Adapter, site: Site) -> str:
    adapter, site = adapter_of(database, site)
    return adapter.role(site)


def before_start(database: Adapter, site: Site) -> StepResult:
    return _attempt("before_start", database, site)


def request_join(database: Adapter, site: Site) -> StepResult:
    return _attempt("request_join", database, site)


def set_up(database: Adapter, site: Site) -> StepResult:
    adapter, client_site = clients_adapter_of(database, site)
    # If clients connect through a group's adapter, its setup runs before that of the system.
    of_group = Secrets() if adapter is database else _attempt("set_up", adapter, client_site)
    if isinstance(of_group, str):
        return of_group
    of_system = _attempt("set_up", database, site)
    return of_system if isinstance(of_system, str) else Secrets(of_group | of_system)


def differences(database: Adapter, sites: Sequence[Site]) -> str:
    """Describe how the servers differ, or return "" if they agree. A failed `assert` counts as a difference."""
    return failure_message(lambda: database.differences(sites))


def check(database: Adapter, site: Site, name: str) -> str:
    """Run the named check. Return its failure message, or "" if it passes."""
    run = next(candidate.run for candidate in database.checks() if candidate.name == name)
    return failure_message(lambda: _validate_check_result(run(site)))


def remove_member(database: Adapter, site: Site, member: Site) -> None:
    database.remove_member(site, member)


def add_member(database: Adapter, site: Site, member: Site) -> None:
    database.add_member(site, member)


def failure_message(run_check: Callable[[], str | None]) -> str:
    try:
        result = run_check()
        return result if isinstance(result, Difference) else str(result or "")
    except AssertionError as error:
        return f"{str(error) or 'an assertion failed'} ({line_of(error)})"


def _attempt(method: str, database: Adapter, site: Site) -> StepResult:
    retryable_errors: tuple[type[Exception], ...] = (Refused, Unknown, OSError, *database.refused, *database.unknown)
    with calling(method, site.name):
        try:
            return secrets_in(getattr(database, method)(site))
        except retryable_errors as error:
            return str(database.translated(error)) or type(error).__name__


def _validate_check_result(returned: object) -> str | None:
    """Validate a check's return value. Without this, a check that signals failure with False would pass."""
    if returned is None or isinstance(returned, str):
        return returned
    raise ContractError(
        f"it returned {returned!r:.80}: return None on success; on failure, return a message or use `assert`"
    )
