"""Infers the client, the key and the server of operations, from fields with known names.

`sample.free("key")` lists the unassigned fields that are named like a key. `choose_fields` applies its first choice,
and records the others as an ambiguity. `a+b` combines two fields. `builder.invocations` is set only for event logs.
"""

from collections.abc import Collection
from typing import Final

from ...field_mapping import UnsupportedChoice, field_option
from ..field_names import (
    CONTEXT_FIELDS,
    IGNORABLE_FIELDS,
    MACHINES,
    NAMESPACES,
    NUMBERED_NAMESPACES,
    STANDARD_NAMES,
    TAGS,
    stem,
)
from ..mapping.urls import Url, holds_urls, objects_in, parse
from ..vocabulary import MUTATING_OPS, REDIS_HASH_COMMANDS, stems, words
from .hints import types
from .intervals import overlap
from .sample import Field, Sample

_SETTINGS: Final = (
    IGNORABLE_FIELDS | CONTEXT_FIELDS | words("consistent quorum sync wait w dw pw refresh pretty token node")
)
"""Parameters of a request that do not change what it does to the object."""

_IN_URL: Final = UnsupportedChoice("a key, a value or a condition", "record it in a separate field")


def infer_identities(sample: Sample) -> None:
    """`worker=3 register=x`: assign the meanings `client`, `key` and `node`."""
    for rule in RULES:
        rule(sample)


def _named_client(sample: Sample) -> None:
    """`worker=3`. The client of events is known already, because it pairs them."""
    if not sample.builder.invocations:
        _choose(sample, "client")


def _named_key(sample: Sample) -> None:
    """`register=x`."""
    _choose(sample, "key")


def _choose(sample: Sample, meaning: str) -> None:
    """Choose the most likely field. Merge it with fields that are never filled in the same row, or ask about its
    rivals.
    """
    fields = [field for field in sample.free(meaning) if not field.has_ambiguous_name]  # `item` may be a value.
    fields = [field for field in fields if not _are_endpoints(sample, field, has_rivals=len(fields) > 1)]
    if len(fields) > 1:  # Beside another client field, a `tid` that never repeats is a transaction id.
        fields = [field for field in fields if field.stem != "tid" or len(field.inputs()) < len(sample.kinds)]
    if not fields or sample.builder.fields_for(meaning):
        return
    best, *rest = sorted(fields, key=_sort_key)
    others = [field.name for field in rest if field.inputs()]
    if disjoint := [name for name in others if all(None in pair for pair in sample.joined([best.name, name]))]:
        choices = ["+".join((best.name, *disjoint))]
    else:
        rivals = [] if best.stem in STANDARD_NAMES else others
        # A field that follows from the best one, such as a thread's name from its id, is not a rival.
        choices = [best.name, *(name for name in rivals if not sample.determines([best.name], name))]
    sample.builder.choose_fields(f"which field is the {meaning}", [{meaning: field} for field in choices])


def _sort_key(field: Field) -> tuple[bool, bool]:
    """Return a sort key that ranks constant fields, and then fields with gaps, as less likely."""
    return len(field.inputs()) <= 1 and field.stem not in STANDARD_NAMES, None in field.in_invocations


def _urls_in(field: Field, kinds: Collection[str] | None = None) -> set[Url]:
    """The URLs of these operations, if the field holds URLs."""
    texts = [value for value in field.inputs(kinds) if type(value) is str]
    return {*map(parse, texts)} if holds_urls(field.name, field.inputs()) else set()


def _are_endpoints(sample: Sample, field: Field, *, has_rivals: bool) -> bool:
    """Return whether the field has URLs such as `/v3/kv/put`, which name the operation instead of the object."""
    if not any(url.ends_with_operation or url.others for url in _urls_in(field)):
        return False
    return has_rivals or len({*objects_in(field.in_invocations, sample.kinds)}) <= 1


