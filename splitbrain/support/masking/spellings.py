"""The forms that a secret takes in our files."""

import re
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Iterator
lazy import html
lazy import json
lazy import shlex
lazy from urllib.parse import quote, quote_plus

lazy import markupsafe


def spellings_of(secret: str) -> list[bytes]:
    """Return the distinct forms of a secret, the plain one first."""
    data = secret.encode(errors="surrogateescape")
    text = data.decode(errors="replace")
    forms = [text, text.replace("_", " ")]  # A store's output has spaces instead of underscores.
    if re.search(rb"[^\w.-]", data):  # Most tokens need no escapes, which saves importing the encoders.
        forms += _escaped(text, data)
    forms += [re.sub(r"[\\`*_|<>\[\]#~&$]", r"\\\g<0>", form) for form in forms]  # Markdown
    return [*dict.fromkeys((data, *(form.encode() for form in forms), data.hex().encode(), *_in_base64(data)))]


def _escaped(text: str, data: bytes) -> list[str]:
    """Escapes nest: for example, a JSON request is part of a `repr`, which is stored in JSON."""
    beside_quote = repr(f'{text}"')[1:-2]  # `repr` escapes single quotes only if the text also has double quotes.
    forms = [text, repr(text)[1:-1], beside_quote, repr(data)[2:-1]]
    for escapes in (_in_json, _in_shell, _in_json, _in_json, _in_markup):
        forms = [*dict.fromkeys((*forms, *(escaped for form in forms for escaped in escapes(form))))]
    return [*forms, quote(data), quote(data, safe=""), quote_plus(data)]


def _in_json(text: str) -> list[str]:
    return [json.dumps(text, ensure_ascii=is_ascii)[1:-1] for is_ascii in (False, True)]


def _in_shell(text: str) -> list[str]:
    return [shlex.quote(f" {text}")[2:-1]]  # With the space, it is always quoted.


def _in_markup(text: str) -> list[str]:
    """Return the forms in HTML, in XML text and in an XML attribute."""
    in_xml = html.escape(text, quote=False)
    return [str(markupsafe.escape(text)), in_xml, in_xml.replace('"', "&quot;")]


def _in_base64(data: bytes) -> Iterator[bytes]:
    """Base64 encodes groups of three bytes. In `user:secret`, the first whole group begins at one of three offsets."""
    for rest in (data, data[1:], data[2:]):
        whole_groups = rest[: len(rest) // 3 * 3]  # The last group depends on any text that follows.
        for part in (rest, whole_groups):
            yield from (encode(part).rstrip(b"=") for encode in (b64encode, urlsafe_b64encode))
