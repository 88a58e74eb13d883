"""The error of a system that starts, but does not serve its clients before any fault."""

from collections.abc import Sequence

from splitbrain.errors import UsageError
from splitbrain.systems.stores.exchange import Exchange, rejected_operations

from .warm_up import WarmUp


class WarmUpError(UsageError):
    """`is_refusal` is true if the system responded to the writes with errors, instead of timing out or losing them."""

    def __init__(self, problem: str, is_refusal: bool = False) -> None:
        super().__init__(problem)
        self.is_refusal = is_refusal


def warm_up_error(warm_up: WarmUp, exchanges: Sequence[Exchange]) -> WarmUpError:
    update = warm_up.failed_update
    if update is None:
        return WarmUpError(warm_up.problem)
    return WarmUpError(warm_up.problem, update.outcome == "fail" or update.operation in rejected_operations(exchanges))