def _key_in_the_name_of_the_operation(sample: Sample) -> None:
    """`url=/kv/a/get`, and no other field for the operation or the key."""
    field = sample.field_for("f")
    if (
        not sample.builder.fields_for("key")
        and _urls_in(field)
        and len({*objects_in(field.in_invocations, field.in_invocations)}) > 1
    ):
        sample.builder.assign("key", *sample.builder.fields_for("f"))


def _unexplained_parts_of_urls(sample: Sample) -> None:
    """`PUT /kv/a?cas=7` may have a condition, and `GET /kv/a?version=3` may ask for an old value."""
    builder = sample.builder
    keys = [*map(sample.field, builder.fields_for("key"))]
    if builder.is_user_specified("key"):
        return
    for field in keys or sample.free("key"):
        urls = _urls_in(field)
        paths = {url.path for url in _urls_in(field)}
        # `others` are the query parameters that do not name the object.
        parts = {name for url in urls for name in url.others if stem(name) in TAGS}
        parts |= {name for url in _urls_in(field, MUTATING_OPS) for name in url.others if stem(name) not in _SETTINGS}
        # `/kv/a/get` beside `/kv/a` may be the same object or another one.
        parts |= {url.path for url in urls if url.ends_with_operation and url.path.rpartition("/")[0] in paths}
        if parts:
            meaning = "key" if keys else "none"
            choices = {"irrelevant": field_option(meaning, field.name)}
            builder.ask(f"what `{min(parts)}` in `{field.name}` is", choices, _IN_URL)


def _space_of_keys(sample: Sample) -> None:
    """`table=users key=1` and `table=orders key=1` are two objects."""
    builder = sample.builder
    if builder.is_user_specified("key"):
        return
    for field in sample.free():
        values = field.inputs()
        is_space = field.stem in NUMBERED_NAMESPACES or (field.stem in NAMESPACES and int not in types(values))
        if is_space and 1 < len(values) < len(sample.kinds):
            # If another field has the values, an `item` or `object` is the key within the namespace.
            things = [other.name for other in sample.free("key") if other.has_ambiguous_name and sample.free("value")]
            builder.fields["key"] = (field.name, *(builder.fields_for("key") or things[:1]))


def _field_of_a_hash(sample: Sample) -> None:
    """`HSET key=u1 field=a` and `HSET key=u1 field=b` are two objects."""
    if all(stems(f)[0] in REDIS_HASH_COMMANDS for f in sample.functions) and not sample.builder.is_for_own_model:
        sample.assign("key", [field for field in sample.free() if field.stem in ("hash", "field")])


def _machine_of_clients(sample: Sample) -> None:
    """`pod=a thread=1` and `pod=b thread=1` are two clients. A `host` may also be the server."""
    builder = sample.builder
    if builder.invocations:
        return
    for field in sample.free():
        client = builder.fields_for("client")
        if field.stem not in MACHINES | {"host"} or not client or sample.determines(client, field.name):
            continue
        machine_and_client = [field.name, *client]
        overlap_before = overlap(sample.joined(client), sample.invoked, sample.completed)
        overlap_after = overlap(sample.joined(machine_and_client), sample.invoked, sample.completed)
        explains_overlap = overlap_before > 0 and overlap_after == 0
        # `()` means that the user has ruled out a server field, with `--fields node=`.
        if field.stem != "host" or builder.fields.get("node") == () or explains_overlap:
            builder.choose_fields(f"what `{field.name}` is", [{"client": "+".join(machine_and_client)}])
        elif "release" in sample.present_kinds:  # it matters who holds a lock
            builder.choose_fields(
                f"what `{field.name}` is", [{"client": "+".join(names)} for names in (client, machine_and_client)]
            )


def _named_server(sample: Sample) -> None:
    """`node=n1` is the server if there is a client field. Otherwise, it may be the client."""
    if sample.builder.fields_for("client"):
        sample.assign("node", sample.free("node")[:1])


RULES: Final = (
    _named_client,
    _named_key,
    _key_in_the_name_of_the_operation,
    _unexplained_parts_of_urls,
    _space_of_keys,
    _field_of_a_hash,
    _machine_of_clients,
    _named_server,
)
"""All rules apply, in this order."""
