"""Reads a file again where the user's model, workload or initial values settle what the reader had to guess."""

from collections.abc import Mapping, Sequence
from typing import Final

from splitbrain.checkers.checker import Checker, model_in
from splitbrain.checkers.models import Model
from splitbrain.checkers.models.operation_names import functions, outputs_of, renamed
from splitbrain.checkers.signatures import signatures_of
from splitbrain.histories import initial
from splitbrain.histories.field_mapping import (
    MISREAD_VALUES,
    OWN_MODEL,
    FieldMapping,
    Options,
    option_token,
)
from splitbrain.histories.history import History
from splitbrain.histories.source import is_part
lazy from splitbrain.histories.formats.vocabulary import PUT_AND_GET, operation

from .options import CheckOptions

_SYNONYMS: Final = (("read", "get"), ("write", "put"))
"""The names of the same operations in the register and the key-value models."""


def reread_for(options: CheckOptions, history: History) -> History:
    """Reread the file, using the user's model and initial values to resolve its ambiguities."""
    if options.own_model is not None:
        return _for_own_model(history)
    history = with_queue_names(options, history)
    model = options.chosen if isinstance(options.chosen, Model) else None
    if options.workload is not None and options.chosen is None:
        history = _with_workload_names(history, options.workload.checkers, options.names)
        model = next(filter(None, map(model_in, options.workload.checkers)), None)
    if (model is None and options.initial is None) or history.reading is None or history.reread is None:
        return history
    model_functions = set() if model is None else {*model.functions, *model.others}
    initial_tokens = _initial_tokens(model, options.initial)
    choices = _implied_choices(history.reading, initial_tokens, model_functions)
    choices |= _choices_for_lost_writes(history, history.reading, initial_tokens)
    return history.reread(choices) if choices else history


def with_queue_names(options: CheckOptions, history: History) -> History:
    """Apply `queue_names`. A file is read again, because the meanings of responses depend on the operation."""
    names = queue_names(options, history)
    if names and history.reading and history.reread:
        return history.reread({("f", f): kind for f, kind in names.items()})
    return renamed(history, names) if names else history


def queue_names(options: CheckOptions, history: History) -> dict[str, str]:
    """Return the new names of `put` and `get`, if the user has chosen a bundled queue or stack."""
    chosen = options.chosen
    if chosen is None or options.own_model is not None:
        return {}
    supported = chosen.functions if isinstance(chosen, Model) else signatures_of(chosen, history) or ()
    if "enqueue" not in supported and "push" not in supported:
        return {}
    kinds = PUT_AND_GET["queue" if "enqueue" in supported else "stack"]
    unmapped = sorted(functions(history) - {*options.names, *supported})
    return {f: kinds[operation(f)] for f in unmapped if operation(f) in kinds}


def workload_names(options: CheckOptions, history: History) -> dict[str, str]:
    """Return the workload's names for operations that it knows only by another name, such as `inc` for `increment`."""
    if options.workload is None or options.chosen is not None or options.own_model is not None:
        return {}
    signatures = [signatures_of(checker, history) for checker in options.workload.checkers]
    supported = {f for each in signatures for f in each or ()}
    unknown = functions(history) - {*options.names, *supported}
    if not supported or not unknown:
        return {}
    inferred = history.reading.names if history.reading else {}
    names = {}
    for f in sorted(unknown):
        standard = inferred.get(f) or operation(f)
        synonyms = next((pair for pair in _SYNONYMS if standard in pair), ())
        if matches := [name for name in (standard, *synonyms) if name in supported]:
            names[f] = matches[0]
    return names


def _with_workload_names(history: History, checkers: Sequence[Checker], user_names: Mapping[str, str]) -> History:
    """Reread the file if it mistook a workload's operation for an alias, such as a shard `move` for a transfer."""
    if history.reading is None or history.reread is None:
        return history
    supported = {f for checker in checkers for f in signatures_of(checker, history) or ()}
    mistaken = [f for f, kind in history.reading.names.items() if f in supported and kind != f]
    choices = {("f", f): f for f in mistaken if f not in user_names}
    return history.reread(choices) if choices else history


def _initial_tokens(model: Model | None, initial_json: str | None) -> set[str]:
    """Return the spellings of the initial values, other than null, from the model and from --initial."""
    tokens: set[str] = set()
    if model is not None:
        tokens.add(model.name.partition(":")[2])  # As in "register:0".
        tokens.add(option_token(model.initial) if isinstance(model.initial, str | int) else "")
    if initial_json is not None:
        value = initial.parse(initial_json)
        values_by_key = initial.values_by_key(value) or {"": value}
        tokens.update(map(option_token, values_by_key.values()))
    unquoted = {token.strip('"') for token in tokens}
    return (tokens | unquoted) - {"null"}


def _implied_choices(
    mapping: FieldMapping, initial_tokens: set[str], model_functions: set[str]
) -> dict[tuple[str, str], str]:
    """Resolve the ambiguities that the user's model or initial values settle. Return {(option, key): value}.

    With `--initial 0`, a `get` that returns 0 has read a value, not a status code. This gives
    {("answers", "get:0"): "value"}, which stands for `--answers get:0=value`.
    """
    # All ((option, key), value) settings that the open ambiguities offer.
    candidates = [
        entry for ambiguity in mapping.questions for choice in ambiguity.choices.values() for entry in choice.items()
    ]
    ambiguous_tokens = {key.partition(":")[2] for (_, key), _ in candidates}
    choices: dict[tuple[str, str], str] = {}
    for f, standard_name in mapping.names.items():
        if standard_name in ("read", "get"):
            for token in {*mapping.answers.get(f, ()), *ambiguous_tokens} & initial_tokens:
                choices["answers", f"{option_token(f)}:{token}"] = "value"
        elif standard_name == "cas":  # It may expect the initial value, as in `cas ["", 1]`.
            null_tokens = {token for token, meaning in mapping.answers.get(f, {}).items() if meaning == "null"}
            for token in null_tokens & initial_tokens:
                choices["answers", f"{option_token(f)}:{token}"] = "value"
        # If the operation has several possible meanings (`--f`) and the model knows only one, choose that one.
        known_names = [name for key, name in candidates if key == ("f", f) and name in model_functions]
        if len(known_names) == 1:
            choices["f", f] = known_names[0]
    return choices


def _choices_for_lost_writes(history: History, mapping: FieldMapping, initial_tokens: set[str]) -> Options:
    """Accept the mapping if reads return only initial values, and no other field has the written ones."""
    for ambiguity in mapping.questions:
        if ambiguity.doubt == MISREAD_VALUES and len(ambiguity.choices) == 1:
            reads = [f for f, kind in mapping.names.items() if kind in ("read", "get")]
            returned = {option_token(value) for f in reads for value in outputs_of(history, f) - {None}}
            if returned and returned <= initial_tokens:
                return ambiguity.default
    return {}


def _for_own_model(history: History) -> History:
    """Reread a history that was loaded without the user's model, unless the user has changed its operations."""
    file, mapping = history.source.file, history.reading
    if file is None or history.reread is None or mapping is None or mapping.is_for_own_model:
        return history
    return history.reread({OWN_MODEL: ""}) if is_part(history.operations, file.loaded.operations) else history
