"""Rewrites the status words (*tokens*) in a history's responses, so that checkers see only values and outcomes.

`with_meanings` applies `mapping.answers`, which maps an operation name and a token to a meaning:

    read → "nil"         nil=null          the output becomes null
    write → "timeout"    timeout=info      the outcome becomes unknown
    write 5 → 5          <input>=ok        the output is dropped (`ECHO`)
    append "c" → "ab"    <all>=previous    the output becomes "abc" (`ALL` covers responses without their own entry)
    write 1 → 3          <all>=input       the input becomes 3

The meaning `value` changes nothing. `ResponseViews` looks up responses, both for this step and for inference. Columns
hold *cells*, which are indices into `values`. Cell 0 is null, and outcome 0 is `ok`.
"""

import re
from array import array
from collections.abc import Iterator, Mapping, Set
from contextlib import suppress
from functools import cached_property
from itertools import chain, count
from typing import Any
lazy from ast import literal_eval
lazy from binascii import a2b_base64

import msgspec
from msgspec.structs import replace

from ...column_functions import distinct, distinct_values, filter_rows, group_equal_rows, rows_with, scatter, take_rows
from ...columns import NEVER, OUTCOMES, Columns
from ...field_mapping import ALL, COUNT, ECHO, MEANINGS, TEXT_KEYS, FieldMapping
from ...history import History
from ...operation import Value, is_lock_operation
from ...value import ATOMS, to_value
from ..rows.numbering import combinations, recoded
from ..vocabulary import COMPARING, CONDITIONAL, COUNTER_OPS, READ_OPS
lazy from ..parsers.forms import are_steps

_STORES = ({"read", "write"}, {"get", "put"}, {"get", "append"}, {"get", "put", "append"})
_OBJECT_STORE_OPS = CONDITIONAL | {"get", "put", "delete"}


