"""A bank model for imported histories: `transfer` moves money between accounts, and `read` returns balances.

If no option gives the initial balances, an account tracks only its changes until its first read. For example, it pays 7
and receives 5: its net change is -2, and its lowest is -7. A read of 4 then implies an initial balance of 6, which
could not have paid 7, so it is a violation.

A read covers the accounts in its input, and an account that it omits holds 0, because some stores delete empty ones.
bank_reads.py gives each read such an input.

`step` returns the allowed (output, next state) pairs, and `program` is its equivalent in bytecode.py's instructions. To
shorten counterexamples, `blind` substitutes two unchecked operations: `hold` sets all balances, and `move` transfers.
"""

from collections.abc import Mapping, Sequence, Set
from dataclasses import replace as with_hints
from functools import partial
from typing import cast

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .bank_reads import account_name, is_malformed, normalized
from .bytecode import ALWAYS_FAILS, CompiledStep, Instruction, NoProgramError, Opcode
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .values import format_model_value

type Account = tuple[Value, int, int | None]
"""(name, balance, None) if the balance is known, otherwise (name, net change, lowest net change so far)."""

type Balances = tuple[tuple[Value, int], ...]
"""(account, amount) pairs, such as the result of a read or the input of a `hold`."""


def bank_of(balance: int | Balances | None = None, *, overdraft: bool = False, partial_reads: bool = False) -> Model:
    """Return the model of a bank with arbitrary account names.

    `balance` is one initial balance for all accounts, one per account, or None to infer each from its first read.
    `transfer` takes (from, to, amount) as a list or as fields. `read` returns balances by account, or in the order of
    the accounts in its input. With `overdraft`, balances may be negative. A read without an input covers the whole
    bank, or with `partial_reads` only the accounts that it returns.
    """
    initial_balances = {account_name(name): amount for name, amount in balance} if isinstance(balance, tuple) else {}
    balance = 0 if isinstance(balance, tuple) else balance
    accounts = _Accounts(balance, overdraft, initial_balances)

    def adapt(model: Model, history: History) -> Adapted:
        translated = normalized(history, initial_balances, partial_reads=partial_reads)
        return Adapted(with_hints(model, must_adapt=False), translated)

    model = Model(
        name="bank",
        functions=frozenset({"transfer", "read"}),
        initial=(),
        step=CompiledStep(
            accounts.step,
            accounts.program,
            cells=lambda _: dict[object, object](initial_balances.items()),
            rest=balance or 0,
        ),
        # A read that reveals an unknown balance changes the state.
        is_read=lambda operation: balance is not None and operation.f == "read",
        is_reset=lambda operation: operation.f == "hold",
        observes=observes,
        # `step` depends on the output as well as the input, which a model must declare here.
        beside=lambda operation: operation.output if operation.outcome == "ok" else None,
        adapt=adapt,
        must_adapt=True,
        others=frozenset({"get"}),
        summary="transfer [from, to, amount]; read → balances, never negative (but see bank:overdraft)",
        assumes="" if balance is not None else "initial balances are inferred from the first reads",
        describe_state=lambda state: ", ".join(
            f"{format_model_value(name)} {'holds' if lowest is None else 'changed by'} {amount}"
            for name, amount, lowest in cast("tuple[Account, ...]", state)
        ),
    )

    def among(operations: Sequence[Operation]) -> Model:
        """Return the model with the counterexample hints that need the names of all accounts."""
        names = {name for each in operations for name, _ in (*_balances_read(each), *_changes(each))}
        return with_hints(
            model,
            # A read can fix an initial balance, but removing the read never makes other operations illegal.
            is_read=lambda each: each.f == "read",
            blind=lambda each: blind(each, names),
            anomaly=partial(anomaly, names),
            among=None,
        )

    return with_hints(model, among=among)


