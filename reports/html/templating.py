"""Renders page templates. Each page embeds its style sheet and script, and loads no other resources."""

import hashlib
import os
import re
import sys
from base64 import b64encode
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

import jinja2
from jinja2 import Environment, FileSystemBytecodeCache, FileSystemLoader, StrictUndefined
from jinja2.bccache import Bucket
from markupsafe import Markup

from splitbrain.support.masking import masked

from ..formatting import labels
from ..formatting.text import duration, either, pluralize, sanitize_text, truncate_text
from ..model.record import short_command_label
from ..terminal.line import TONES

HERE: Final = Path(__file__).parent


def render_template(
    template: str,
    *,
    styles: Sequence[str] = ("lists.css",),
    script: str | None = None,
    served: bool = False,
    **values: object,
) -> str:
    """Render a page as HTML, escaping all values. A `served` page may load pages from its server.

    `styles` are files in `static/`, and `script` is source text. The defaults are for the pages that list runs.
    """
    css = "".join(map(_static, ("page.css", *styles)))
    css = re.sub(r"\n +|/\*.*?\*/", " ", css)  # Omit indentation and comments.
    if script is None:
        script = _static("lists.js") + (_static("live.js") if served else "")
    # The Content Security Policy. Pages quote the system's output, so only the embedded script may run.
    policy = (
        f"default-src 'none'; img-src data:; style-src {_hash(css)}; style-src-attr 'unsafe-inline'; "
        f"script-src {_hash(script)}" + ("; connect-src 'self'; frame-src 'self'" if served else "")
    )
    page = _environment().get_template(template).render(css=Markup(css), script=Markup(script), policy=policy, **values)
    return masked(page)  # A server or a notebook shows it without a file.


class _CompiledTemplates(FileSystemBytecodeCache):
    """Caches compiled templates in `__pycache__`, because compiling them takes longer than a short run."""

    def get_source_checksum(self, source: str) -> str:
        """The compiled code also depends on the version of Jinja, and on the options in this file."""
        return super().get_source_checksum(f"{jinja2.__version__} {os.path.getmtime(__file__)} {source}")

    def load_bytecode(self, bucket: Bucket) -> None:
        with suppress(OSError):
            super().load_bytecode(bucket)

    def dump_bytecode(self, bucket: Bucket) -> None:
        with suppress(OSError):
            if not sys.dont_write_bytecode:
                super().dump_bytecode(bucket)


@cache
def _environment() -> Environment:
    environment = Environment(
        loader=FileSystemLoader(HERE / "templates"),
        bytecode_cache=_CompiledTemplates(str(HERE / "__pycache__"), f"%s.{sys.implementation.cache_tag}.jinja"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=_printable,
    )
    environment.filters.update(clipped=truncate_text, counted=pluralize, duration=duration, either=either)
    environment.filters.update(tone=lambda grade: TONES.get(grade, "unsure"), number="{:,}".format, sentence=_sentence)
    environment.filters.update(with_code=_with_code, verdict=labels.verdict_name, status=labels.status_name)
    environment.filters.update(failure=labels.group_name, fault=labels.fault_name, facts=labels.display_facts)
    environment.filters.update(short_command_label=short_command_label)
    return environment


def _with_code(text: str) -> Markup:
    """Render the parts between backticks as `<code>`."""
    parts = enumerate(re.split("`([^`]*)`", sanitize_text(text, 2_000)))
    return Markup().join(Markup("<code>{}</code>").format(part) if index % 2 else part for index, part in parts)


def _sentence(text: str) -> str:
    """Capitalize the text if it starts with one of a few common words. Node names must keep their case."""
    first = text.partition(" ")[0]
    words = ("a", "after", "at", "faults", "in", "no", "process", "request", "slots", "the", "transaction", "two")
    return text[0].upper() + text[1:] if first in words else text


def _printable(value: object) -> object:
    """Escape unprintable characters and shorten long text. Jinja applies this to every `{{ … }}` value."""
    return sanitize_text(value, 2_000) if isinstance(value, str) and not isinstance(value, Markup) else value


@cache
def _static(name: str) -> str:
    return (HERE / "static" / name).read_text(encoding="utf-8")


def _hash(source: str) -> str:
    return f"'sha256-{b64encode(hashlib.sha256(source.encode()).digest()).decode()}'"
