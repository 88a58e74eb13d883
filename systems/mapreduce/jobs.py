"""The map and reduce functions of each job kind, and a sequential reference implementation.

Dean & Ghemawat, "MapReduce: simplified data processing on large clusters" (OSDI 2004), sections 2.1 and 2.3.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final
from zlib import crc32

from .messages import Document, Pairs


@dataclass(frozen=True)
class Kind:
    """`map` emits key-value pairs for a document, and `reduce` combines all values of a key.

    `reduce` receives sorted values, so that its result does not depend on their arrival order.
    """

    map: Callable[[Document], Iterable[tuple[str, str]]]
    reduce: Callable[[str, Sequence[str]], str]


def words(text: str) -> list[str]:
    """The words of a text, in lower case."""
    return re.findall(r"[a-z']+", text.lower())


KINDS: Final[Mapping[str, Kind]] = {
    "count": Kind(
        map=lambda document: [(word, "1") for word in words(document[1])],
        reduce=lambda _, ones: str(len(ones)),
    ),
    "index": Kind(
        map=lambda document: [(word, document[0]) for word in sorted(set(words(document[1])))],
        reduce=lambda _, names: " ".join(names),
    ),
}
"""Word count and inverted index."""


def bucket(key: str, buckets: int) -> int:
    """Return the number of the reduce task that handles the key."""
    return crc32(key.encode()) % buckets


def reduced(kind: str, pairs: Iterable[tuple[str, str]]) -> Pairs:
    """Group the pairs by key and reduce each group. The result is sorted by key."""
    values: dict[str, list[str]] = {}
    for key, value in pairs:
        values.setdefault(key, []).append(value)
    return tuple((key, KINDS[kind].reduce(key, sorted(values[key]))) for key in sorted(values))


def sequential(kind: str, documents: Iterable[Document]) -> Pairs:
    """Compute a job's result sequentially. This is an oracle, so it does not use the workers' `reduced`."""
    pairs = sorted(pair for document in documents for pair in KINDS[kind].map(document))
    groups = groupby(pairs, key=lambda pair: pair[0])
    return tuple((key, KINDS[kind].reduce(key, [value for _, value in group])) for key, group in groups)
