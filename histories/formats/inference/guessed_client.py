"""Lists the fields that may identify the sessions, in case the guessed client turns out to number the operations."""

from collections.abc import Callable, Sequence
from typing import Any

from ..field_names import STANDARD_NAMES, candidate_meanings, may_number_requests, stem
from .builder import MappingBuilder


def possible_clients(builder: MappingBuilder, values_of: Callable[[str], Sequence[Any]]) -> tuple[str, ...]:
    """Return the guessed client, followed by the ignored fields that could replace it, or () if there is no doubt."""
    client = "+".join(builder.fields_for("client"))
    if not client or builder.is_user_specified("client"):
        return ()

    def may_be_client(field: str) -> bool:
        values = [value for value in values_of(field) if value is not None]
        if ("none", field) in builder.options or not {*map(type, values)} <= {int, str}:
            return False
        # Beside a field that is called `client`, a constant such as a region is not a session.
        may_be_constant = stem(client) not in STANDARD_NAMES or "client" in candidate_meanings(field)
        return (1 if may_be_constant else 2) <= len({*values}) < len(values)

    rivals = [*filter(may_be_client, builder.fields_for("none", "remark"))]
    return (client, *rivals) if rivals or may_number_requests(client) else ()
