"""Identifies the object that a URL refers to, from its path and parameters such as `?key=a`."""

import re
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ..field_names import MAYBE_KEYS, NAMESPACES, candidate_meanings, stem
from ..vocabulary import OPERATIONS, operation


class Url(NamedTuple):
    """A URL without its server, which may differ between the requests for one object."""

    path: str
    naming: tuple[str, ...]
    """The parameters that name the object, as in `key=a`."""
    others: tuple[str, ...]
    """The names of the other parameters."""

    @property
    def ends_with_operation(self) -> bool:
        """Whether the path ends like `/kv/a/get`."""
        return operation(self.path.rpartition("/")[2]) in OPERATIONS


def holds_urls(field: str, cells: Iterable[Any]) -> bool:
    """Whether the field is named like a URL, or is a path that has parameters."""
    if stem(field).endswith(("url", "uri")):
        return True
    is_path = stem(field).endswith(("path", "resource"))
    return is_path and any(type(cell) is str and re.match(r"(?:/|\w+://).*\?\w", cell) for cell in cells)


def parse(text: str) -> Url:
    """`http://n1/kv/?key=a&wait=1` becomes `Url("/kv", ("key=a",), ("wait",))`."""
    path, _, query = re.sub(r"^\w+://[^/?]*", "", text).partition("?")
    parameters = [(parameter.partition("=")[0], parameter) for parameter in query.split("&") if parameter]
    naming = sorted(whole for name, whole in parameters if _names_object(name))
    others = [name for name, _ in parameters if not _names_object(name)]
    return Url(path.removesuffix("/"), tuple(naming), tuple(others))


def _names_object(parameter: str) -> bool:
    return "key" in candidate_meanings(parameter) or stem(parameter) in MAYBE_KEYS | NAMESPACES


def objects_in(cells: Sequence[Any], functions: Sequence[str]) -> list[Any]:
    """Return each request's object. A suffix as in `/kv/a/get` is dropped if each operation always has the same one."""
    urls = {text: parse(text) for text in {*cells} if type(text) is str}
    if all(url.ends_with_operation for url in urls.values()):
        requests = {*zip(functions, cells, strict=True)}
        endings = {(f, urls[text].path.rpartition("/")[2]) for f, text in requests if text in urls}
        if len(endings) == len(dict(endings)):  # one ending per operation name
            urls = {text: url._replace(path=url.path.rpartition("/")[0]) for text, url in urls.items()}
    names = {text: f"{url.path}?{'&'.join(url.naming)}" if url.naming else url.path for text, url in urls.items()}
    return [names.get(cell, cell) for cell in cells]
