"""Predicts cheaply whether inference would interpret a file differently from its format's fixed field mapping.

For example, a `paired` file with an extra `etag` field needs inference. Each rule searches the file for signs that one
inference rule would apply. `preview.unused` lists the fields that the format does not define.
"""

from dataclasses import replace
from typing import Final

from . import argument_lists, conditions, qualifiers, retries, unknown_fields, unnamed_values, values
from .preview import FilePreview
from .rules import any_holds

RULES: Final = (
    unknown_fields.guess_unknown_field,
    unknown_fields.guess_named_field_of_jepsen,
    unknown_fields.guess_lacking_field_of_jepsen,
    argument_lists.guess_keys_in_arguments,
    values.guess_responses_in_inputs,
    conditions.guess_tags,
    qualifiers.guess_condition,
    qualifiers.guess_transaction,
    qualifiers.guess_argument_of_jepsen,
    retries.guess_retries,
    unnamed_values.guess_read_responses,
)


def needs_inference(preview: FilePreview, records: int) -> bool:
    """Return whether any rule calls for full inference. `records` is the number of records in the file."""
    unused = [field for field in preview.unused if not unknown_fields.is_irrelevant(preview, field, records)]
    return any_holds(RULES, replace(preview, unused=unused))
