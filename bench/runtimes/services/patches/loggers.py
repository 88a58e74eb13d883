"""Gives each boot of a node its own loggers, levels and handlers, as a real process has.

Loggers that installed libraries create at import time are shared. Their records are forwarded to the running node.
"""

import logging
from typing import Any, Final

from ..machine.machine import Machine, here

REAL_ROOT: Final = logging.root
REAL_MANAGER: Final = logging.Logger.manager


class RootProxy(logging.RootLogger):
    """A proxy for the running node's root logger, or for the real one outside nodes."""

    def __init__(self) -> None:
        """Skip initialization, because the proxy has no state."""

    def __getattribute__(self, name: str) -> Any:
        if name in ("handlers", "filters", "level", "disabled", "_cache", "propagate", "parent", "name"):
            return getattr(here.machine.loggers.root if here.machine else REAL_ROOT, name)
        return super().__getattribute__(name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(here.machine.loggers.root if here.machine else REAL_ROOT, name, value)


class Manager(logging.Manager):
    """Looks up the running node's loggers, or the real ones outside nodes."""

    def __init__(self) -> None:
        super().__init__(RootProxy())

    @property
    def loggerDict(self) -> dict[str, Any]:
        return here.machine.loggers.named if here.machine else REAL_MANAGER.loggerDict

    @loggerDict.setter
    def loggerDict(self, value: dict[str, Any]) -> None:
        """Ignore the base constructor's assignment, because each node has its own dict."""


class ForwardingHandler(logging.Handler):
    """Forwards a library's log records to the node's logger of the same name."""

    def emit(self, record: logging.LogRecord) -> None:
        if here.machine is not None:
            own = logging.getLogger(record.name)
            if own.isEnabledFor(record.levelno):
                own.handle(record)


def _is_enabled(machine: Machine, logger: logging.Logger, level: int) -> bool:
    """As `isEnabledFor`. The logger of a library also follows the node's logger of the same name."""
    if REAL_IS_ENABLED_FOR(logger, level):
        return True
    is_shared = REAL_MANAGER.loggerDict.get(logger.name) is logger
    return is_shared and REAL_IS_ENABLED_FOR(logging.getLogger(logger.name), level)


REAL_IS_ENABLED_FOR: Final = logging.Logger.isEnabledFor
METHODS: Final = {(logging.Logger, "isEnabledFor"): _is_enabled}


def install() -> None:
    """Make `logging` return the running node's loggers."""
    _use(_root, _manager)
    REAL_ROOT.addHandler(_forward)


def remove() -> None:
    """Restore the real root logger and manager."""
    REAL_ROOT.removeHandler(_forward)
    _use(REAL_ROOT, REAL_MANAGER)


def _use(root: logging.RootLogger, manager: logging.Manager) -> None:
    kind: Any = logging.Logger
    vars(logging)["root"] = kind.root = root
    kind.manager = manager


_manager: Final = Manager()
_root: Final = _manager.root
_forward: Final = ForwardingHandler()
