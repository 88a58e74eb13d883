"""Runs one step of an administrative operation in a worker, which loads this module only if it needs it."""

from subprocess import CompletedProcess

from splitbrain.support.loading import resolve
from splitbrain.systems.admin import operations_of
from splitbrain.systems.database import Adapter, Refused, Site


def run_step(database: Adapter, site: Site, *, name: str, is_undo: bool) -> None:
    operation = operations_of(database)[name]
    step = operation.undo if is_undo else operation.step
    if not callable(step):
        resolve("splitbrain.systems.stores.adapter:send_admin_request")(database, site, step)
        return
    result = step(site)
    if result is False:
        raise Refused("the function returned False")
    if isinstance(result, CompletedProcess):
        result.check_returncode()
