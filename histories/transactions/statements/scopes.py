"""Rejects logs in which one name may refer to several tables, through per-session schemas or temporary tables."""

import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from splitbrain.errors import HistoryError

from ...operation import Value
from .execution import Execution
from .sql import without_comments
from .sql_parser import definition_of
from .statement import RESET, SETTING, ErrorLocation, Statement

_SCHEMA_SELECTION: Final = re.compile(
    r"(?i)\s*(?:use\b|set\s+(?:\w+\s+)?(?:search_path|schema|database)\s*(?:=|to\b))\W*(\w+)"
)
_TEMPORARY: Final = re.compile(r"(?i)\s*create\s[\w\s]*?\btemp(?:orary)?\s+table\b")


def require_one_scope(
    statements: Sequence[Statement], by_table: Mapping[str, Sequence[Execution]], location: ErrorLocation
) -> None:
    """Raise HistoryError if statements with the same table name may have used different tables.

    A session that selects no schema uses its connection's default. This is assumed to match the other sessions, unless
    the log creates two tables with that name.
    """
    settings = (statement for statement in statements if statement.kind in (SETTING, RESET))
    texts = {id(setting): without_comments(setting.text) for setting in settings}
    if not any(_SCHEMA_SELECTION.match(text) or _TEMPORARY.match(text) for text in texts.values()):
        return

    # The table of each statement, unless its name includes the schema.
    tables = {id(execution.statement): name for name, own in by_table.items() if "." not in name for execution in own}
    schemas: dict[Value, str] = {}  # Each session's current schema.
    temporary: set[tuple[Value, str]] = set()  # (session, table)
    created: Counter[str] = Counter()
    scopes: dict[str, set[object]] = defaultdict(set)  # Where each name was resolved; None is the default schema.
    for statement in statements:
        text = texts.get(id(statement), "")
        if choice := _SCHEMA_SELECTION.match(text):
            schemas[statement.session] = choice[1].lower()
        elif text and (definition := definition_of(text)):
            created[definition.table.rpartition(".")[2]] += 1
            if _TEMPORARY.match(text):
                temporary.add((statement.session, definition.table))
        elif name := tables.get(id(statement)):
            is_temporary = (statement.session, name) in temporary
            scopes[name].add(("temporary", statement.session) if is_temporary else schemas.get(statement.session))
            if len(scopes[name] if created[name] > 1 else scopes[name] - {None}) > 1:
                location.statement = statement
                why = "it is temporary" if is_temporary else "the schema or the session differs"
                advice = "use a unique name for each table"
                raise HistoryError(f"{name} may refer to a different table than before, because {why}: {advice}")
