"""Translates the operations of an imported bank history to the one notation that bank_inference.py checks.

    transfer {"from": "1", "to": "2", "amount": 5}        transfer (1, 2, 5)
    read → {"0": 45, "1": 35}                             read (0, 1, 2) → ((0, 45), (1, 35))
    read → [45, null, 20]                                 read () → (45, None, 20)

A read's input becomes the accounts that it covers: those that it requested, or else all that the history names. The
input of a malformed read becomes empty, and no state allows such a read.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import lru_cache
from operator import itemgetter
from types import NoneType
from typing import Any, Final, cast

from msgspec.structs import replace

from splitbrain.errors import InvalidResponseError, OperationError
from splitbrain.histories.column_functions import group_equal_rows, take_rows
from splitbrain.histories.columns import OUTCOMES
from splitbrain.histories.formats.field_names import NAMES, stem
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .operation_names import listed_outputs, renamed, with_inputs_by_key, with_values

FIELDS: Final = tuple(NAMES[each].split() for each in ("source", "target", "amount"))
"""The accepted field names for the source, target and amount of a transfer."""

type _Values = tuple[Value, ...]


def normalized(history: History, known_accounts: Iterable[Value], *, partial_reads: bool) -> History:
    """Translate the history. With `partial_reads`, a read without an input covers only the accounts that it returned.

    Raise OperationError for a malformed transfer, and InvalidResponseError if no read returns balances.
    """
    history = with_values(renamed(history, {"get": "read"}), lambda each: _normalized(each, partial_reads))
    _require_balances(history)
    accounts = {key: tuple(dict.fromkeys((*known_accounts, *names))) for key, names in _accounts(history).items()}
    return with_inputs_by_key(history, "read", accounts)


def is_malformed(operation: Operation) -> bool:
    """Return whether a translated operation is a read whose response no bank can give."""
    return operation.input == () and operation.outcome == "ok" and operation.output != ()


def may_have_partial_reads(history: History) -> bool:
    """Return whether the recorder of a translated history may read some accounts without naming them.

    Reads of the whole bank have the same total. So if most reads do, and one of these returns most of the accounts,
    then the recorder reads them all.
    """
    reads_by_key: dict[Value, list[Any]] = defaultdict(list)
    for operation in history:
        if operation.f == "read" and operation.outcome == "ok" and operation.input:
            reads_by_key[operation.key].append(operation)
    for all_reads in reads_by_key.values():
        account_count = max(len(read.input) for read in all_reads)
        reads = [read for read in all_reads if len(read.input) == account_count]
        totals = [sum(map(itemgetter(1), read.output)) for read in reads]
        [(usual_total, count)] = Counter(totals).most_common(1)
        usual_reads = (read for read, total in zip(reads, totals, strict=True) if total == usual_total)
        if 2 * count <= len(reads) or not any(2 * len(read.output) > account_count for read in usual_reads):
            return True
    return False


def account_name(name: Value) -> Value:
    """Convert a decimal account name to an integer, because the keys of JSON objects are always strings."""
    return int(name) if isinstance(name, str) and name.isdecimal() else name


def _accounts(history: History) -> dict[Value, dict[Value, Value]]:
    """Return the accounts of each key's bank, as ordered keys. A rejected transfer may name a nonexistent one."""
    columns = history.columns
    fields = (columns.key, columns.f, columns.outcome, columns.input, columns.output)
    _, first_rows = group_equal_rows(*fields)
    values: Any = columns.values
    accounts: dict[Value, dict[Value, Value]] = defaultdict(dict)
    for key, f, outcome, input_id, output_id in zip(*(take_rows(each, first_rows) for each in fields), strict=True):
        argument, response = values[input_id], values[output_id]
        names = accounts[values[key]]
        if values[f] == "transfer" and OUTCOMES[outcome] != "fail" and response is not False:
            names[argument[0]] = names[argument[1]] = None
        elif values[f] == "read" and OUTCOMES[outcome] == "ok" and argument != ():
            names.update(response)
    return accounts


