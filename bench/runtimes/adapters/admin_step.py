"""Runs `after_start` or an administrative step in a worker, which loads this module only if it needs it."""

from subprocess import CompletedProcess
from typing import Literal, NamedTuple

from splitbrain.systems.admin import arguments_of, operations_of
from splitbrain.systems.database import Adapter, Refused, Site
from splitbrain.systems.groups import adapter_of
lazy from splitbrain.systems.stores.adapter import send_admin_request

from .adapter_calls import failure_message

type Part = Literal["step", "undo", "done"]


class Confirmation(NamedTuple):
    """`response` is the server's confirmation, or the text that a function returned."""

    response: str = ""
    failed_assertion: str = ""


def run_step(database: Adapter, site: Site, *, name: str, part: Part, key: str, other: str) -> Confirmation:
    """Raises Refused or Unknown unless the step has succeeded."""
    operation = operations_of(database)[name]
    step = getattr(operation, part)
    other_site = site._of(other) if other else None
    if not callable(step):
        # The leader may have changed since the first step.
        follows = part != "step" or bool(operation.group)
        return Confirmation(send_admin_request(database, site, step, key, other_site, follows=follows))
    available = {"key": key, "other": other_site}
    arguments = {argument: available[argument] for argument in arguments_of(step)}
    result = None

    def run() -> None:
        nonlocal result
        result = step(site, **arguments)
        _require_success(bool(result) if part == "done" and not isinstance(result, CompletedProcess) else result)

    failed_assertion = failure_message(run)
    return Confirmation(result if isinstance(result, str) else "", failed_assertion)


def run_after_start(database: Adapter, site: Site) -> None:
    adapter, site = adapter_of(database, site)
    assert adapter._after_start_step is not None
    _require_success(adapter._after_start_step(site))


def _require_success(result: object) -> None:
    if result is False:
        raise Refused("the function returned False")
    if isinstance(result, CompletedProcess):
        result.check_returncode()