class ResponseViews:
    """Cached views of a history's inputs and responses by recorded name `f`. `names[f]` is the models' name for it."""

    def __init__(self, history: History, mapping: FieldMapping) -> None:
        self.columns = history.columns
        self.names = mapping.names
        self.values: Any = self.columns.values
        self.functions = {number: str(self.values[number]) for number in sorted(distinct(self.columns.f))}
        self._inputs: dict[str, Set[Any]] = {}
        self._rows: dict[tuple[str, bool], array[int]] = {}

    def rows(self, f: str, *, ok: bool = True) -> array[int]:
        """Return the rows of the operations called `f`. By default, include only successful ones."""
        if (f, ok) not in self._rows:
            rows = rows_with(self.columns.f, {number for number, name in self.functions.items() if name == f})
            self._rows[f, ok] = take_rows(rows, rows_with(take_rows(self.columns.outcome, rows), {0})) if ok else rows
        return self._rows[f, ok]

    def cells_of(self, f: str, column: array[int], *, ok: bool = True) -> array[int]:
        """Return the column's cells in `rows(f, ok=ok)`."""
        return take_rows(column, self.rows(f, ok=ok))

    def inputs(self, f: str) -> Set[Any]:
        """The distinct inputs of these operations."""
        if f not in self._inputs:
            self._inputs[f] = self.distinct(self.cells_of(f, self.columns.input, ok=False))
        return self._inputs[f]

    def distinct(self, cells: array[int]) -> set[Any]:
        """The values in the cells. Of equal ones, such as 1 and true, the first counts."""
        return {*distinct_values(cells, self.values)}

    @cached_property
    def written(self) -> Set[Any]:
        """All values that operations wrote, or tried to write."""
        values: set[Any] = set()
        for f, kind in self.names.items():
            if kind in COMPARING:
                values.update(pair[-1] for pair in self.inputs(f) if type(pair) is tuple and pair)
            elif kind not in READ_OPS | COUNTER_OPS | {"delete", "delete-if", "acquire", "release", "txn", "transfer"}:
                values |= self.inputs(f)
        values.discard(None)
        return values

    def are_all_written(self) -> bool:
        """Return whether only reads have responses, and all are written values or appended text, so none is a token.

        This fast path avoids building sets of all values for most long histories.
        """
        names = self.names
        inputs = self.columns.input
        outputs = self.columns.output
        if {*names} not in _STORES or any(f != kind for f, kind in names.items()):
            return False

        read = "read" if "read" in names else "get"
        written = array("i", [0])  # A read may always return null.
        must_be_null = self.cells_of(read, inputs, ok=False)  # the inputs of reads, and the outputs of writes
        for f in names.keys() - {read}:
            written = written + self.cells_of(f, inputs, ok=False)
            must_be_null = must_be_null + self.cells_of(f, outputs)
        if distinct(must_be_null) != {0} or not any(written):
            return False

        read_outputs = self.cells_of(read, outputs)
        values = self.values
        if "append" not in names:
            _, first_rows = group_equal_rows(written + read_outputs)
            return first_rows[-1] < len(written)  # No cell first appears among the reads.

        # With appends, each text must start like a written piece. Only three characters are compared.
        texts = distinct_values(array("i", [0]) + read_outputs, values, prefix_length=3)
        del texts[0]  # null
        if not {*map(type, texts)} <= {str}:
            return False
        prefixes = {text[:3] for text in texts} - {""}
        for cells in (written[:1000], written):  # Usually, the first writes explain all prefixes.
            pieces = {text[:3] for number in cells if type(text := values[number]) is str}
            if not any(pieces.isdisjoint((prefix, prefix[:1], prefix[:2])) for prefix in prefixes):
                return True
        return False

    def are_all_tags(self) -> bool:
        """Whether this is an object store with canonical operation names, and no response looks like a status."""
        names = self.names
        if "put-if" not in names or any(f != kind or f not in _OBJECT_STORE_OPS for f, kind in names.items()):
            return False
        read_types = {*map(type, map(self.values.__getitem__, self.cells_of("get", self.columns.output)))}
        update_outputs = (
            map(self.values.__getitem__, self.cells_of(f, self.columns.output)) for f in names.keys() - {"get"}
        )
        texts = "\n".join([output for output in chain.from_iterable(update_outputs) if type(output) is str])
        # A text looks like a status if it has the punctuation of a message, or no digit.
        has_words = any(sign in texts for sign in " :(") or re.search(r"\n[^0-9\n]*+\n", f"\n{texts}\n")
        return read_types <= {tuple, type(None)} and not has_words

    @cached_property
    def are_numbers(self) -> bool:
        """Whether only integers are written, if anything is."""
        return {*map(type, self.written)} <= {int}

    def is_written(self, value: Any) -> bool:
        """Whether the value was written, or is a text that begins with an appended one."""
        lengths = range(1, min(len(value), 200)) if type(value) is str and "append" in self.names.values() else ()
        return value in self.written or any(value[:end] in self.written for end in lengths)

    def decoded(self, response: Any) -> Any:
        """Return the written value that a response encodes, such as 5 for `b'5'`, or otherwise the response itself."""
        if type(response) is tuple and self.written >= {*response}:  # the elements of a set, not a byte array
            return response
        for decoding in _decodings(response):
            if (
                type(decoding) is str
                and decoding.removeprefix("-").isdecimal()
                and len(decoding) < 20
                and self.are_numbers
            ):
                return int(decoding)
            if type(decoding) in (int, str, float) and (
                self.is_written(decoding) or (type(decoding) is int and self.are_numbers)
            ):
                return decoding
            if type(decoding) is list and "add" in self.names.values() and ATOMS.issuperset(map(type, decoding)):
                return tuple(map(self.decoded, decoding))
        return tuple(map(self.decoded, response)) if type(response) is tuple else response


def with_meanings(mapping: FieldMapping, history: History) -> History:
    """Return the history with its inputs, outputs and outcomes rewritten according to `FieldMapping.answers`."""
    if mapping.spellings.get(TEXT_KEYS) == "decoded":
        numbers = keys_with_two_types(history)
        history = history.with_columns(recoded(history.columns, "key", lambda key: numbers.get(key, key)))
    changes = {f: tokens for f, tokens in mapping.answers.items() if {*tokens.values()} - {"value"}}
    if not changes:
        return history

    rewriter = _Rewriter(history, mapping)
    for f, token_meanings in changes.items():
        rewriter.rewrite_responses(f, token_meanings)
        rewriter.rewrite_null_inputs(f, token_meanings)
    if mapping.is_for_own_model:  # A custom model may need each operation's client.
        history = history.with_labels(replace(history.labels, clients=tuple(rewriter.clients.items())))
    return history.with_columns(rewriter.new)


