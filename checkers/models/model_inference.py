"""Infers the model of a history from the names of its operations and the kind of their answers.

Whether the answers are right is never looked at, because that is for the checker.
"""

from array import array
from collections.abc import Iterator, Sequence, Set
from itertools import islice
from typing import Any, Final

from splitbrain.errors import UsageError
from splitbrain.histories.column_functions import distinct
from splitbrain.histories.field_mapping import FieldMapping
from splitbrain.histories.formats.vocabulary import COUNTER_OPS, WRITE_OPS
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json
from splitbrain.histories.operation import Value
from splitbrain.support.loading import resolve

from .catalogue import ADVICE, MODELS, NoModelError, by_name
from .model import Model
from .multi_register import is_transaction
from .operation_names import OK, functions, have_no_input, inputs, outputs_of

READS: Final = frozenset({"read", "get"})
_NOTHING: Final = (None, "", ())


def infer(history: History) -> Model:
    """The first model that knows every `f` of the history and that suits its answers.

    It holds nothing at first (a counter 0): what that was is never guessed from answers. Raises NoModelError if there
    is none.
    """
    names = functions(history)
    if names and names <= READS:
        raise NoModelError(f"cannot infer a model from reads alone: {ADVICE}")
    writing = frozenset({f for f in names if f in WRITE_OPS and names.isdisjoint(("remove", "contains"))})
    if writing and have_no_input(history, writing) and any(outputs_of(history, f) - {None} for f in writing):
        those = ", ".join(sorted(writing))
        raise NoModelError(f"{those} has no input, and no model checks values that the system chooses: {ADVICE}")
    models: dict[str, Model] = {}
    for name, kind in MODELS.items():
        if kind.suits:
            models[name] = kind.make()
            if names <= models[name].functions and resolve(kind.suits, __package__)(history):
                return models[name]  # No later model fits better, so these need not be loaded.
    known = [name for name, model in models.items() if names <= model.functions | model.others]
    known.sort(key=lambda name: len(names - models[name].functions))
    odd = min((names - model.functions - model.others for model in models.values()), key=len)
    if not known and all(name.isdecimal() or name in ("true", "false") for name in names):
        first, *others = sorted(names)
        said = "".join(f" --f {name}=put" for name in others[:1])
        raise NoModelError(
            f"the operations are called {', '.join(sorted(names))}: map them to known ones, as in --f {first}=get{said}"
        )
    if not known:
        raise NoModelError(
            f"no model supports the operation{'s' if len(names) > 1 else ''} {', '.join(sorted(names))}: {ADVICE}, "
            f"or map to a known operation with --f {min(odd)}=NAME"
        )
    for name in known:
        suits = MODELS[name].suits
        if resolve(suits, __package__)(history):
            return models[name]
    raise NoModelError(f"the values read do not match the writes of a {known[0]} or a similar model: {ADVICE}")


def recorded(history: History, reading: "FieldMapping | None" = None) -> Model:
    """The model that knows the operations, as in `infer`, holding what the recorder says. Raises `NoModelError`."""
    has_tags = reading is not None and bool(reading.fields.get("tag"))  # even if reads show none that a write got
    model = (
        by_name("objects") if has_tags and functions(history) <= READS | {"put", "write", "delete"} else infer(history)
    )
    first: Any = history.initial
    if first in _NOTHING:
        if reading and model.name == "mutex" and not reading.fields.get("client"):
            return by_name("mutex:anybody")
        if reading and model.name == "kv" and reading.fields.get("found"):  # then "" does not stand for nothing
            return by_name("kv:null")
        is_counter = model.name == "rmw-register" and functions(history) <= COUNTER_OPS | READS | {"add"}
        starts_at_zero = is_counter and not any(None in outputs_of(history, f) for f in READS)
        return by_name("rmw-register:0") if starts_at_zero else model
    from .initial_values import model_with  # few histories have any

    try:
        return model_with(model, history)
    except UsageError:
        raise NoModelError(f"the initial value {as_json(first)} is not valid for a {model.name}: {ADVICE}") from None


def anything(_: History) -> bool:
    """For models whose operations have names that no other model has: nothing else need be looked at."""
    return True


def register(history: History) -> bool:
    """Whether some read answers a list where lists are written, or a single value where such are."""
    if transactions(history):
        return False
    written: set[bool] = set()
    found: set[bool] = set()
    for is_read, value in _values(history):
        (found if is_read else written).add(isinstance(value, tuple))
        if written & found:
            return True
    return not (written and found)


