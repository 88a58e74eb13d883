"""A key-value model as a user would write it, without hints."""

from splitbrain import ANY, Model, Operation


def step(state: str, operation: Operation) -> tuple[tuple[object, str], ...]:
    if operation.f == "get":
        return ((state, state),)
    text = str(operation.input)
    return ((ANY, text if operation.f == "put" else state + text),)


kv = Model("my-kv", {"get", "put", "append"}, "", step)
