"""Masks the secrets from `set_up` in everything that leaves the runtime.

These secrets belong to one run, but its results travel to other processes, such as a campaign's main process. So they
are masked at their source, unlike the secrets of the environment (splitbrain/support/masking/).
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, cast

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.support.masking import add_run_secrets, mask_in_place
from splitbrain.support.masking.mask import Mask
from splitbrain.systems.stores.values import STORED_VALUE

from ...definition.secret_files import is_data
from ...definition.user_files import is_in_project
from ..actions import Completed, RuntimeEvent
from ..crashes.crash import CrashError
from ..runtime import RuntimeRecord

TEXT_FIELDS: Final = frozenset(
    (
        *("data", "details", "error", "log", "message", "reason", "request", "sentence", "text", "traceback", "value"),
        *("failed_after_start", "failed_undo", "monitor", "stack", "warnings"),
    )
)
"""The fields of events and records that can quote a server or a client. Other strings are identifiers."""


class SecretMask:
    """Changes nothing until `add` has been called with a secret."""

    def __init__(self) -> None:
        self._mask = Mask({})

    def add(self, secrets: Mapping[str, object]) -> None:
        values = dict(_leaves("", secrets))
        self._mask = Mask({value: f"set_up{name}" for name, value in values.items()})
        add_run_secrets(values)  # An adapter's outputs are checked unchanged, and masked only when they are saved.

    def apply[T](self, value: T) -> T:
        """Mask text, bytes, or the `TEXT_FIELDS` of a struct. Lists and tuples of these are masked too."""
        return cast(T, self._masked(value, is_text=True)) if self._mask else value

    def events(self, events: list[RuntimeEvent], *, is_store: bool) -> list[RuntimeEvent]:
        """Outputs are checked, so only a store's corrupt values are masked. Any output of an adapter may be correct."""
        if self._mask and is_store:
            events = [self._with_masked_output(event) if isinstance(event, Completed) else event for event in events]
        return self.apply(events)

    def record(self, record: RuntimeRecord) -> RuntimeRecord:
        """Also drop the data files with a secret from the run's inputs, which keeps them out of bundles."""
        if not self._mask:
            return record
        files_read = partial(self._without_secret_files, record.trace.files_read())
        return self.apply(replace(record, trace=replace(record.trace, files_read=files_read)))

    def overwrite_logs(self, folder: Path) -> None:
        """Mask the logs in place. The processes that write them must have ended."""
        for log in folder.glob("*.log"):
            mask_in_place(log, self._mask)

    @contextmanager
    def errors(self) -> Iterator[None]:
        """Mask any exception that the block raises."""
        try:
            yield
        except Exception as error:
            self.overwrite_error(error)
            raise

    def overwrite_error(self, error: BaseException | None) -> None:
        while self._mask and error is not None:
            error.args = self.apply(error.args)
            if hasattr(error, "__notes__"):
                error.__notes__ = self.apply(error.__notes__)
            if isinstance(error, CrashError):
                error.origin, error.log = self.apply((error.origin, error.log))
            error = error.__cause__

    def _with_masked_output(self, event: Completed) -> Completed:
        # The padding of a large value may contain a short hexadecimal secret by chance.
        may_be_correct = STORED_VALUE.fullmatch(str(event.output).replace(" ", "_"))
        return event if may_be_correct else replace(event, output=self.apply(event.output))

    def _masked(self, value: Any, *, is_text: bool) -> Any:
        if is_text and isinstance(value, str | bytes):
            return self._mask.apply(cast(Any, value))
        if type(value) in (list, tuple):
            return type(value)(self._masked(item, is_text=is_text) for item in value)
        if isinstance(value, Struct):
            names = value.__struct_fields__
            fields = {name: self._masked(getattr(value, name), is_text=name in TEXT_FIELDS) for name in names}
            changed = {name: field for name, field in fields.items() if field != getattr(value, name)}
            return replace(value, **changed) if changed else value
        return value

    def _without_secret_files(self, paths: Sequence[str]) -> tuple[str, ...]:
        return tuple(path for path in paths if not self._is_secret_file(Path(path)))

    def _is_secret_file(self, path: Path) -> bool:
        with suppress(OSError):
            if is_in_project(path) and is_data(path):
                return self._mask.has_secret(path.read_bytes())
        return False


def _leaves(name: str, value: object) -> Iterator[tuple[str, str]]:
    """Yield the values inside nested dictionaries and lists, each with its path."""
    if isinstance(value, Mapping | list | tuple):
        for key, item in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from _leaves(f"{name}.{key}", item)
    else:
        yield name, (os.fsdecode(value) if isinstance(value, bytes) else str(value)).strip()