def modified(history: History) -> bool:
    """Whether a register is changed by operations that neither plain registers nor counters have all of."""
    names = functions(history)
    is_mixed = bool(names & {"write", "put", "cas"}) and bool(names & {"add", "inc", "decr"})
    return (is_mixed or bool(names & {"exchange", "compare-exchange", "fetch-add"})) and register(history)


def kv(history: History) -> bool:
    """Whether values are replaced and read whole, as in a register, or texts or elements are appended."""
    if "append" not in functions(history):
        return register(history) and not versioned(history)
    # Tables make numbers of digits that were appended, and numbers cannot be appended to.
    return {(is_read, type(value)) for is_read, value in islice(_values(history), 100)} != {(False, int), (True, int)}


def versioned(history: History) -> bool:
    """Whether all that is put and got has a version, and what is got another one than what was put."""
    columns = history.columns
    puts = _numbered(columns.values, columns.f, {"put"})
    rows = zip(columns.f, columns.input, strict=True)
    if not puts or not all(_has_version(columns.values[given]) for f, given in rows if f in puts):
        return False
    found = outputs_of(history, "get")
    return all(map(_has_version, found)) and not found & inputs(history, {"put"})


def tagged(history: History) -> bool:
    """Whether writes have conditions, or gets answer contents with the tags that puts answered."""
    names = functions(history)
    if names & {"create", "put-if", "delete-if"}:
        return True
    found = {each for f in names & READS for each in outputs_of(history, f)} - {None}
    tags = {each[1] if isinstance(each, tuple) and len(each) == 2 else None for each in found}
    return None not in tags and not tags.isdisjoint(outputs_of(history, "put") | outputs_of(history, "write"))


def transactions(history: History) -> bool:
    """Whether all inputs are lists of steps."""
    columns = history.columns
    return bool(columns.input) and all(is_transaction(columns.values[given]) for given in columns.input)


def elements(history: History) -> bool:
    """Whether reads answer lists, or nothing, and what is in them can have been added."""
    found = (outputs_of(history, "read") | outputs_of(history, "get")) - {None}
    if not found and any(type(each) is int and each > len(history) for each in outputs_of(history, "add")):
        return False  # a sum, because no set has so many elements
    lists = [each for each in found if isinstance(each, tuple)]
    shown = {isinstance(element, tuple) for each in lists for element in each}
    added = {isinstance(each, tuple) for each in inputs(history, {"add"})}
    return not found or (bool(lists) and (not shown or not added or bool(shown & added)))


def single_elements(history: History) -> bool:
    """Whether dequeues answer one element each, and not batches."""
    found = {*map(type, outputs_of(history, "dequeue") - {None})}
    return found != {tuple} or tuple in map(type, inputs(history, {"enqueue"}))


def fences(history: History) -> bool:
    """Whether all locks that were given out came with a fencing token that is called so."""
    found = outputs_of(history, "acquire")
    return bool(found) and all(isinstance(each, tuple) and any(map(_is_fence, each)) for each in found)


def _is_fence(field: Value) -> bool:
    return isinstance(field, tuple) and field[:1] == ("fence",)


def no_fences(history: History) -> bool:
    """Whether some did not."""
    return not fences(history)


def sums(history: History) -> bool:
    """Whether reads answer integers, or nothing."""
    found = (outputs_of(history, "read") | outputs_of(history, "get")) - {None}
    return not found or any(type(each) is int for each in found)


def _has_version(value: Value) -> bool:
    return isinstance(value, tuple) and len(value) == 2 and type(value[1]) is int


def _values(history: History) -> Iterator[tuple[bool, Value]]:
    """What was written and what was read but nil, one after the other, and whether it was read."""
    columns = history.columns
    values = columns.values
    reads, cas = _numbered(values, columns.f, READS), _numbered(values, columns.f, {"cas"})
    for f, given, answer, outcome in zip(columns.f, columns.input, columns.output, columns.outcome, strict=True):
        value = values[answer if f in reads else given]
        if f in cas:
            value = value[1] if isinstance(value, tuple) and len(value) == 2 else None
        if value is not None and (f not in reads or outcome == OK):
            yield f in reads, value


def _numbered(values: Sequence[Value], column: "array[int]", names: Set[str]) -> Set[int]:
    return {number for number in distinct(column) if values[number] in names}
