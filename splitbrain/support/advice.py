"""Spells the options in advice for their reader: `--f put=write` in a shell, and `f={'put': 'write'}` in Python."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from msgspec import Struct

from .option_lists import assignments
from .shell import quote

_IS_FOR_PYTHON: Final = ContextVar("is_for_python", default=False)


class Advice(Struct, frozen=True):
    """A text in both spellings. `str` chooses one, so it can be a module's constant."""

    shell: str
    python: str

    def __str__(self) -> str:
        return self.python if _IS_FOR_PYTHON.get() else self.shell


TIME_OPTION: Final = Advice("--time", "budget=")


@contextmanager
def advice_for_python() -> Iterator[None]:
    """Name the arguments of `splitbrain.check` in the messages that this block creates."""
    token = _IS_FOR_PYTHON.set(True)
    try:
        yield
    finally:
        _IS_FOR_PYTHON.reset(token)


def spelled(option: str, value: str | Mapping[str, str] = "") -> str:
    """Spell one option, with its value if there is one."""
    return str(advice_with("{}", option, value))


def advice_with(template: str, option: str, value: str | Mapping[str, str] = "") -> Advice:
    """Insert an option at `{}`. Unlike `spelled`, this works in a constant, whose reader is not yet known."""
    text = value if isinstance(value, str) else assignments(value)
    shell, python = (f"--{option} {quote(text)}", f"{option}={value!r}") if value else (f"--{option}", f"{option}=")
    return Advice(template.format(shell), template.format(python))
