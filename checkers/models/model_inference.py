"""Infers a history's model from its operation names and the types of its values.

Inference never considers whether results are correct. The predicates below are the `suits` entries of catalogue.py.

For example, `add` and `read` suit a set if reads return lists, and a counter if they return integers. For speed, some
predicates use `history.columns`, whose names, inputs and outputs are indexes into `columns.values`.
"""

from array import array
from collections.abc import Iterator, Sequence, Set
from itertools import chain, islice
from typing import Any, Final

from splitbrain.errors import UsageError
from splitbrain.histories.column_functions import distinct
from splitbrain.histories.field_mapping import FieldMapping
from splitbrain.histories.formats.vocabulary import COMPARING, COUNTER_OPS, WRITE_OPS
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json
from splitbrain.histories.operation import Value
from splitbrain.support.advice import Advice, spelled
from splitbrain.support.loading import resolve

from .catalogue import ADVICE, MODELS, NoModelError, by_name
from .model import Model
from .multi_register import is_transaction
from .operation_names import OK, functions, have_no_input, inputs, outputs_of
lazy from .initial_values import model_with_initial_values

READS: Final = frozenset({"read", "get"})
_RETURNING_VALUES: Final = {
    "counter": COUNTER_OPS | {"add"},
    "rmw-register": COUNTER_OPS | {"add", "exchange", "compare-exchange"},
    "stack": frozenset({"pop"}),
}
"""For each model, the updates that return a sum or a written value."""


def infer(history: History) -> Model:
    """Return the first model that supports all operation names and suits the values, or raise NoModelError.

    The model has its default initial state, which is never guessed from results.
    """
    names = functions(history)
    _require_writes(history, names)
    model = _first_suitable(history, names)
    _require_possible_responses(history, model)
    return model


def _first_suitable(history: History, names: frozenset[str]) -> Model:
    models: dict[str, Model] = {}
    for name, kind in MODELS.items():
        if kind.suits:
            models[name] = kind.make()
            if names <= models[name].functions and resolve(kind.suits, __package__)(history):
                return models[name]  # No later model fits better, so these need not be loaded.

    # Also accept the names that a model translates, and prefer the model that translates the fewest.
    candidates = [name for name, model in models.items() if names <= model.functions | model.others]
    if not candidates:
        raise _unsupported_names_error(names, [*models.values()])
    candidates.sort(key=lambda name: len(names - models[name].functions))
    for name in candidates:
        if resolve(MODELS[name].suits, __package__)(history):
            return models[name]
    raise NoModelError(f"the values read do not match the writes of a {candidates[0]} or a similar model: {ADVICE}")


def _require_writes(history: History, names: frozenset[str]) -> None:
    """Raise NoModelError if there are only reads, or if the writes have results but no inputs."""
    if names and names <= READS:
        raise NoModelError(f"cannot infer a model from reads alone: {ADVICE}")
    # In a set with `remove` or `contains`, the key can be the element, so an update needs no input.
    writing = frozenset({f for f in names if f in WRITE_OPS and names.isdisjoint(("remove", "contains"))})
    if writing and have_no_input(history, writing) and any(outputs_of(history, f) - {None} for f in writing):
        listed = ", ".join(sorted(writing))
        raise NoModelError(f"{listed} has no input, and no model checks values that the system chooses: {ADVICE}")


def _require_possible_responses(history: History, model: Model) -> None:
    """Raise NoModelError if an operation returns only lists, such as [amount, sum], where the model has none."""
    names = functions(history)
    for f in sorted(names & _RETURNING_VALUES.get(model.name, frozenset())):
        if {*map(type, outputs_of(history, f) - {None})} != {tuple}:
            continue
        pairs = (pair for pair in inputs(history, COMPARING) if isinstance(pair, tuple))
        written = chain(inputs(history, WRITE_OPS), *pairs)
        if tuple not in map(type, written):
            raise NoModelError(f"{f} returns lists, which do not fit the model {model.name}: {ADVICE}")


