"""A model of a user's own."""

from splitbrain import ANY, Model


def step(balance, operation):
    if operation.f == "deposit":
        return ((ANY, balance + operation.input),)
    enough = operation.input <= balance
    return ((enough, balance - operation.input if enough else balance),)


account = Model("account", frozenset({"deposit", "withdraw"}), 0, step)
