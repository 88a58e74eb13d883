"""Runs the inference steps in order."""

from ...field_mapping import ALL, NO_OPTIONS, TEXT_KEYS, FieldMapping, Options, option_token
from ...history import History
from ..jepsen.kafka_steps import are_kafka_steps
from ..mapping.responses import ResponseViews, keys_with_two_types
from ..vocabulary import READ_OPS
from .builder import MappingBuilder
from .queues import ask_about_queues
lazy from ..mapping.operations import operations_of
lazy from ..rows.table import Table
lazy from .fields import infer_fields
lazy from .layout import infer_layout
lazy from .outcomes import infer_outcomes
lazy from .own_operations import infer_own_responses
lazy from .rejections import ask_about_rejections
lazy from .responses import interpret_responses
lazy from .rounding import infer_rounding
lazy from .spaces import ask_about_spaces
lazy from .spellings import infer_spellings


def infer(records: Table | History, options: Options = NO_OPTIONS) -> FieldMapping:
    """Infer a field mapping. A `History` already has known fields, so only its responses are inferred.

    Raises `HistoryError` with advice if no mapping fits the records.
    """
    if isinstance(records, History):
        builder = MappingBuilder(options, records.reading or FieldMapping())
        infer_responses(builder, records)
        return builder.build()
    builder = MappingBuilder(options, FieldMapping(records=len(records.lines)))
    for step in (infer_layout, infer_fields, ask_about_spaces, infer_spellings, infer_rounding, infer_outcomes):
        step(builder, records)
    # Other recorders write EDN too. Jepsen's conventions apply only if invocations have its type, `:invoke`.
    builder.is_jepsen = records.format == "jepsen" and builder.invocations == ("invoke",)
    infer_responses(builder, operations_of(builder.build(), records))
    return builder.build()


def infer_responses(builder: MappingBuilder, history: History) -> None:
    """Decide the meanings of a history's responses. Raises `HistoryError` if the written values are missing."""
    _ask_about_key_types(builder, history)
    if builder.is_for_own_model:
        infer_own_responses(builder, history)
        return
    if are_kafka_steps(history.columns):
        builder.names = {f: builder.options.get(("f", f), f) for f in sorted(history.columns.functions)}
        _apply_declared_acknowledgements(builder)
        return
    # Conditional writes have already been renamed, so their recorded names must be added.
    has_conditions = bool(builder.fields_for("ifabsent", "ifmatch", "expected"))
    builder.assign_kinds({*history.columns.functions, *(builder.names if has_conditions else ())})
    ask_about_queues(builder, history)
    responses = ResponseViews(history, builder.build())
    names_only_fields = all(flag in ("fields", "none") for flag, _ in builder.options)
    # Fast path: no response can be a token.
    if not (names_only_fields and responses.are_all_written()) and (builder.options or not responses.are_all_tags()):
        interpret_responses(builder, history)
    if builder.outcomes or builder.responses:
        ask_about_rejections(builder)
    _apply_declared_acknowledgements(builder)


def _apply_declared_acknowledgements(builder: MappingBuilder) -> None:
    """Apply `transfer:<all>=ok` and `transfer:<all>=input` to the responses that have no other meaning."""
    for f, kind in builder.names.items():
        key = f"{option_token(f)}:{ALL}"
        meaning = builder.options.get(("answers", key), "")
        if kind not in READ_OPS and meaning in ("ok", "input"):
            builder.used_tokens.add(key)
            builder.responses.setdefault(f, {})[ALL] = meaning


def _ask_about_key_types(builder: MappingBuilder, history: History) -> None:
    """The keys `"1"` and 1 may be the same."""
    if not (numbers := keys_with_two_types(history)):
        return
    declared = builder.user_meaning("", TEXT_KEYS)
    builder.spellings[TEXT_KEYS] = declared or "decoded"
    if not declared:
        key, option = min(numbers.values()), ("answers", TEXT_KEYS)
        choices: dict[str, Options] = {"one key": {option: "decoded"}, "two keys": {option: "value"}}
        builder.ask(f'whether "{key}" and {key} are the same key', choices)
