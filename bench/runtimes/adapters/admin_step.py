"""Runs `after_start` or an administrative step in a worker, which loads this module only if it needs it."""

from subprocess import CompletedProcess

from splitbrain.systems.admin import operations_of
from splitbrain.systems.database import Adapter, Refused, Site
from splitbrain.systems.groups import adapter_of
lazy from splitbrain.systems.stores.adapter import send_admin_request


def run_step(database: Adapter, site: Site, *, name: str, is_undo: bool) -> None:
    operation = operations_of(database)[name]
    step = operation.undo if is_undo else operation.step
    assert step is not None
    if not callable(step):
        send_admin_request(database, site, step)
        return
    _require_success(step(site))


def run_after_start(database: Adapter, site: Site) -> None:
    adapter, site = adapter_of(database, site)
    assert adapter._after_start_step is not None
    _require_success(adapter._after_start_step(site))


def _require_success(result: object) -> None:
    if result is False:
        raise Refused("the function returned False")
    if isinstance(result, CompletedProcess):
        result.check_returncode()
