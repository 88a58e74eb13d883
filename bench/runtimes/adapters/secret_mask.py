"""Masks a run's own secrets in everything that leaves the runtime: those of its servers' commands and of `set_up`.

A later command cannot restore them, unlike the secrets of the environment (splitbrain/support/masking/). So they are
masked at their source, and a stored failure still equals that of its replay.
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
from splitbrain.support.masking.mask import Mask, is_own_text
from splitbrain.support.masking.recognition import secrets_in, secrets_in_command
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
    """Changes nothing until it has a secret. `test` is the text of the test, which a replay needs unchanged."""

    def __init__(self, test: str = "") -> None:
        self._test = test
        self._secrets: dict[str, str] = {}
        self._mask: Mask | None = None

    def add(self, secrets: Mapping[str, object]) -> None:
        """Add the values that `set_up` has returned."""
        values = dict(_leaves("set_up", secrets))
        self._add({value: name for name, value in values.items()}, recognized=secrets_in(values))

    def add_launch(self, commands: Sequence[Sequence[str]], environment: Mapping[str, str]) -> None:
        """Add the secrets with which a server starts."""
        found = secrets_in({name: str(value) for name, value in environment.items()})
        for command in commands:
            found |= secrets_in_command(command)
        secrets = {secret: name for secret, name in found.items() if secret not in self._test}
        # A word, as in `AUTH_DB=orders`, may also be part of a later run's fault schedule.
        self._add(secrets, recognized={secret: name for secret, name in secrets.items() if not secret.isalpha()})

    def _add(self, secrets: Mapping[str, str], recognized: Mapping[str, str]) -> None:
        """The `recognized` ones are also masked in all that is saved, such as outputs, which are checked unchanged."""
        if new := {secret: name for secret, name in _unless_own(secrets).items() if secret not in self._secrets}:
            self._secrets |= new
            # With other names, the stand-ins differ from those that are restored when a run is read.
            self._mask = Mask({secret: f"source {name}" for secret, name in self._secrets.items()})
        add_run_secrets(_unless_own(recognized))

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
        if is_text and self._mask and isinstance(value, str | bytes):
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
            if self._mask and is_in_project(path) and is_data(path):
                return self._mask.has_secret(path.read_bytes())
        return False


def _unless_own(secrets: Mapping[str, str]) -> dict[str, str]:
    """Drop the fixed passwords of the built-in databases, for which a mask would only cost time."""
    return {secret: name for secret, name in secrets.items() if not is_own_text(secret.encode(errors="replace"))}


def _leaves(name: str, value: object) -> Iterator[tuple[str, str]]:
    """Yield the values inside nested dictionaries and lists, each with its path."""
    if isinstance(value, Mapping | list | tuple):
        entries = value.items() if isinstance(value, Mapping) else enumerate(value)
        for key, item in entries:
            yield from _leaves(f"{name}.{key}", item)
    else:
        yield name, (os.fsdecode(value) if isinstance(value, bytes) else str(value)).strip()
