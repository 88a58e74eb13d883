"""Keeps secrets out of everything that Splitbrain writes and prints.

`output_file` and `standard_output` call `masked`. Other code calls it only before it appends to a file or compresses
data. Code that reads a stored run calls `unmasked`, so that a replay in the same environment has the original values.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from .mask import Mask
from .recognition import secrets_in

BLOCK_BYTES: Final = 1 << 20
"""Large files are masked in blocks of whole lines, of about this size."""
MAX_RUN_SECRETS: Final = 32
"""Each run of a campaign may generate new secrets, and only those of the latest runs are still being saved."""


def masked[T: (str, bytes)](content: T) -> T:
    """Replace the secrets of the environment and of recent runs with their stand-ins."""
    return current_mask().apply(content)


def unmasked[T: (str, bytes)](content: T) -> T:
    """Undo `masked`, for the secrets that this process knows."""
    return current_mask().undo(content)


def mask_in_place(path: str | os.PathLike[str], mask: Mask) -> None:
    """Mask a file that another process has finished writing."""
    if not mask:
        return
    with suppress(OSError), open(path, "rb") as lines, open(path, "r+b") as output:
        while block := b"".join(lines.readlines(BLOCK_BYTES)):
            output.write(mask.apply(block))


def current_mask() -> Mask:
    """Return the mask for the secrets that this process knows."""
    return _KNOWN.mask()


def add_run_secrets(values: Mapping[str, str]) -> None:
    """Also mask the secrets among these named values, which a run has generated."""
    _KNOWN.add_run_secrets(values)


class _KnownSecrets:
    """The secrets of this process, each with its name.

    A program may load a `.env` file, or remove a variable that it has read. So the environment is read again whenever
    it has changed, and its secrets are never forgotten.
    """

    def __init__(self) -> None:
        self._environ: Any = os.environ
        self._snapshot: object = None
        self._seen: set[tuple[str, str]] = set()
        self._of_environment: dict[str, str] = {}
        self._of_run: dict[str, str] = {}
        self._mask = Mask({})
        self.mask()

    def mask(self) -> Mask:
        # This runs for each line of a history. Comparing the underlying dict is much faster than reading `os.environ`.
        if self._environ._data != self._snapshot:
            self._snapshot = self._environ._data.copy()
            new_variables = self._environ.items() - self._seen
            self._seen |= new_variables
            self._update(secrets_in(dict(new_variables)) | self._of_environment, self._of_run)
        return self._mask

    def add_run_secrets(self, values: Mapping[str, str]) -> None:
        newest_first = secrets_in(values) | self._of_run
        self._update(self._of_environment, dict(islice(newest_first.items(), MAX_RUN_SECRETS)))

    def _update(self, of_environment: dict[str, str], of_run: dict[str, str]) -> None:
        if (of_environment, of_run) != (self._of_environment, self._of_run):
            self._of_environment, self._of_run = of_environment, of_run
            self._mask = Mask(of_environment | of_run)


_KNOWN: Final = _KnownSecrets()
