"""Sets, queues and stacks. A state is a tuple of elements, in the order in which they leave."""

from .specification import ACK, Specification, new_value, no_input, one_of, same, small_number, written_with


def container(elements, call):
    first = elements[0] if elements else None
    match call.f:
        case "read":
            return elements, elements
        case "add" if any(same(call.input, element) for element in elements):
            return ACK, elements
        case "add" | "enqueue":
            return ACK, (*elements, call.input)
        case "push":
            return ACK, (call.input, *elements)
        case "dequeue" | "pop":
            return first, elements[1:]
        case "peek":
            return first, elements
        case "drain":
            return elements, ()
        case "size":
            return len(elements), elements
        case "is-empty":
            return not elements, elements


def mutable_set(elements, call):
    """`add` and `remove` return whether they changed the set."""
    others = tuple(element for element in elements if not same(element, call.input))
    is_member = len(others) < len(elements)
    match call.f:
        case "add":
            return not is_member, (*others, call.input)
        case "remove":
            return is_member, others
        case "contains":
            return is_member, elements


def _broker(elements, call):
    """A dequeue may find nothing although elements are waiting, as when a broker's poll expires."""
    return (None, elements) if call.f == "dequeue" and call.id % 2 else container(elements, call)


def _sorted_container(sort_key):
    def apply(elements, call):
        output, elements = container(elements, call)
        return output, tuple(sorted(elements, key=sort_key))

    return apply


def _priority(client, state):
    """Scramble the values, which would otherwise arrive in ascending order."""
    return (client.new_value() or 0) * 379 % 997


SET = Specification(
    "set", (), container, one_of({"read": no_input, "add": new_value}), (("read", None),), written_with("add")
)
MUTABLE_SET = Specification(
    "mutable-set",
    (),
    mutable_set,
    one_of(dict.fromkeys(("add", "remove", "contains"), small_number)),
    (("contains", 0), ("contains", 1), ("contains", 2)),
)

_QUEUE_INPUTS = {"enqueue": new_value, "dequeue": no_input}
QUEUE = Specification("queue", (), container, one_of(_QUEUE_INPUTS), (("drain", None),), written_with("enqueue"))
PEEKED_QUEUE = QUEUE.variant(
    "peeked-queue", draw=one_of(_QUEUE_INPUTS | {"peek": no_input}), final=(("dequeue", None),)
)
DRAINED_QUEUE = QUEUE.variant("drained-queue", draw=one_of(_QUEUE_INPUTS | {"drain": no_input}))
BROKER = QUEUE.variant("broker", apply=_broker)
UNORDERED_QUEUE = QUEUE.variant("unordered-queue", apply=_sorted_container(lambda element: repr(element)[::-1]))

_STACK_INPUTS = {"push": new_value, "pop": no_input, "peek": no_input}
STACK = Specification("stack", (), container, one_of(_STACK_INPUTS), (("pop", None),), written_with("push"))
PRIORITY_QUEUE = STACK.variant(
    "priority-queue",
    apply=_sorted_container(int),
    draw=one_of(_STACK_INPUTS | {"push": _priority}),
    has_opaque_values=False,
)

_SIZE_INPUTS = {"size": no_input, "is-empty": no_input}
SIZED_QUEUE = PEEKED_QUEUE.variant("sized-queue", draw=one_of(_QUEUE_INPUTS | _SIZE_INPUTS | {"peek": no_input}))
SIZED_BAG = UNORDERED_QUEUE.variant("sized-bag", draw=one_of(_QUEUE_INPUTS | _SIZE_INPUTS))
SIZED_STACK = STACK.variant("sized-stack", draw=one_of(_STACK_INPUTS | _SIZE_INPUTS))
SIZED_PRIORITY_QUEUE = PRIORITY_QUEUE.variant(
    "sized-priority-queue", draw=one_of(_STACK_INPUTS | _SIZE_INPUTS | {"push": _priority})
)