def _unsupported_names_error(names: frozenset[str], models: Sequence[Model]) -> NoModelError:
    listed = ", ".join(sorted(names))
    if all(name.isdecimal() or name in ("true", "false") for name in names):
        example = dict(zip(sorted(names), ("get", "put"), strict=False))
        option = Advice(" ".join(f"--f {name}={f}" for name, f in example.items()), f"f={example}")
        return NoModelError(f"the operations are called {listed}: map them to known ones, as in {option}")
    unsupported = min((names - model.functions - model.others for model in models), key=len)
    return NoModelError(
        f"no model supports the operation{'s' if len(names) > 1 else ''} {listed}: {ADVICE}, "
        f"or map to a known operation with {spelled('f', {min(unsupported): 'NAME'})}"
    )


def recorded(history: History, reading: FieldMapping | None = None) -> Model:
    """Like `infer`, but also apply the recorded initial values and field mapping. May raise NoModelError."""
    has_tags = reading is not None and bool(reading.fields.get("tag"))  # Even if no read returns a write's tag.
    is_object_store = has_tags and functions(history) <= READS | {"put", "write", "delete"}
    model = by_name("objects") if is_object_store else infer(history)
    first: Any = history.initial
    if starts_empty(history):
        # `reading.fields` maps meanings to the fields of an imported file. Without clients, the holder is unknown.
        if reading and model.name == "mutex" and not reading.fields.get("client"):
            return by_name("mutex:anybody")
        if reading and model.name == "kv" and reading.fields.get("found"):  # "" does not mean missing here.
            return by_name("kv:null")
        is_counter = model.name == "rmw-register" and functions(history) <= COUNTER_OPS | READS | {"add"}
        return by_name("rmw-register:0") if is_counter else model
    try:
        return model_with_initial_values(model, history)
    except UsageError:
        raise NoModelError(f"the initial value {as_json(first)} is not valid for a {model.name}: {ADVICE}") from None


def starts_empty(history: History) -> bool:
    """Return whether the recorded initial value stands for no value. A register may really start as ""."""
    if history.source.is_literal and functions(history) & {"write", "exchange", *COMPARING}:
        return history.initial is None
    if history.initial == "":
        results = outputs_of(history, "read")
        swapped_in = {pair[-1] for pair in inputs(history, {"cas"}) if isinstance(pair, tuple) and pair}
        is_null_initial = None in results - inputs(history, {"write"}) - swapped_in
        return is_null_initial or ("" not in results and "cas" not in functions(history))
    return history.initial in (None, ())


def anything(_: History) -> bool:
    """Accept every history, for models that their operation names identify."""
    return True


def register(history: History) -> bool:
    """Return whether read and written values can match in shape (list or scalar), and are not transactions."""
    if transactions(history):
        return False
    written_shapes: set[bool] = set()
    read_shapes: set[bool] = set()
    for is_read, value in _values(history):
        (read_shapes if is_read else written_shapes).add(isinstance(value, tuple))
        if written_shapes & read_shapes:
            return True
    return not (written_shapes and read_shapes)


def modified(history: History) -> bool:
    """Return whether a register has read-modify-write operations, or mixes writes with counter updates."""
    names = functions(history)
    is_mixed = bool(names & {"write", "put", "cas"}) and bool(names & {"add", "inc", "decr"})
    # In other files, a deleted counter may read as null or as 0. A `Recorder` asks if that decides the verdict.
    is_mixed |= history.source.is_literal and "delete" in names and bool(names & COUNTER_OPS)
    return (is_mixed or bool(names & {"exchange", "compare-exchange", "fetch-add"})) and register(history)


def kv(history: History) -> bool:
    """Return whether values are replaced whole, as in a register, or strings or list elements are appended."""
    if "append" not in functions(history):
        return register(history) and not versioned(history)
    # Tabular formats parse appended digits as numbers, which do not support appending.
    return {(is_read, type(value)) for is_read, value in islice(_values(history), 100)} != {(False, int), (True, int)}


