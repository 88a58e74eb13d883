"""Calls the session class that the user has written, and turns its exceptions into outcomes.

class Session:
    unknown = (OSError, EOFError)     # these leave the outcome unknown

    async def open(self, site: Site) -> None: ...
    async def invoke(self, op: Invocation) -> Value: ...
    async def close(self) -> None: ...     # if there is something to close
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final, Protocol

from splitbrain.errors import ContractError, HistoryError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.histories.value import to_value
from splitbrain.support.tracebacks import is_programming_error
from splitbrain.systems.database import Refused, Site, Unknown

DEFAULT_UNKNOWN_ERRORS: Final = (OSError, EOFError)
"""The default exceptions that mean that an operation's outcome is unknown."""


class Session(Protocol):
    """A service's client. It is constructed without arguments, and replaced after an unknown outcome."""

    async def open(self, site: Site) -> object:
        """Connect to the service."""
        ...

    async def invoke(self, op: Invocation) -> Any:
        """Execute an operation and return its output. Raise Refused if it definitely did not take effect."""
        ...


Ready = Callable[[Site], Awaitable[object]]
"""`async def ready(site)`: whether the server `site.name` can serve clients."""


async def not_ready_reason(ready: Ready, kind: type[Session], site: Site) -> str:
    """Return why a server is not ready, or "" if it is. `kind.unknown` adds exceptions that mean "not yet ready"."""
    expected: tuple[type[Exception], ...] = (Refused, Unknown, *DEFAULT_UNKNOWN_ERRORS, *_unknown_errors(kind))
    limit = asyncio.timeout(site.timeout)
    try:
        async with limit:
            result = await ready(site)
    except expected as error:
        if limit.expired():
            return (
                f"`ready` did not return within {site.timeout:g} s and was canceled; it should check once instead of "
                "waiting"
            )
        return f"`ready` raised {error!r}"
    except Exception as error:
        hint = "; if that means that the server is not ready yet, catch it and return False"
        raise ContractError(f"`ready` raised {error!r}{'' if is_programming_error(error) else hint}") from error
    return "" if result else f"`ready` returned {result!r}"


async def open_session(kind: type[Session], site: Site) -> Session:
    """Create and open a session. Raise Refused if it cannot connect."""
    session = kind()
    try:
        await session.open(site)
    except (Refused, Unknown) as error:
        raise Refused(f"no connection: {_error_text(error)}") from error
    except ContractError:
        raise
    except _unknown_errors(session) as error:
        raise Refused(f"no connection: {_error_text(error)}") from error
    except Exception as error:
        raise _undeclared_error(session, error) from error
    return session


async def invoke_session(session: Session, op: Invocation) -> Value:
    """Execute an operation and return its output. Raise Refused if it failed, and Unknown if it may have happened."""
    try:
        output = await session.invoke(op)
    except Refused, Unknown, ContractError:
        raise
    except _unknown_errors(session) as error:
        raise Unknown(_error_text(error)) from error
    except Exception as error:
        raise _undeclared_error(session, error) from error
    try:
        return to_value(output)
    except HistoryError as error:
        raise ContractError(f"{type(session).__name__}.invoke returned an invalid output for {op.f}: {error}") from None


async def close_session(session: Session) -> None:
    """Close a session if it has a `close` method, ignoring errors."""
    close = getattr(session, "close", None)
    if close is not None:
        try:
            await close()
        except Exception:
            return


def _unknown_errors(session: Session | type[Session]) -> tuple[type[Exception], ...]:
    declared = getattr(session, "unknown", DEFAULT_UNKNOWN_ERRORS)
    return tuple(declared) if isinstance(declared, tuple | list) else (declared,)


def _undeclared_error(session: Session, error: Exception) -> ContractError:
    """Wrap an undeclared exception, with advice on declaring it unless it looks like a programming error."""
    kind = type(error)
    name = kind.__qualname__ if kind.__module__ == "builtins" else f"{kind.__module__}.{kind.__qualname__}"
    if is_programming_error(error):
        return ContractError(f"{type(session).__name__} raised {name}: {error}")
    known = ", ".join(declared.__qualname__ for declared in _unknown_errors(session))
    return ContractError(
        f"{type(session).__name__} raised {name}: {error}; if this exception means that the outcome is unknown, list "
        f"it in the class: unknown = ({known}, {name})"
    )


def _error_text(error: BaseException) -> str:
    return str(error) or type(error).__name__
