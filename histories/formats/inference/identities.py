"""Infers the client, the key and the server of operations, from fields with known names."""

from typing import Final

from ..field_names import MACHINES, NUMBERED_SPACES, OFFICIAL, SPACES
from ..vocabulary import OPERATIONS, operation
from .intervals import overlap
from .sample import Field, Sample
from .signs import types


def infer_identities(sample: Sample) -> None:
    """Give the meanings `client`, `key` and `node`."""
    for rule in RULES:
        rule(sample)


def _named_client(sample: Sample) -> None:
    """`worker=3`. The client of events is known already, because it pairs them."""
    if not sample.draft.invocations:
        _choose(sample, "client")


def _named_key(sample: Sample) -> None:
    """`register=x`."""
    _choose(sample, "key")


def _choose(sample: Sample, meaning: str) -> None:
    """Take the likeliest field. Fields that are never filled together are one, and other fields are a question."""
    fields = [each for each in sample.free(meaning) if not each.is_thing and not _names_operations(each)]
    if not fields or sample.draft.having(meaning):
        return
    best, *rest = sorted(fields, key=_doubtfulness)
    others = [each.name for each in rest if each.inputs()]
    if apart := [name for name in others if all(None in both for both in sample.joined([best.name, name]))]:
        choices = ["+".join((best.name, *apart))]
    else:
        rivals = [] if best.stem in OFFICIAL else others
        choices = [best.name, *(name for name in rivals if not sample.determines([best.name], name))]
    sample.draft.choose(f"which field is the {meaning}", [{meaning: each} for each in choices])


def _doubtfulness(field: Field) -> tuple[bool, bool]:
    """Whether the field is constant, and whether it has gaps."""
    return len(field.inputs()) <= 1 and field.stem not in OFFICIAL, None in field.asked


def _names_operations(field: Field) -> bool:
    """Whether the field has URLs that end with the name of an operation, and not with that of an object."""
    ends = (str(each).rstrip("/").rpartition("/")[2] for each in field.inputs())
    return field.stem in ("url", "uri") and any("?" in each or operation(each) in OPERATIONS for each in ends)


def _space_of_keys(sample: Sample) -> None:
    """`table=users key=1` and `table=orders key=1` are two objects."""
    draft = sample.draft
    for field in () if draft.is_given("key") else sample.free():
        said = field.inputs()
        is_space = field.stem in NUMBERED_SPACES or (field.stem in SPACES and int not in types(said))
        if is_space and 1 < len(said) < len(sample.kinds):
            things = [each.name for each in sample.free("key") if each.is_thing and sample.free("value")]
            draft.fields["key"] = (field.name, *(draft.having("key") or things[:1]))


def _machine_of_clients(sample: Sample) -> None:
    """`pod=a thread=1` and `pod=b thread=1` are two clients. A `host` may also be the server."""
    draft = sample.draft
    for field in () if draft.invocations else sample.free():
        client = draft.having("client")
        if field.stem not in MACHINES | {"host"} or not client or sample.determines(client, field.name):
            continue
        both = [field.name, *client]
        before, after = (overlap(sample.joined(each), sample.invoked, sample.completed) for each in (client, both))
        if field.stem != "host" or draft.fields.get("node") == () or before > 0 == after:
            draft.choose(f"what `{field.name}` is", [{"client": "+".join(both)}])
        elif "release" in sample.present:  # it matters who holds a lock
            draft.choose(f"what `{field.name}` is", [{"client": "+".join(each)} for each in (client, both)])


def _named_server(sample: Sample) -> None:
    """`node=n1` beside a client. Without a client, it may be that."""
    if sample.draft.having("client"):
        sample.give("node", sample.free("node")[:1])


RULES: Final = (_named_client, _named_key, _space_of_keys, _machine_of_clients, _named_server)
"""All rules apply, in this order."""
