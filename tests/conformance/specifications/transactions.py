"""Stores whose operations span several keys. Except in a bank, a state is a sorted tuple of (key, value) pairs."""

from .specification import ACK, Specification, no_input, one_of


def transaction(state, call):
    data = dict(state)
    steps = []
    for f, key, value in call.input:
        match f:
            case "r" | "read":
                value = data.get(key)
            case "w" | "write":
                data[key] = value
            case "append":
                data[key] = (*data.get(key, ()), value)
            case "scan":
                low, high = key
                value = tuple((name, data[name]) for name in sorted(data) if low <= name < high)
                value = tuple(row for row in value if row[1] is not None)  # Writing null deletes a row.
        steps.append((f, key, value))
    return tuple(steps), tuple(sorted(data.items()))


def multi_key_store(state, call):
    data = dict(state)
    if call.f == "multi_put":
        data.update(call.input)
        return ACK, tuple(sorted(data.items()))
    if call.f == "swap":
        one, other = call.input
        data[one], data[other] = data.get(other, ""), data.get(one, "")
    return tuple(data.get(key, "") for key in call.input), tuple(sorted(data.items()))


def _acknowledging_swaps(state, call):
    output, state = multi_key_store(state, call)
    return (ACK if call.f == "swap" else output), state


def bank(balances, call):
    """A read returns the balances of the accounts that it names, or else all (account, balance) pairs."""
    if call.f == "read":
        output = [balances[account] for account in call.input] if call.input else enumerate(balances)
        return tuple(output), balances
    source, target, amount = call.input
    if balances[source] < amount:
        return None
    updated = list(balances)
    updated[source] -= amount
    updated[target] += amount
    return ACK, tuple(updated)


def _transactions(name, read, write, has_scans=False, servers=(None,)):
    keys = "abc" if has_scans else "ab"
    functions = (read, write, "scan") if has_scans else (read, write)

    def step(client):
        f = client.random.choice(functions)
        if f == "scan":
            return f, tuple(sorted(client.random.sample("abcd", 2))), None
        return f, client.random.choice(keys), client.new_value() if f == write else None

    def draw(client, state):
        return "txn", tuple(step(client) for _ in range(client.random.randint(1, 3)))

    def store(value):
        return "txn", ((write, keys[0], value),)

    final = tuple(("txn", tuple((read, key, server) for key in keys)) for server in servers)
    return Specification(name, (), transaction, draw, final, store, has_keys=False)


def _both_keys(client, state):
    return "a", "b"


def _one_pair(client, state):
    return ((client.random.choice("ab"), client.new_value()),)


def _transfer(client, state):
    source, target = client.random.sample(range(3), 2)
    return source, target, client.random.randint(1, 9)


READ_WRITE = _transactions("read-write", "r", "w")
LIST_APPEND = _transactions("list-append", "r", "append")
SCANS = _transactions("scans", "r", "w", has_scans=True)
REPLICATED = _transactions("replicated", "read", "write", servers=("s1", "s2"))

MULTI_KEY = Specification(
    "multi-key",
    (),
    multi_key_store,
    one_of({"multi_get": _both_keys, "swap": _both_keys, "multi_put": _one_pair}),
    final=(("multi_get", ("a", "b")),),
    write=lambda value: ("multi_put", (("a", value),)),
    has_keys=False,
)
ACKNOWLEDGED_SWAPS = MULTI_KEY.variant("acknowledged-swaps", apply=_acknowledging_swaps)

BANK = Specification(
    "bank", (10, 10, 10), bank, one_of({"read": no_input, "transfer": _transfer}), (("read", None),), has_keys=False
)
_ACCOUNTS = tuple(range(6))
LISTED_ACCOUNTS = BANK.variant(
    "listed-accounts",
    initial=(10,) * len(_ACCOUNTS),
    draw=one_of({"read": lambda client, state: _ACCOUNTS, "transfer": _transfer}),
    final=(("read", _ACCOUNTS),),
)
