"""Guesses whether the inference would read a file of a known format in another way than the constant reading."""

from dataclasses import replace
from typing import Final

from . import accounting, argument_lists, conditions, qualifiers, retries, unnamed_values, values
from .glance import Glance
from .rules import any_holds

RULES: Final = (
    accounting.guess_unknown_field,
    accounting.guess_named_field_of_jepsen,
    accounting.guess_lacking_field_of_jepsen,
    argument_lists.guess_keys_in_arguments,
    values.guess_answers_in_inputs,
    conditions.guess_tags,
    qualifiers.guess_condition,
    qualifiers.guess_transaction,
    qualifiers.guess_argument_of_jepsen,
    retries.guess_retries,
    unnamed_values.guess_answers_of_reads,
)


def needs_inference(glance: Glance, records: int) -> bool:
    """Whether any guess holds for this file of so many records."""
    unused = [field for field in glance.unused if not accounting.is_inert(glance, field, records)]
    return any_holds(RULES, replace(glance, unused=unused))
