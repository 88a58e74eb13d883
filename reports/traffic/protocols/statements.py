"""Distinguishes an application's statements from its driver's connection setup and health checks."""

import re
from functools import lru_cache
from typing import Final

from .messages import Request, Row

_OF_DRIVERS: Final = re.compile(
    r"\s*+(;|-- ping|SELECT 1;?)?\s*$"
    r"|\s*(SET (?!.*ISOLATION)|SHOW |USE |DEALLOCATE |DISCARD |RESET )"
    r"|\s*SELECT (@@|(pg_catalog\.)?(set_config|version|current_schema|database)\()"
    r"|.*\b(RESET ALL|FROM (pg_catalog\.)?pg_type)\b",
    re.IGNORECASE | re.DOTALL,
)


def statement(sql: str, parameters: Row = ()) -> Request:
    """Create an SQL request, marking a driver's statement as a handshake."""
    return Request("sql", sql, parameters, is_handshake=_is_from_driver(sql))


@lru_cache(maxsize=256)  # A few bytes execute a prepared statement of any length.
def _is_from_driver(sql: str) -> bool:
    return _OF_DRIVERS.match(sql) is not None