class _Rewriter:
    """Reads the `old` columns, and edits the `new` copy. `clients` maps renumbered processes to their clients."""

    def __init__(self, history: History, mapping: FieldMapping) -> None:
        self.responses = ResponseViews(history, mapping)
        self.kinds = mapping.names
        self.clients = dict(history.labels.clients)
        old = self.old = history.columns
        self.values: list[Any] = [*old.values]
        edited = ("process", "input", "output", "outcome", "return_", "error")
        self.new = replace(old, values=self.values, **{name: getattr(old, name)[:] for name in edited})
        largest = max(old.process)
        # Unused process numbers. Count downwards if counting upwards might overflow 64 bits.
        self.new_processes = count(largest + 1) if largest < 2**62 else count(min(old.process) - 1, -1)

    def rewrite_responses(self, f: str, token_meanings: Mapping[str, str]) -> None:
        """Apply the meanings to the ok operations called `f`. Simple replacements of outputs are made in bulk."""
        old = self.old
        new = self.new
        values = self.values
        success_cell = self._new_cell(True if self.kinds[f] == "cas" else None)
        outputs, outcomes = self._replacements(f, token_meanings, success_cell)
        rows = self.responses.rows(f)
        _replace_cells(new.output, rows, outputs, len(old.values))

        # The remaining changes are made row by row.
        echoes = token_meanings.get(ECHO) == "ok"
        returns_old_text = token_meanings.get(ALL) == "previous"
        returns_input = token_meanings.get(ALL) == "input"
        if not echoes and not returns_old_text and not returns_input:
            rows = filter_rows(rows, old.output, outcomes.keys())
        for row in rows:
            cell = old.output[row]
            if echoes and cell and values[cell] == values[old.input[row]]:
                new.output[row] = success_cell
            elif cell in outcomes:
                outcome, error_cell = outcomes[cell]
                _set_outcome(new, row, outcome, error_cell)
                # The operation now stays pending, so it needs its own process. A lock holder must keep its number.
                if outcome == "info" and not is_lock_operation(self.kinds[f]):
                    new.process[row] = next(self.new_processes)
                    self.clients[new.process[row]] = self.clients.get(old.process[row], old.process[row])
            elif returns_input and cell not in outputs and not isinstance(values[cell], bool | None):
                new.input[row], new.output[row] = cell, success_cell
            elif returns_old_text and cell not in outputs and type(values[cell]) is type(values[old.input[row]]) is str:
                new.output[row] = self._new_cell(values[cell] + values[old.input[row]])

    def rewrite_null_inputs(self, f: str, token_meanings: Mapping[str, str]) -> None:
        """Replace tokens that mean null in inputs too, as in `cas ["nil", 1]`."""
        kind = self.kinds[f]
        null_tokens = {value for (_, value), meaning in _by_typed_value(token_meanings).items() if meaning == "null"}
        if not null_tokens or kind not in COMPARING | COUNTER_OPS | READ_OPS:
            return
        for row in self.responses.rows(f, ok=False):
            argument = self.values[self.old.input[row]]
            if argument in null_tokens:
                self.new.input[row] = 0
            elif kind in COMPARING and argument[0] in null_tokens:
                self.new.input[row] = self._new_cell((None, argument[1]))

    def _replacements(
        self, f: str, token_meanings: Mapping[str, str], success_cell: int
    ) -> tuple[dict[int, int], dict[int, tuple[str, int]]]:
        """Return two maps from output cells: to new output cells, and to (new outcome, error cell)."""
        meanings = _by_typed_value(token_meanings)
        default = token_meanings.get(ALL, "value")
        outputs = {}
        outcomes = {}
        for cell in distinct(self.responses.cells_of(f, self.old.output)):
            response = self.values[cell]
            # `<all>=ok` spares the results that a model checks, where others of the same operation are unchecked.
            is_result = default == "ok" and self._is_result(f, response)
            meaning = meanings.get((type(response), response), "value" if is_result else default)
            if meaning in ("fail", "info"):
                outcomes[cell] = meaning, self._new_cell(None if response is None else str(response))
            elif meaning == "decoded":
                outputs[cell] = self._new_cell(self.responses.decoded(response))
            elif meaning == "ok":
                outputs[cell] = success_cell
            elif meaning not in ("value", "previous", "input", COUNT):
                # A named meaning such as `absent` becomes null. Any other is a literal, such as `false`.
                outputs[cell] = 0 if meaning in MEANINGS else self._new_cell(_parse_token(meaning))
        return outputs, outcomes

    def _is_result(self, f: str, response: Value) -> bool:
        """Whether the response lists a transaction's steps, or says if a condition such as a put's version held."""
        if type(response) is not bool:
            return are_steps(response)
        kind = self.kinds[f]
        return kind in CONDITIONAL or (kind == "put" and tuple in map(type, self.responses.inputs(f)))

    def _new_cell(self, value: Value) -> int:
        self.values.append(value)
        return 0 if value is None else len(self.values) - 1