def _require_balances(history: History) -> None:
    """Raise InvalidResponseError if all reads have another form, which is then the recorder's own notation."""
    responses = listed_outputs(history, "read")
    balances = (_split(response)[1] for response in responses if isinstance(response, tuple))
    if responses and not any({*map(type, amounts)} <= {int, NoneType} for amounts in balances):
        read = next(each for each in history if each.f == "read" and each.outcome == "ok")
        what = f"operation {read.index}: the output of a read must be the balance of each account"
        raise InvalidResponseError(f"{what}, not {read.output!r}", read.index)


def _normalized(operation: Operation, partial_reads: bool) -> Operation:
    """Translate one operation. A read of the whole bank gets no input yet."""
    if operation.f == "transfer":
        return replace(operation, input=_transfer(operation))
    if operation.f != "read" or operation.outcome != "ok":
        return operation
    if isinstance(operation.output, tuple):
        names, amounts = _split(operation.output)
        if {int}.issuperset(map(type, amounts)) and (coverage := _coverage(operation.input, names, len(amounts))):
            returned, requested = coverage
            covered = requested or (returned if partial_reads and returned else None)
            return replace(operation, input=covered, output=tuple(zip(returned, amounts, strict=True)))
    return replace(operation, input=())


def _split(response: _Values) -> tuple[_Values | None, _Values]:
    """Return the account names and the balances. A plain list such as [10, 20] has no names.

    The other forms are {"a": 10, "b": 20}, which a history stores as pairs, and rows (see `_pair`).
    """
    rows: Any = response
    if not rows:
        return (), ()
    if {*map(type, rows)} != {tuple} or {*map(len, rows)} != {2}:
        return None, rows
    names, amounts = zip(*(map(_pair, rows) if type(rows[0][1]) is tuple else rows), strict=True)
    return names, amounts


@lru_cache(1024)
def _coverage(argument: Value, names: _Values | None, count: int) -> tuple[_Values, _Values] | None:
    """Return the accounts of a read's `count` balances, and the accounts that it requested, if any.

    Return None if an account is null, repeated or not requested.
    """
    requested = tuple(map(account_name, argument if isinstance(argument, tuple) else (argument,)))
    is_list = isinstance(argument, tuple) and tuple not in map(type, argument)
    if names is None:  # The balances are in the requested order, or are those of the accounts 0, 1, …
        names = requested if argument and (is_list or len(requested) == count > 1) else tuple(range(count))
    returned = tuple(map(account_name, names))
    if not is_list and not (returned and {*returned} <= {*requested}):
        requested = ()  # The input is something else, such as a server's name.
    is_requested = not requested or {*returned} <= {*requested}
    if None in returned or len({*returned}) != count or len(returned) != count or not is_requested:
        return None
    return returned, tuple(dict.fromkeys(requested))


def _pair(row: Any) -> Sequence[Value]:
    """Convert a row such as `{"id": 3, "balance": 10}` to (account, balance). Leave other pairs unchanged."""
    is_map = all(type(field) is tuple and len(field) == 2 for field in row)
    names = [stem(str(name)) for name, _ in row] if is_map else []
    if "balance" not in names:
        return cast("_Values", row)
    (_, first), (_, second) = row
    return (second, first) if names[0] == "balance" else (first, second)


def _transfer(operation: Operation) -> tuple[Value, Value, int]:
    arguments = operation.input
    if isinstance(arguments, tuple) and len(arguments) == 3:
        if all(isinstance(each, tuple) and len(each) == 2 and isinstance(each[0], str) for each in arguments):
            fields = {stem(name): value for name, value in cast("tuple[tuple[str, Value], ...]", arguments)}
            arguments = tuple(next((fields[name] for name in names if name in fields), None) for names in FIELDS)
        if type(arguments[2]) is int and None not in arguments:
            return account_name(arguments[0]), account_name(arguments[1]), arguments[2]
    what = f"operation {operation.index}: the input of a transfer must be two accounts and an amount"
    raise OperationError(f"{what}, not {operation.input!r}", operation.index)
