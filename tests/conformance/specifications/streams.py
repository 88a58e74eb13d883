"""Append-only logs and change streams."""

from .specification import ACK, Specification, new_value, no_input, one_of, small_number, written_with


def log(state, call):
    messages, committed = state
    match call.f:
        case "send":
            return len(messages), ((*messages, call.input), committed)
        case "poll":
            return tuple(enumerate(messages))[call.input :], state
        case "commit":
            return ACK, (messages, max(committed or 0, call.input))
        case "committed":
            return committed, state


def jepsen_kafka(state, call):
    """One topic in the notation of Jepsen's Kafka test, where each process polls from its own position."""
    messages, positions = state
    if call.f == "send":
        ((_, topic, message),) = call.input
        return (("send", topic, (len(messages), message)),), ((*messages, message), positions)
    positions = dict(positions)
    polled = tuple(enumerate(messages))[positions.get(call.process, 0) :]
    if call.outcome == "ok":
        positions[call.process] = len(messages)
    by_topic = (("a", polled),) if polled else ()
    return (("poll", by_topic),), (messages, tuple(positions.items()))


def change_stream(changes, call):
    """A change is (revision, key, value). A watch without a key follows all keys."""
    watched = [change for change in changes if call.key in (None, change[1])]
    if call.f in ("watch", "follow", "drain"):
        return tuple(change for change in watched if change[0] >= call.input), changes
    exists = bool(watched) and watched[-1][2] is not None
    if call.f == "delete" and not exists:
        return None, changes
    revision = len(changes) + 1
    return revision, (*changes, (revision, call.key, call.input))


def _send_steps(message):
    return (("send", "a", message),)


_POLL_STEPS = (("poll",),)

# One empty poll may only be slow, so the logs end with two.
LOG = Specification(
    "log",
    ((), None),
    log,
    one_of({"send": new_value, "poll": small_number, "commit": small_number, "committed": no_input}),
    final=(("poll", 0),) * 2,
    write=written_with("send"),
)
JEPSEN_KAFKA = Specification(
    "jepsen-kafka",
    ((), ()),
    jepsen_kafka,
    one_of({"send": lambda client, state: _send_steps(client.new_value()), "poll": lambda client, state: _POLL_STEPS}),
    final=(("poll", _POLL_STEPS),) * 2,
    write=lambda message: ("send", _send_steps(message)),
    has_keys=False,
)
CHANGE_STREAM = Specification(
    "change-stream",
    (),
    change_stream,
    one_of({"put": new_value, "delete": no_input, "watch": lambda client, state: client.random.randint(1, 3)}),
    final=(("drain", 1),),
    write=written_with("put"),
    shares_state=True,
)
