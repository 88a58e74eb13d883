"""Keeps the option names and values of earlier releases working, without showing them in the help."""

from collections.abc import Sequence
from copy import copy
from typing import Any

import click

from splitbrain.compat.option_names import RENAMED
from splitbrain.systems.mode_names import MODES, to_public_mode, to_stored_mode


class Option(click.Option):
    """An option that also accepts its former name, if it has one."""

    def __init__(self, param_decls: Sequence[str], **settings: Any) -> None:
        super().__init__(param_decls, **settings)
        self._documented = [*self.opts]
        self.opts += [f"--{former}" for former, current in RENAMED.items() if f"--{current}" in self.opts]

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        return click.Option.get_help_record(self._as_documented(), ctx)

    def get_error_hint(self, ctx: Any) -> str:
        return click.Option.get_error_hint(self._as_documented(), ctx)

    def _as_documented(self) -> click.Option:
        option = copy(self)
        option.opts = self._documented
        return option


class Mode(click.Choice):  # type: ignore[type-arg]  # It is not generic in click 8.1.
    """The values of `--mode`, converted to the names that tests store."""

    def __init__(self) -> None:
        super().__init__(MODES)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        return to_stored_mode(super().convert(to_public_mode(value), param, ctx))
