"""Converts histories to the operations of porcupine-py, which stands alone and has a type of its own for them."""

from splitbrain.histories.history import History

from .. import porcupine


def operations(history: History) -> list[porcupine.Operation]:
    """The operations as porcupine-py takes them, without those that certainly did not happen.

    The input is `(f, key, input)`, the output what was answered; times are positions in the order of events. One of
    unknown outcome never returns.
    """
    return [
        porcupine.Operation(
            client_id=operation.process,
            input=(operation.f, operation.key, operation.input),
            call=operation.call,
            output=operation.output,
            return_=operation.return_,
        )
        for operation in history
        if operation.outcome != "fail"
    ]
