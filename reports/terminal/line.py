"""A line of terminal output, with the tone that determines its style."""

from typing import Literal

from msgspec import Struct

Tone = Literal["plain", "dim", "good", "bad", "unsure", "strong", "command"]


class Line(Struct, frozen=True):
    """One line of text and how it should look. `verdict` marks the line that sums up a command."""

    text: str
    tone: Tone = "plain"
    verdict: bool = False
