"""Format fields such as `{address}` and `{peers}` in commands, files and requests.

For n2 of three servers with `peer="{name}"`, `{peers}` is `n1,n3`, `{cluster}` is `n1,n2,n3`, and `{first}` is `n1`.
`{number}` counts all servers from 1, and `{index}` from 0. `{member}` counts from 1 within the server's group.
"""

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from string import Formatter
from typing import Final

from splitbrain.errors import UsageError

from ..database import Site
from .escaping import Escape, in_words, placeholder, replaced
from .quoting import masked

SITE_FIELDS: Final = ("name", "number", "address", "port", "endpoint", "directory", "group")
SERVER_FIELDS: Final = (*SITE_FIELDS, "index", "member", "count", "here")
CLUSTER_FIELDS: Final = ("peers", "cluster", "first")
SECRET_FIELDS: Final = "secrets.NAME"
"""Stands for all fields such as `{secrets.token}`, whose names are known only after `set_up`."""
_FIELD_OR_BRACE: Final = re.compile(r"(\{[A-Za-z_][\w.-]*(?::\d+d?)?\})|[{}]")


@dataclass(frozen=True)
class FieldSettings:
    """The arguments of `store` that define fields. `here` is the folder of the declaration."""

    here: Path
    peer: str
    separator: str
    custom: Mapping[str, Callable[[Site], object]]


class Fields:
    """The fields of one server, and `extra` ones. With `quotes_paths`, a path remains one word of a command."""

    def __init__(self, settings: FieldSettings, site: Site, *, quotes_paths: bool = False, **extra: object) -> None:
        self._settings = settings
        self._site = site
        self._quotes_paths = quotes_paths
        self._extra = extra

    def fill(self, template: str, escape: Escape = replaced) -> str:
        """Return the finished text. `escape` replaces the placeholders of keys and secrets (escaping.py)."""
        text = _format_string(template).format_map(self)
        return in_words(text) if self._quotes_paths else escape(text)

    def __getitem__(self, name: str) -> object:
        value = self._extra[name] if name in self._extra else self._value(name)
        # The right quotes depend on the surrounding text, so a token stands in for the path until `fill` restores it.
        return masked(value) if self._quotes_paths and isinstance(value, Path) else value

    def __getattr__(self, name: str) -> object:
        """For `{first.address}`."""
        return self[name]

    def __str__(self) -> str:
        """For `{first}`, and for the entries of `{peers}`."""
        return self.fill(self._settings.peer)

    def _value(self, name: str) -> object:
        site, settings = self._site, self._settings
        if name in settings.custom:
            return settings.custom[name](site)
        if name in SITE_FIELDS:
            return getattr(site, name)
        group = {each.name: Fields(settings, each) for each in site.servers(site.group)}
        match name:
            case "here":
                return settings.here
            case "index":
                return site.number - 1
            case "member":
                return [*group].index(site.name) + 1
            case "count":
                return len(group)
            case "first":  # A server that joins again cannot join itself.
                return next(fields for server, fields in group.items() if not (site.joins and server == site.name))
            case "cluster":
                listed = [*group.values()]
            case "peers":
                listed = [fields for server, fields in group.items() if server != site.name]
            case _ if name in site.options:
                return site.options[name]
            case "secrets" if name not in site.groups.values():
                return _SecretFields(site)
            case _:  # The name of a group, which lists its servers.
                listed = [Fields(settings, each) for each in site.servers(name)]
        return settings.separator.join(map(str, listed))


@dataclass(frozen=True)
class _SecretFields:
    """For `{secrets.token}`. A secret is escaped like a key, except for its slashes: it may be part of a path."""

    _site: Site

    def __getattr__(self, name: str) -> str:
        secret = self._site.secrets[name]
        text = secret.decode(errors="replace") if isinstance(secret, bytes) else str(secret)
        return "/".join(map(placeholder, text.split("/")))


def uses_secrets(template: str) -> bool:
    return any(map(_is_secret_field, fields_in(template)))


def require_known_fields(argument: str, template: object, known: Collection[str]) -> None:
    """Raise UsageError unless the template is a function, or a string with only the `known` fields."""
    if callable(template):
        return
    if not isinstance(template, str):
        raise UsageError(f"store(): {argument} is {template!r:.80}: pass a string or a function")
    try:
        used = fields_in(template)
    except ValueError as error:
        raise UsageError(f"store(): {argument}: {error}: double all literal braces, or none") from None
    for name in used:
        server, _, part = name.partition(".")
        field = part if part and server in ("first", "other") and server in known else name
        if _is_secret_field(field) and "secrets" not in known:
            if SECRET_FIELDS not in known:
                raise UsageError(f"store(): {argument} cannot use {{{name}}}: only requests after a `set_up` have it")
        elif field not in known:
            raise UsageError(f"store(): {argument} has the unknown field {{{name}}}: choose from {', '.join(known)}")


def fields_in(template: str) -> list[str]:
    """Return the names of a template's fields. Raises ValueError for unbalanced braces."""
    return [name for _, name, _, _ in Formatter().parse(_format_string(template)) if name is not None]


def _is_secret_field(name: str) -> bool:
    return bool(re.fullmatch(r"secrets\.[\w-]+", name))


@lru_cache(256)
def _format_string(template: str) -> str:
    """Double the braces that belong to no field, as in `{"key": "{key}"}`, unless the author has done so.

    JSON never contains `{{`, so that tells the two styles apart.
    """
    if "{{" in template:
        return template
    return _FIELD_OR_BRACE.sub(lambda match: match[1] or match[0] * 2, template)
