"""Infers the field that pairs invocations with completions: the client, or an operation id.

`events.py` calls this for each candidate event type field. The first of `CLIENT_RULES` that returns fields decides. An
id is used only if the client does not pair the events. `pod+thread` stands for a combination of two fields.
"""

from collections.abc import Sequence
from functools import cache
from typing import Any, Final

from ..field_names import IGNORABLE_FIELDS, MACHINES, STANDARD_NAMES, candidate_meanings, stem
from ..rows.table import values_at
from .intervals import IntervalSearch
from .rules import first_result


class Pairing:
    """Tests fields for pairing the events in `rows`. `is_invocation` and `f` (the operation name) describe each event.

    Unless the event types are certain (`is_sure`), more than 40% of the events must be completions.
    """

    def __init__(
        self,
        search: IntervalSearch,
        type_: str,
        rows: Sequence[int],
        is_invocation: list[bool],
        f: Sequence[Any],
        *,
        is_sure: bool,
    ) -> None:
        self.search = search
        self.builder = search.builder
        self.free = search.builder.free(search.columns)  # the fields without a meaning so far
        self.type_field = type_
        self.is_invocation = is_invocation
        self.f = f
        self.is_sure = is_sure
        self.values = cache(lambda field: values_at(search.table.joined(field.split("+")), rows))
        self.named_clients = self._named_clients()
        self.id_fields = self._ids()

    def choose(self) -> bool:
        """Assign the meanings `client` and `id`, and return whether the records are events. Raises `HistoryError`."""
        builder = self.builder
        client_field = "+".join(self.builder.fields_for("client"))
        clients = [] if builder.is_user_specified("client") else first_result(CLIENT_RULES, self) or []
        if not self.id_fields and self.is_sure and not clients and not client_field:
            raise self.search.missing_field_error("the client", "client=NAME")
        if (
            not self.id_fields
            and not self.is_sure
            and not (self.pairs_events(client_field) if client_field else clients)
        ):
            return False
        builder.choose_fields("which field is the client", [{"client": field} for field in clients])
        if not builder.fields_for("client") or not self.pairs_events("+".join(builder.fields_for("client"))):
            builder.assign("id", *builder.free(self.id_fields)[:1])
        return True

    def pairs_events(self, field: str) -> bool:
        """Whether each completion follows an invocation of the same operation, with the same value in the field."""
        waiting: dict[Any, str] = {}
        for owner, is_invocation, name in zip(self.values(field), self.is_invocation, self.f, strict=True):
            if is_invocation and owner is not None:
                waiting[owner] = name
            elif owner not in waiting or name not in (None, waiting.pop(owner)):  # A completion may omit the name.
                return False
        has_enough_completions = self.is_sure or 5 * self.is_invocation.count(False) > 2 * len(self.is_invocation)
        return field != self.type_field and has_enough_completions

    def distinct_count(self, field: str) -> int:
        """How many distinct values the field has."""
        return len({*self.values(field)})

    def is_constant(self, field: str) -> bool:
        """Whether the field has one value. Under a name such as `client`, there is simply one client."""
        return self.distinct_count(field) <= 1 and stem(field) not in STANDARD_NAMES

    def _named_clients(self) -> list[str]:
        """Return the fields named like clients. If machines share client ids, `machine+client` comes first."""
        fields = sorted(self.search.candidates("client", bool), key=self.is_constant)  # `bool` accepts any field.
        if len(fields) > 1:  # Beside another client field, a `tid` that never repeats is a transaction id.
            invocations = sum(self.is_invocation)
            fields = [field for field in fields if stem(field) != "tid" or self.distinct_count(field) < invocations]
        if fields and not self.builder.is_user_specified("client"):
            for machine in self.free:
                is_machine = stem(machine) in MACHINES or (stem(machine) == "host" and not self.pairs_events(fields[0]))
                combined = f"{machine}+{fields[0]}"
                if is_machine and self.distinct_count(combined) > self.distinct_count(fields[0]):
                    fields.insert(0, combined)
        return fields

    def _ids(self) -> list[str]:
        """Return the fields that pair the events and have a unique value per operation."""
        fields = [field for field in self.free if candidate_meanings(field).keys() <= {"id", "index"}]
        fields += [field for field in self.free if stem(field) == "tid" and field not in self.named_clients]
        fields = [
            field
            for field in fields
            if self.pairs_events(field) and self.distinct_count(field) == sum(self.is_invocation)
        ]
        return self.search.candidates("id", fields.__contains__) or fields

    def unnamed_clients(self) -> list[str]:
        """The other fields that pair the events. An id is a client only if there is nothing else."""
        fields = [
            f for f in self.free if candidate_meanings(f).keys() <= {"node", "id"} and stem(f) not in IGNORABLE_FIELDS
        ]
        fields = [field for field in fields if self.pairs_events(field) and self.distinct_count(field) > 1]
        return [
            field
            for field in fields
            if field not in self.id_fields or (self.id_fields == [field] and not self.named_clients)
        ]


def _named_client_that_pairs(pairing: Pairing) -> list[str] | None:
    """`thread` pairs the events, and `process` does not, because its threads overlap."""
    fields = [
        field for field in pairing.named_clients if pairing.pairs_events(field) and not pairing.is_constant(field)
    ]
    return fields[:1] or None


def _named_client_that_overlaps(pairing: Pairing) -> list[str] | None:
    """`client=1` has two operations open, and `id` tells them apart."""
    if not pairing.named_clients or not (pairing.is_sure or pairing.id_fields):
        return None
    return (
        pairing.named_clients[:1]
        if pairing.distinct_count(pairing.named_clients[0]) > 1 or not pairing.unnamed_clients()
        else None
    )


def _any_field_that_pairs(pairing: Pairing) -> list[str] | None:
    """`lane=1`, `lane=2`: a field of unknown name pairs the events."""
    return pairing.unnamed_clients() or None


CLIENT_RULES: Final = (_named_client_that_pairs, _named_client_that_overlaps, _any_field_that_pairs)
