"""A line of terminal output, with the tone that determines its style."""

from collections.abc import Sequence
from typing import Final, Literal

from msgspec import Struct
lazy from rich.text import Text

Tone = Literal["plain", "dim", "good", "bad", "unsure", "strong", "command"]


TONES: Final[dict[str, Tone]] = {"valid": "good", "invalid": "bad", "crashed": "bad"}
"""The tone of each verdict. All others are `unsure`."""
STYLES: Final[dict[Tone, str]] = {
    "plain": "",
    "dim": "dim",
    "good": "bold green",
    "bad": "bold red",
    "unsure": "bold yellow",
    "strong": "bold",
    "command": "cyan",
}


class Line(Struct, frozen=True):
    """One line of text and how it should look. `verdict` marks the line that sums up a command."""

    text: str
    tone: Tone = "plain"
    verdict: bool = False


def paint(lines: Sequence[Line]) -> Text:
    """Join the lines into styled text for a Rich console."""
    return Text("\n").join(Text(line.text, style=STYLES[line.tone], no_wrap=True) for line in lines)
