"""Distinguishes an application's statements from its driver's connection setup and health checks."""

import re
from typing import Final

from .messages import Request, Row

_OF_DRIVERS: Final = re.compile(
    r"\s*(;|-- ping|SELECT 1;?)?\s*$"
    r"|\s*(SET (?!.*ISOLATION)|SHOW |USE |DEALLOCATE |DISCARD |RESET )"
    r"|\s*SELECT (@@|(pg_catalog\.)?(set_config|version|current_schema|database)\()"
    r"|.*\b(RESET ALL|FROM (pg_catalog\.)?pg_type)\b",
    re.IGNORECASE | re.DOTALL,
)


def statement(sql: str, parameters: Row = ()) -> Request:
    """Create an SQL request, marking a driver's statement as a handshake."""
    return Request("sql", sql, parameters, is_handshake=bool(_OF_DRIVERS.match(sql)))
