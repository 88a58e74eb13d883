"""Makes lone surrogates encodable as a history is read, so that no parser, report or page needs to handle them."""

import re
from typing import Final

_ESCAPE: Final = rb"\\\\|\\u[dD][89abAB]..\\u[dD][c-fC-F]..|\\u[dD]([89a-fA-F][0-9a-fA-F]{2})"
"""An escaped backslash, a surrogate pair, or a lone surrogate with its last three digits as the group."""


def without_lone_surrogates(data: bytes) -> bytes:
    r"""Replace each escape such as `\ud83d` that is only half of a character with `�83d`.

    JavaScript and Java write these when a string is cut within an emoji, and UTF-8 cannot encode them. Different
    surrogates stay different, and all offsets in the file stay the same.
    """
    if b"\\" not in data or (b"\\ud" not in data and b"\\uD" not in data):
        return data
    return re.sub(_ESCAPE, lambda match: "�".encode() + match[1].lower() if match[1] else match[0], data)
