"""ovsdb: what its answers mean, of which the server may have asked the cluster more than once."""

import json
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from typing import Any

import pytest
from canned import Canned

from splitbrain import Invocation
from splitbrain.systems.database import Refused, Unknown
from splitbrain.systems.external.ovsdb import CLIENT_PORT, Session

Make = Callable[..., tuple[Session, Canned]]
LATE = {"error": "timed out", "details": '"where" clause test failed'}
TWICE = {
    "error": "constraint violation",
    "details": 'Transaction causes multiple rows in "done" table to have identical values (7) for index on column '
    '"operation".  First row, with UUID 1, existed in the database before this transaction.',
}


def op(f: str, value: object = None, key: str | None = "x") -> Invocation:
    return Invocation(operation=7, process=0, f=f, key=key, input=value, time=0)  # type: ignore[arg-type]


def rows(*found: object) -> dict[str, Any]:
    return {"rows": [*found]}


@pytest.fixture
def session() -> Iterator[Make]:
    """Makes a session with a server that answers transactions with these results."""
    with ExitStack() as stack:

        def make(*results: list[Any]) -> tuple[Session, Canned]:
            said = (json.dumps({"id": number, "result": result}) for number, result in enumerate(results, 1))
            answers = iter(["".join(said).encode()])
            server = stack.enter_context(Canned(**{f"port{CLIENT_PORT}": answers}))
            return stack.enter_context(closing(Session(server.site({})))), server

        yield make


def test_a_change_that_was_committed_at_the_first_try_and_refused_at_the_second_is_done(session: Make) -> None:
    asked, server = session([{"count": 1}, {}, {}, TWICE], [{}, {}, TWICE])
    assert asked.invoke(op("write", 1)) is None
    assert asked.invoke(op("add", 1, key=None)) is None
    assert server.asked(0).count(b'"table": "done", "row": {"operation": 7}') == 2


def test_a_cas_that_fails_at_the_second_try_has_happened_if_it_left_its_number(session: Make) -> None:
    left, other = rows({"operation": 7}), rows({"value": 5})
    asked, _ = session([LATE, None, None], [left, other, {}, {}])
    assert asked.invoke(op("cas", (1, 2))) is True


def test_a_cas_that_fails_and_left_nothing_has_not_happened(session: Make) -> None:
    asked, _ = session([LATE, None, None], [rows(), rows({"value": 5}), {}, {}])
    assert asked.invoke(op("cas", (1, 2))) is False
    asked, _ = session([LATE, None, None], [rows(), rows({"value": 1}), {}, {}])
    with pytest.raises(Refused, match="another value, as this server sees it"):
        asked.invoke(op("cas", (1, 2)))


def test_other_errors_are_indeterminate(session: Make) -> None:
    asked, _ = session([{"error": "constraint violation", "details": 'rows in "register" table'}])
    with pytest.raises(Unknown):
        asked.invoke(op("write", 1))
