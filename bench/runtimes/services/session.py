"""Calls the session class that the user has written, and turns its exceptions into outcomes.

class Session:
    unknown = (OSError, EOFError)     # after these nobody knows whether the operation has happened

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
from splitbrain.support.tracebacks import is_mistake
from splitbrain.systems.database import Refused, Site, Unknown

UNKNOWN: Final = (OSError, EOFError)
"""What a session raises, unless it says otherwise, when nobody knows whether an operation has happened."""


class Session(Protocol):
    """What a client does. Its class is called without arguments, anew after each failure."""

    async def open(self, site: Site) -> object:
        """Connect to the service."""
        ...

    async def invoke(self, op: Invocation) -> Any:
        """Carry out the operation, and give its output. Raises Refused if it certainly did not happen."""
        ...


Ready = Callable[[Site], Awaitable[object]]
"""`async def ready(site)`: whether the server `site.name` can serve clients."""


async def unready(ready: Ready, kind: type[Session], site: Site) -> str:
    """The reason why a server is not ready, "" if it is ready. `kind` lists the exceptions that mean "not yet"."""
    expected: tuple[type[Exception], ...] = (Refused, Unknown, *UNKNOWN, *_unknown(kind))
    limit = asyncio.timeout(site.timeout)
    try:
        async with limit:
            answer = await ready(site)
    except expected as error:
        if limit.expired():
            return (
                f"`ready` did not return within {site.timeout:g} s and was canceled; it should check once instead of "
                "waiting"
            )
        return f"`ready` raised {error!r}"
    except Exception as error:
        hint = "; if that means that the server is not ready yet, catch it and return False"
        raise ContractError(f"`ready` raised {error!r}{'' if is_mistake(error) else hint}") from error
    return "" if answer else f"`ready` returned {answer!r}"


async def opened(kind: type[Session], site: Site) -> Session:
    """A session that is open. Raises Refused if nobody can be reached."""
    session = kind()
    try:
        await session.open(site)
    except (Refused, Unknown) as error:
        raise Refused(f"no connection: {_words(error)}") from error
    except ContractError:
        raise
    except _unknown(session) as error:
        raise Refused(f"no connection: {_words(error)}") from error
    except Exception as error:
        raise _unforeseen(session, error) from error
    return session


async def asked(session: Session, op: Invocation) -> Value:
    """The output of the operation. Raises Refused if it did not happen, and Unknown if nobody knows."""
    try:
        output = await session.invoke(op)
    except (Refused, Unknown, ContractError):
        raise
    except _unknown(session) as error:
        raise Unknown(_words(error)) from error
    except Exception as error:
        raise _unforeseen(session, error) from error
    try:
        return to_value(output)
    except HistoryError as error:
        raise ContractError(f"{type(session).__name__}.invoke returned an invalid output for {op.f}: {error}") from None


async def ended(session: Session) -> None:
    """Close a session, if it can be closed, whatever comes of that."""
    close = getattr(session, "close", None)
    if close is not None:
        try:
            await close()
        except Exception:
            return


def _unknown(session: Session | type[Session]) -> tuple[type[Exception], ...]:
    given = getattr(session, "unknown", UNKNOWN)
    return tuple(given) if isinstance(given, tuple | list) else (given,)


def _unforeseen(session: Session, error: Exception) -> ContractError:
    """Says how to list an exception that the session does not foresee, unless it shows a mistake in the code."""
    kind = type(error)
    name = kind.__qualname__ if kind.__module__ == "builtins" else f"{kind.__module__}.{kind.__qualname__}"
    if is_mistake(error):
        return ContractError(f"{type(session).__name__} raised {name}: {error}")
    known = ", ".join(each.__qualname__ for each in _unknown(session))
    return ContractError(
        f"{type(session).__name__} raised {name}: {error}; if this exception means that the outcome is unknown, list "
        f"it in the class: unknown = ({known}, {name})"
    )


def _words(error: BaseException) -> str:
    return str(error) or type(error).__name__
