"""Registers, key-value stores and counters."""

from .specification import ACK, Specification, new_value, no_input, one_of, same, written_with


def register(value, call):
    match call.f:
        case "read" | "get":
            return value, value
        case "write" | "put":
            return ACK, call.input
        case "delete":
            return None, None
        case "append":
            return ACK, value + call.input
        case "cas":
            expected, new = call.input
            return (True, new) if same(value, expected) else (False, value)
        case "exchange":
            return value, call.input
        case "fetch-add":
            return value, value + call.input


def counter(total, call):
    if call.f == "read":
        return total, total
    change = {"add": call.input, "inc": 1, "increment": 1, "decr": -1}[call.f]
    return ACK, (total or 0) + change


def summing_counter(total, call):
    """Updates return the new total."""
    _, total = counter(total, call)
    return total, total


def versioned_store(state, call):
    """A put succeeds only if it names the current version."""
    if call.f == "get":
        return state, state
    _, version = state
    value, expected_version = call.input
    return (True, (value, version + 1)) if expected_version == version else (False, state)


def versioned_register(state, call):
    """Each write returns the new version."""
    version, value = state
    if call.f == "read":
        return state, state
    expected, new = call.input if call.f == "cas" else (value, call.input)
    return (version + 1, (version + 1, new)) if same(value, expected) else (False, state)


def object_store(stored, call):
    """The state is (content, tag), or None for a missing object."""
    tag = f"tag{call.id}"
    match call.f:
        case "get":
            return stored, stored
        case "delete":
            return None, None
        case "put":
            return tag, (call.input, tag)
        case "create" if stored is None:
            return tag, (call.input, tag)
        case "put-if" if stored is not None and stored[1] == call.input[0]:
            return tag, (call.input[1], tag)
    return False, stored


def _amount(client, state):
    return client.random.choice((-2, 0, 1, 1, 2, 3))


def _cas_input(client, value):
    expected = client.random.choice((value, value, client.new_value()))
    return expected, client.new_value()


def _text(client, state):
    value = client.new_value()
    return f"{value} " if value else ""


def _put_if_input(client, stored):
    return (stored[1] if stored else "tag-1"), client.new_value()


_READ = (("read", None),)
_GET = (("get", None),)
_READ_WRITE = {"read": no_input, "write": new_value}

REGISTER = Specification("register", None, register, one_of(_READ_WRITE), _READ, written_with("write"))
CAS_REGISTER = REGISTER.variant("cas-register", draw=one_of(_READ_WRITE | {"cas": _cas_input}))
DELETABLE_REGISTER = REGISTER.variant("deletable-register", draw=one_of(_READ_WRITE | {"delete": no_input}))
RMW_REGISTER = REGISTER.variant(
    "rmw-register",
    initial=0,
    draw=one_of({"read": no_input, "write": _amount, "exchange": _amount, "fetch-add": _amount}),
    has_opaque_values=False,
)
VERSIONED_REGISTER = REGISTER.variant(
    "versioned-register",
    initial=(0, None),
    apply=versioned_register,
    draw=one_of(_READ_WRITE | {"cas": lambda client, state: _cas_input(client, state[1])}),
)

_MAP_INPUTS = {"get": no_input, "put": new_value, "delete": no_input}
MAP = Specification("map", None, register, one_of(_MAP_INPUTS), _GET, written_with("put"))
STRINGS = MAP.variant(
    "strings",
    initial="",
    draw=one_of({"get": no_input, "put": _text, "append": _text}),
    write=lambda value: ("put", f"{value} "),
    has_opaque_values=False,
)
OBJECTS = MAP.variant(
    "objects", apply=object_store, draw=one_of(_MAP_INPUTS | {"create": new_value, "put-if": _put_if_input})
)
VERSIONED_STORE = Specification(
    "versioned-store",
    (None, 0),
    versioned_store,
    one_of({"get": no_input, "put": lambda client, state: (client.new_value(), state[1])}),
    _GET,
)

COUNTER = Specification(
    "counter",
    0,
    counter,
    one_of({"read": no_input, "add": _amount, "inc": no_input, "decr": no_input}),
    _READ,
    written_with("add"),
    has_opaque_values=False,
)
UNSET_COUNTER = COUNTER.variant("unset-counter", initial=None)  # As in Redis, it reads as null before its first update.
SUMMING_COUNTER = COUNTER.variant("summing-counter", apply=summing_counter)
INCREMENTS = SUMMING_COUNTER.variant(
    "increments", draw=one_of({"increment": no_input}), final=(("increment", None),), write=None
)