def _by_typed_value(token_meanings: Mapping[str, str]) -> dict[tuple[type, Value], str]:
    """Parse the tokens. The type in each key keeps 1 and true apart."""
    parsed = ((_parse_token(token), meaning) for token, meaning in token_meanings.items())
    return {(type(value), value): meaning for value, meaning in parsed}


def _replace_cells(column: array[int], rows: array[int], replacements: Mapping[int, int], value_count: int) -> None:
    """Apply the replacements to these rows of a column. All cells must be below `value_count`."""
    table = array("i", [0]) * value_count
    scatter(table, array("i", replacements), array("i", replacements.values()))
    rows = filter_rows(rows, column, replacements.keys())
    scatter(column, rows, take_rows(table, take_rows(column, rows)))


def _set_outcome(columns: Columns, row: int, outcome: str, error_cell: int) -> None:
    columns.outcome[row] = OUTCOMES.index(outcome)
    columns.output[row] = 0
    columns.error[row] = columns.error[row] or error_cell
    columns.return_[row] = NEVER if outcome == "info" else columns.return_[row]


def _parse_token(token: str) -> Value:
    """Parse an `--answers` token into the value that it denotes."""
    try:
        return token if token[0] in "{[" and token != "[]" else to_value(msgspec.json.decode(token))
    except msgspec.DecodeError:
        return token


def keys_with_two_types(history: History) -> dict[Value, int]:
    """Map the key `"1"` to 1 if both occur, which happens with clients in different languages."""
    keys = {key for (key,) in combinations(history.columns, "key")}
    return {str(key): key for key in keys if type(key) is int and str(key) in keys}


def without_option_tag(text: str) -> str:
    """Return the content of an optional value: `5` for `Optional[5]`, `Some("5")` or `some:5`."""
    content = re.sub(r"^(?:Optional|Some)[(\[]\"?(.*?)\"?[)\]]$", r"\1", text.strip())
    return re.sub(r"(?i)^(?:some|just):", "", content)


def _decodings(response: Any) -> Iterator[Any]:
    """Yield possible decodings of a response: a string, a literal, bytes, base64, JSON, or a one-cell query result."""
    if type(response) is int:
        yield str(response)
    if type(response) is tuple and len(response) == 1 and type(response[0]) is tuple and len(response[0]) == 1:
        yield response[0][0]
    elif type(response) is tuple and response:
        with suppress(ValueError, TypeError):
            yield bytes(response).decode()
    if type(response) is str:
        yield without_option_tag(response)
        with suppress(ValueError, SyntaxError, RecursionError, MemoryError, msgspec.DecodeError):
            parsed = literal_eval(response) if response.startswith(("b'", 'b"', "'")) else msgspec.json.decode(response)
            if isinstance(parsed, dict):
                yield from (v for n, v in parsed.items() if len(parsed) == 1 or n.lower() in ("value", "val", "data"))
            yield parsed.decode() if isinstance(parsed, bytes) else parsed
        with suppress(ValueError):
            yield a2b_base64(response, strict_mode=True).decode()
