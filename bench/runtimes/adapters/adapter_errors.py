"""Tells the user which method of an adapter has raised an exception."""

from collections.abc import Iterator
from contextlib import contextmanager

from splitbrain.errors import ContractError, SplitbrainError
from splitbrain.support.tracebacks import line_of, own_frames

from ..file_limit import out_of_files


@contextmanager
def calling(method: str, server: str) -> Iterator[None]:
    """Wrap an adapter method's exception in ContractError, so that it does not look like a bug in Splitbrain."""
    try:
        yield
    except Exception as error:
        if isinstance(error, SplitbrainError) or out_of_files(error):
            raise
        location = f" ({line_of(error)})" if own_frames(error) else ""
        wrapped = ContractError(f"{method} for {server}: {type(error).__name__}: {error}{location}")
        raise wrapped.with_traceback(error.__traceback__) from error  # A worker sends the traceback, but no cause.
