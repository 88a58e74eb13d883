"""Offers to compare whole objects, if only a part of each has been taken for the value.

    put input={"data": "a", "id": 2}
    get output={"data": "a", "id": 7}

If `id` identifies the message, this read is correct. If it belongs to the stored object, the read is a violation.
"""

from ...field_mapping import Ambiguity, field_option
from ..vocabulary import READ_OPS, WRITE_OPS
from .sample import Field, Sample


def ask_about_split_objects(sample: Sample) -> None:
    """`input.data` and `output.data` may be parts of stored objects, if `input` and `output` have the same fields."""
    builder = sample.builder
    if any(map(builder.is_user_specified, ("input", "output", "value"))):
        return
    written, read = sample.field_for("input", "value").name, sample.field_for("output").name
    source, target = written.rpartition(".")[0], (read or written).rpartition(".")[0]
    if source not in sample.written_objects() or sample.names_in(source) != sample.names_in(target):
        return
    if _are_messages(sample, sample.field(source), sample.field(target)):
        return

    ignored = [name for name in builder.fields_for("none") if name.startswith((f"{source}.", f"{target}."))]
    if any(("none", name) in builder.options for name in ignored):
        return
    if source == target:
        part, whole = field_option("value", written), field_option("value", source)
    else:
        part = {**field_option("input", written), **field_option("output", read)}
        whole = {**field_option("input", source), **field_option("output", target)}
    ignore_rest = field_option("none", *ignored)
    choices = {f"only `{written}`": {**part, **ignore_rest}, f"all of `{source}`": whole}

    # Both choices settle the questions about the ignored parts, so this one comes first and takes over their doubt.
    settled = [each for each in builder.ambiguities.values() if each.default.keys() <= ignore_rest.keys()]
    doubt = next((each.doubt for each in settled if each.doubt), None)
    is_versioned = bool(builder.fields_for("versionfound"))  # That model checks the version too.
    ambiguity = Ambiguity("what the stored value is", choices, doubt, only_excuses=is_versioned and not ignored)
    builder.ambiguities = {ambiguity.subject: ambiguity, **builder.ambiguities}


def _are_messages(sample: Sample, source: Field, target: Field) -> bool:
    """Whether the maps wrap every operation or have the versions of requests, and most are not read back whole."""
    has_versions = bool(sample.builder.fields_for("versionfound")) and not source.suggests("value")
    written, read = source.inputs(WRITE_OPS), target.responses(READ_OPS)
    return (source is target or has_versions) and len(read & written) <= len(read - written)