class _Accounts(Struct, frozen=True):
    """The transitions of a bank. An account without its own initial balance starts with `balance` (None if unknown)."""

    balance: int | None
    overdraft: bool
    initial_balances: Mapping[Value, int]

    def step(self, state: State, operation: Operation) -> tuple[Step, ...]:
        accounts = {account[0]: account for account in cast("tuple[Account, ...]", state)}
        sorted_count = len(accounts)
        if operation.f == "hold":
            return ((ANY, _state({name: (name, amount, None) for name, amount in cast("Balances", operation.input)})),)
        if operation.f == "read":
            if operation.outcome != "ok":
                return ((ANY, state),)
            if is_malformed(operation):
                return ()
            for name, observed in _balances_read(operation):
                _, amount, lowest = accounts.get(name) or self._initial_account(name)
                if lowest is None:
                    is_possible = observed == amount
                else:  # The read reveals the initial balance, which must have covered the earlier withdrawals.
                    is_possible = self.overdraft or observed - amount + lowest >= 0
                if not is_possible:
                    return ()
                accounts[name] = name, observed, None
            return ((ANY, _state(accounts, sorted_count)),)
        for name, change in _changes(operation):
            _, amount, lowest = accounts.get(name) or self._initial_account(name)
            if change < 0 and operation.f == "transfer" and not self.overdraft:
                if lowest is None and amount + change < 0:
                    return ()
                lowest = None if lowest is None else min(lowest, amount + change)
            accounts[name] = name, amount + change, lowest
        return ((ANY, _state(accounts, sorted_count)),)

    def _initial_account(self, name: Value) -> Account:
        return (name, 0, 0) if self.balance is None else (name, self.initial_balances.get(name, self.balance), None)

    def program(self, operation: Operation) -> Sequence[Instruction]:
        """Compile the operation. Each account has a cell, and a second one if its initial balance is unknown."""
        is_inferred = self.balance is None
        offset = _overdraft_offset(operation) if is_inferred and self.overdraft else 0
        if operation.f == "hold":
            pairs = cast("Balances", operation.input)
            mark_known = [Instruction(Opcode.PUT, (name, "known"), 1) for name, _ in pairs if is_inferred]
            return [*mark_known, *(Instruction(Opcode.PUT, name, amount + offset) for name, amount in pairs)]
        if operation.f == "read":
            if is_malformed(operation):
                return ALWAYS_FAILS
            if not is_inferred:
                return [Instruction(Opcode.IS, *pair) for pair in _balances_read(operation)]
            # COUNT and CHANGE apply the rules of `step` for reading and updating an unknown balance.
            count = Opcode.COUNT  # the members of an enum are slow to look up
            return [
                Instruction(count, name, amount + offset, (name, "known")) for name, amount in _balances_read(operation)
            ]
        instructions = []
        for name, change in _changes(operation):
            if is_inferred and operation.f == "transfer":
                instructions.append(Instruction(Opcode.CHANGE, name, change, (name, "known")))
            elif change < 0 and operation.f == "transfer" and not self.overdraft:
                instructions += [Instruction(Opcode.LEAST, name, -change), Instruction(Opcode.ADD, name, change)]
            else:
                instructions.append(Instruction(Opcode.ADD, name, change))
        return instructions


def _overdraft_offset(operation: Operation) -> int:
    """Return an offset for all balances that allows overdrafts, because bytecode keeps unknown balances nonnegative.

    The offset is too large to use up. Raise NoProgramError for amounts that could exhaust it.
    """
    pairs = (
        cast("Balances", operation.input)
        if operation.f == "hold"
        else (*_balances_read(operation), *_changes(operation))
    )
    if any(abs(amount) >= 2**30 for _, amount in pairs):
        raise NoProgramError
    return 2**60


def _balances_read(operation: Operation) -> Balances:
    """Return the balance of each account that a successful read covers, or () for other operations."""
    if operation.f != "read" or operation.outcome != "ok" or is_malformed(operation):
        return ()
    covered, balances = cast("tuple[Value, ...] | None", operation.input), cast("Balances", operation.output)
    if covered is None or len(covered) == len(balances):
        return balances
    return tuple((dict.fromkeys(covered, 0) | dict(balances)).items())


def _changes(operation: Operation) -> Balances:
    """Return the (account, change) pairs of a transfer, or () for a read or a rejected transfer."""
    if operation.f == "read" or (operation.outcome == "ok" and operation.output is False):
        return ()
    source, target, amount = cast("tuple[Value, Value, int]", operation.input)
    return (source, -amount), (target, amount)


def observes(operation: Operation, mutator: Operation) -> bool:
    """A read observes transfers that involve its accounts. A transfer observes transfers that fund its source."""
    if mutator.f not in ("transfer", "move") or operation.f not in ("transfer", "read"):
        return False
    if operation.f == "read":
        return not {name for name, _ in _balances_read(operation)}.isdisjoint(name for name, _ in _changes(mutator))
    debited = {name for name, change in _changes(operation) if change < 0}
    return any(name in debited for name, change in _changes(mutator) if change > 0)


def blind(operation: Operation, names: Set[Value]) -> Operation | None:
    """Convert a transfer to a `move`, and a read of all accounts in `names` to a `hold`. Otherwise return None."""
    if operation.f == "transfer":
        return replace(operation, f="move")
    balances = _balances_read(operation)
    if not balances or {name for name, _ in balances} != names or len(balances) != len(names):
        return None
    return replace(operation, f="hold", input=balances, output=None)


def anomaly(
    names: Set[Value], culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]
) -> Anomaly:
    """Name the anomaly if the culprit is malformed, or if it and another read of all accounts differ in total."""
    if is_malformed(culprit):
        return "malformed answer", ()
    full_reads = [each for each in (culprit, *counterexample) if each.f == "read" and blind(each, names) is not None]
    if culprit in full_reads:
        total = sum(held for _, held in _balances_read(culprit))
        for other in full_reads:
            other_total = sum(held for _, held in _balances_read(other))
            if other_total != total:
                return "money appeared" if total > other_total else "money vanished", (other,)
    return unnamed(culprit, counterexample, operations)


def _state(accounts: Mapping[Value, Account], in_order: int = 0) -> State:
    """Return the accounts sorted by name. The first `in_order` of them are already sorted."""
    if len(accounts) == in_order:
        return tuple(accounts.values())
    return tuple(sorted(accounts.values(), key=lambda account: repr(account[0])))
