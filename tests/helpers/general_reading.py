"""Turns the native readers off, so that a test can compare them with the general reader."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from splitbrain.histories import general_reader
from splitbrain.histories.formats.rows import plain
from splitbrain.histories.transactions import reader as transaction_reader


@contextmanager
def general_reader_only() -> Iterator[None]:
    """In this block, each native reader declines every file, as it does a file that is not plain."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(plain, "read", lambda *_: ())
        patch.setattr(general_reader, "_read_fast", lambda *_: (None, False))
        patch.setattr(transaction_reader, "read", lambda _: None)
        yield
