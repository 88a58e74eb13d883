"""The forms that a secret takes in our files. The standard encoders are avoided because they are slow to import."""

import re
from binascii import b2a_base64
from collections.abc import Callable, Iterator
from typing import Final

_NOT_IN_URLS: Final = rb"[^\w.~-]"


def spellings_of(secret: str) -> list[bytes]:
    """Return the distinct forms of a secret, the plain one first."""
    data = secret.encode(errors="surrogateescape")
    text = data.decode(errors="replace")
    beside_quote = repr(f'{text}"')[1:-2]  # `repr` escapes single quotes only if the text also has double quotes.
    as_store_output = text.replace("_", " ")
    forms = [text, repr(text)[1:-1], beside_quote, repr(data)[2:-1], as_store_output]
    # For example, a JSON request is part of a `repr`, which is stored in JSON.
    for escapes in ((_json, _ascii_json, _shell), (_json,), (_json, _html, _xml, _xml_attribute, _markdown)):
        forms = [*dict.fromkeys((*forms, *(escape(form) for form in forms for escape in escapes)))]
    return [*dict.fromkeys((data, *(form.encode() for form in forms), *_encodings(data)))]


def _encodings(data: bytes) -> Iterator[bytes]:
    in_url = re.sub(_NOT_IN_URLS, lambda match: b"%%%02X" % match[0][0], data)
    yield from (in_url, in_url.replace(b"%2F", b"/"), in_url.replace(b"%20", b"+"), data.hex().encode())
    # Base64 encodes groups of three bytes. In `user:secret`, the first whole group begins at one of three offsets.
    for rest in (data, data[1:], data[2:]):
        whole_groups = rest[: len(rest) // 3 * 3]  # The last group depends on any text that follows.
        for part in (rest, whole_groups):
            encoded = b2a_base64(part).rstrip(b"=\n")
            yield from (encoded, encoded.replace(b"+", b"-").replace(b"/", b"_"))


def _replacing(replacements: dict[str, str]) -> Callable[[str], str]:
    table = str.maketrans(replacements)
    return lambda text: text.translate(table)


def _ascii_json(text: str) -> str:
    units = memoryview(_json(text).encode("utf-16")).cast("H")[1:]  # without the byte order mark
    return "".join(chr(unit) if unit < 0x80 else f"\\u{unit:04x}" for unit in units)


_json: Final = _replacing({'"': '\\"', "\\": "\\\\", "\n": "\\n", "\r": "\\r", "\t": "\\t"})
_shell: Final = _replacing({"'": "'\"'\"'"})
_html: Final = _replacing({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&#34;", "'": "&#39;"})
_xml: Final = _replacing({"&": "&amp;", "<": "&lt;", ">": "&gt;"})
_xml_attribute: Final = _replacing({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;"})
_markdown: Final = _replacing({character: f"\\{character}" for character in "\\`*_|<>[]#~&$"})