def versioned(history: History) -> bool:
    """Return whether the history has versions, and is not a plain store whose values happen to be pairs.

    A plain store returns the pairs that were put. A versioned one returns the next version, which equals another input
    only if a value repeats: `put [7, 0]`, `get → [7, 1]`, `put [7, 1]`.
    """
    if not may_have_versions(history):
        return False
    outputs: Set[Any] = outputs_of(history, "get")
    puts: Set[Any] = inputs(history, {"put"})
    has_next_versions = all(version == 0 or (value, version - 1) in puts for value, version in outputs)
    return outputs.isdisjoint(puts) or (has_next_versions and not outputs <= puts)


def may_have_versions(history: History) -> bool:
    """Return whether all put inputs and get results have the form [value, version]."""
    columns = history.columns
    puts = _name_ids(columns.values, columns.f, {"put"})
    rows = zip(columns.f, columns.input, strict=True)
    if not puts or not all(_has_version(columns.values[input_id]) for f, input_id in rows if f in puts):
        return False
    return all(map(_has_version, outputs_of(history, "get")))


def tagged(history: History) -> bool:
    """Return whether there are conditional writes, or gets return [content, tag] with a tag that a put returned."""
    names = functions(history)
    if names & {"create", "put-if", "delete-if"}:
        return True
    outputs = {each for f in names & READS for each in outputs_of(history, f)} - {None}
    tags = {output[1] if isinstance(output, tuple) and len(output) == 2 else None for output in outputs}
    return None not in tags and not tags.isdisjoint(outputs_of(history, "put") | outputs_of(history, "write"))


def transactions(history: History) -> bool:
    """Whether all inputs are lists of steps."""
    columns = history.columns
    return bool(columns.input) and all(is_transaction(columns.values[input_id]) for input_id in columns.input)


def elements(history: History) -> bool:
    """Return whether the history suits a set: reads, if any, return lists whose elements are shaped like added ones."""
    outputs = (outputs_of(history, "read") | outputs_of(history, "get")) - {None}
    if not outputs and any(type(each) is int and each > len(history) for each in outputs_of(history, "add")):
        return False  # The result is too large for a set size, so it is a sum.
    lists = [output for output in outputs if isinstance(output, tuple)]
    read_shapes = {isinstance(element, tuple) for each in lists for element in each}
    added_shapes = {isinstance(each, tuple) for each in inputs(history, {"add"})}
    shapes_match = not read_shapes or not added_shapes or bool(read_shapes & added_shapes)
    return not outputs or (bool(lists) and shapes_match)


def single_elements(history: History) -> bool:
    """Return whether dequeues return single elements instead of batches."""
    output_types = {*map(type, outputs_of(history, "dequeue") - {None})}
    return output_types != {tuple} or tuple in map(type, inputs(history, {"enqueue"}))


def fences(history: History) -> bool:
    """Return whether every successful acquire returned a `fence` field, and there is at least one."""
    outputs = outputs_of(history, "acquire")
    return bool(outputs) and all(isinstance(output, tuple) and any(map(_is_fence, output)) for output in outputs)


def _is_fence(field: Value) -> bool:
    return isinstance(field, tuple) and field[:1] == ("fence",)


def no_fences(history: History) -> bool:
    return not fences(history)


def sums(history: History) -> bool:
    """Return whether some read returns an integer, or none returns a value."""
    outputs = (outputs_of(history, "read") | outputs_of(history, "get")) - {None}
    return not outputs or any(type(output) is int for output in outputs)


def _has_version(value: Value) -> bool:
    return isinstance(value, tuple) and len(value) == 2 and type(value[1]) is int


def _values(history: History) -> Iterator[tuple[bool, Value]]:
    """Yield (is_read, value) for each non-nil value that was written or successfully read."""
    columns = history.columns
    values = columns.values
    reads = _name_ids(values, columns.f, READS)
    cas = _name_ids(values, columns.f, {"cas"})
    for f, input_id, output_id, outcome in zip(columns.f, columns.input, columns.output, columns.outcome, strict=True):
        value = values[output_id if f in reads else input_id]
        if f in cas:
            # The input of a cas is (expected, new).
            value = value[1] if isinstance(value, tuple) and len(value) == 2 else None
        if value is not None and (f not in reads or outcome == OK):
            yield f in reads, value


def _name_ids(values: Sequence[Value], column: array[int], names: Set[str]) -> Set[int]:
    return {number for number in distinct(column) if values[number] in names}
