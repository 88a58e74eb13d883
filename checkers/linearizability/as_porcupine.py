"""Converts histories to the operation type of porcupine-py, the standalone Porcupine port."""

from splitbrain.histories.history import History

from .. import porcupine


def operations(history: History) -> list[porcupine.Operation]:
    """Convert all operations except failed ones.

    The input is `(f, key, input)`, and times are event positions. An operation of unknown outcome never returns.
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
