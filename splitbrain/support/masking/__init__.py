"""Keeps secrets out of everything that Splitbrain writes and prints.

`output_file` and `standard_output` call `masked`. Other code calls it only before it appends to a file or compresses
data. Code that reads a stored run calls `unmasked`, so that a replay in the same environment has the original values.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from .recognition import secrets_in
lazy from .mask import Mask  # It is loaded with the first secret.

BLOCK_BYTES: Final = 1 << 20
"""Large files are masked in blocks of whole lines, of about this size."""
MAX_RUN_SECRETS: Final = 32
"""Each run of a campaign may generate new secrets, and only those of the latest runs are still being saved."""


def masked[T: (str, bytes)](content: T) -> T:
    """Replace the secrets of the environment and of recent runs with their stand-ins."""
    return mask.apply(content) if (mask := current_mask()) else content


def unmasked[T: (str, bytes)](content: T) -> T:
    """Undo `masked`, for the secrets that this process knows."""
    return mask.undo(content) if (mask := current_mask()) else content


def mask_in_place(path: str | os.PathLike[str], mask: Mask | None) -> None:
    """Mask a file that another process has finished writing."""
    if mask is None:
        return
    with suppress(OSError), open(path, "rb") as lines, open(path, "r+b") as output:
        while block := b"".join(lines.readlines(BLOCK_BYTES)):
            output.write(mask.apply(block))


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
        self._of_runs: dict[str, str] = {}
        self._mask: Mask | None = None
        self.current_mask()

    def current_mask(self) -> Mask | None:
        """Return the mask for the secrets that this process knows, if there are any."""
        # This runs for each line of a history. Comparing the underlying dict is much faster than reading `os.environ`.
        if self._environ._data != self._snapshot:
            self._snapshot = self._environ._data.copy()
            self.add_variables(self._environ)
        return self._mask

    def add_variables(self, variables: Mapping[str, str]) -> None:
        """Treat these variables, such as those of a `.env` file, as part of the environment."""
        new_variables = variables.items() - self._seen
        self._seen |= new_variables
        self._update(secrets_in(dict(new_variables)) | self._of_environment, self._of_runs)

    def add_run_secrets(self, secrets: Mapping[str, str]) -> None:
        """Also mask these secrets of a run. The values are their names."""
        newest_first = {**secrets, **self._of_runs}
        self._update(self._of_environment, dict(islice(newest_first.items(), max(len(secrets), MAX_RUN_SECRETS))))

    def _update(self, of_environment: dict[str, str], of_runs: dict[str, str]) -> None:
        # A later command knows only the environment, so it can restore a secret only under its name there.
        of_runs = {secret: name for secret, name in of_runs.items() if secret not in of_environment}
        if (of_environment, of_runs) != (self._of_environment, self._of_runs):
            self._of_environment, self._of_runs = of_environment, of_runs
            self._mask = Mask(of_environment | of_runs)


_KNOWN: Final = _KnownSecrets()
current_mask: Final = _KNOWN.current_mask
add_variables: Final = _KNOWN.add_variables
add_run_secrets: Final = _KNOWN.add_run_secrets
