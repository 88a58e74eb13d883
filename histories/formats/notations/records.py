"""Records of a file, whatever holds them: JSON Lines, an array, an object around it, printed JSON, a table."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count, islice
from typing import Any, Final, TypeAlias

import msgspec

from ....errors import HistoryError
from ..inference.field_names import RANKS, suggested
from ..vocabulary import INVOKE, OPERATIONS, normal, operation
from . import logs, printed
from .lines import Lines, Source, describe, is_cut_off, left_out, shorten
from .tables import rows, value_of
from .times import is_time
from .variants import without_variants

Record: TypeAlias = dict[str, Any]

_decode = msgspec.json.Decoder(dict[str, Any]).decode
_document = json.JSONDecoder().raw_decode
_JSON: Final = re.compile(rb"(?:\[\s*)?\{(?!\s*(?:['\w]|:\w+\s*=>|\"\w+\"\s*=>))|\[\s*(?:[\[\]\"]|$)")
"""How a file of JSON begins, and neither a log nor what programs print."""

_BLANK: Final = re.compile(r"[\s,]*")

BEGINNING: Final = 50
SIZE: Final = 1 << 18
"""How many records, in how many bytes, show what there is in a file."""

_INSIDE: Final = re.compile(rb'"[^"]*"\s*:\s*(?=\[\s*\{)')
"""What comes before a list of objects in an object."""


def _decode_line(line: bytes) -> Record:
    """The record in the line. Python writes numbers that JSON does not have: NaN, and Infinity."""
    try:
        return _decode(line)
    except (msgspec.DecodeError, UnicodeDecodeError):
        if line.startswith(b"{") and (b"NaN" in line or b"Infinity" in line):
            with suppress(ValueError, RecursionError):
                found: Record = json.loads(line)
                return found
        raise


class Records(Source):
    """The records in a file, in its order. While one is looked at, `number` is the line on which it begins.

    A last record without its end is left out with a warning; that of an array never is.
    Iterating raises `HistoryError` with path, line and reason.
    """

    def __init__(self, path: str, data: bytes) -> None:
        super().__init__(path)
        self._data = _without_prose(self, data)

    def __iter__(self) -> Iterator[Record]:
        return map(without_variants, _unfolded(self._records()))

    def _records(self) -> Iterator[Record]:
        data = self._data.lstrip()
        if not _JSON.match(data):
            text = self._text()
            joined = printed.are_joined(text)
            if is_yaml(text):
                yield from _of_yaml(self, text)
            elif not joined and logs.has_records(text):
                yield from logs.records(self, text)
            elif joined or printed.has_records(text):
                yield from printed.records(self, text)
            else:
                yield from rows(self, text)
        elif are_lines(data):
            lines = Lines(self.path, self._data, _decode_line)
            for record in lines:
                self.number = lines.number
                yield record
            self.warnings += lines.warnings
            self.torn = lines.torn
        else:
            yield from _Documents(self, self._text())

    def _text(self) -> str:
        try:
            return self._data.decode()
        except UnicodeDecodeError as error:
            self.number = self._data.count(b"\n", 0, error.start) + 1
            raise self.blame("not UTF-8 text: save it as UTF-8") from None


def _of_yaml(source: Source, text: str) -> Iterator[Record]:
    """The maps of a list in YAML, which may stand in a map. Plain scalars are typed as the cells of a table are."""
    import yaml  # slow to load

    def value(node: yaml.Node) -> Any:
        if isinstance(node, yaml.MappingNode):
            return {str(name.value): value(held) for name, held in node.value}
        if isinstance(node, yaml.ScalarNode):
            return node.value if node.style else None if node.value == "~" else value_of(node.value)
        return [*map(value, node.value)]

    try:
        if re.search(r"(?m)(?:: |- )\*\w+$", text):
            raise source.blame("YAML with aliases is not read: write each value out, or save the history as JSON")
        document: Any = yaml.compose(text, yaml.SafeLoader)
    except yaml.YAMLError as error:
        raise source.blame(f"not YAML: {' '.join(str(error).split())}") from None
    whole = value(document)
    yield from _beside(whole)
    for node in [held for _, held in document.value] if isinstance(whole, dict) else [document]:
        for each in node.value if _are_objects(value(node)) else ():
            source.number = each.start_mark.line + 1
            yield value(each)


def _without_prose(source: Source, data: bytes) -> bytes:
    """Of a text around printed JSON, such as an issue in Markdown, the JSON alone; other lines become empty."""
    begins = rb"(?m)^(?:```\w*\s*\n\s*[\[{]|[^\n\[{]*\[\s*\n\s*\{\s*\n\s*\")"
    if _JSON.match(data[:SIZE].lstrip()) or not re.search(begins, data[:SIZE]):
        return data
    lines, is_inside, is_fenced, others = data.split(b"\n"), False, b"```" in data, []
    for number, line in enumerate(lines):
        if is_fenced and line.startswith(b"```"):
            is_inside, lines[number] = not is_inside, b""
        elif not is_fenced and (line.startswith(b"]") if is_inside else line.rstrip().endswith(b"[")):
            is_inside, lines[number] = not is_inside, b"]" if is_inside else b"["
        elif not is_inside and line.strip():
            lines[number] = b""
            others.append(number + 1)
    source.warnings += left_out(others)
    return b"\n".join(lines)


def _unfolded(records: Iterable[Record]) -> Iterator[Record]:
    """The records. One that holds others, in a list or in a text such as a line of a log, gives these instead."""
    plain: set[tuple[str, ...]] = set()
    for record in records:
        if (names := tuple(record)) in plain:
            yield record
            continue
        lists = [name for name, value in record.items() if _are_objects(value) and are_operations(value)]
        around = {("client" if name == "id" else name): value for name, value in record.items() if name not in lists}
        inner = [around | each for name in lists for each in record[name]]
        for name, value in record.items():  # a record like the others, inside a message
            if isinstance(value, dict) and not plain.isdisjoint((tuple(value), ("logged", *value))):
                inner = [{other: held for other, held in record.items() if other != name} | value]
        if not inner and are_operations([record]):
            plain.add(names)
        elif not inner:
            texts = [each for each in record.values() if isinstance(each, str) and ("{" in each or "=" in each)]
            lines = (line for text in texts for line in text.splitlines())
            kept = {
                name: value
                for name, value in record.items()
                if not suggested(str(name)).keys() & {"f", "output"} and value not in texts
            }
            with suppress(*logs.UNREADABLE):
                inner = [kept | each for line in lines for each in logs.records_in(line)]
        yield from inner or [record]


def are_operations(records: Sequence[Record]) -> bool:
    """Whether some of the first records name an operation, and a time or an invocation."""
    for record in records[:BEGINNING]:
        fields = [*_fields(without_variants(record))]
        texts = [value for _, value in fields if isinstance(value, str)]
        is_named = any("f" in suggested(name) and isinstance(value, str | int) for name, value in fields)
        is_known = any(operation(each) in OPERATIONS for each in texts if len(each) < 30)
        times = {each for name, value in fields if is_time(value) for each in suggested(name)}
        begins = "call" in times or any(normal(each)[0] in INVOKE for each in texts if len(each) < 30)
        if (begins and is_named) or (
            is_known and (begins or "time" in times or sum(is_time(v) for _, v in fields) > 2)
        ):
            return True
    return False


def _fields(record: Record, outer: str = "") -> Iterator[tuple[str, Any]]:
    for name, value in record.items():
        is_inner = isinstance(value, dict) and outer.count(".") < 2
        yield from _fields(value, f"{outer}{name}.") if is_inner else [(f"{outer}{name}", value)]


def _are_objects(value: Any) -> bool:
    return isinstance(value, list) and bool(value) and all(isinstance(each, dict) for each in value)


def _are_names(value: Any) -> bool:
    return isinstance(value, list) and len(value) > _FEWEST and all(isinstance(each, str) for each in value)


def are_lines(data: bytes) -> bool:
    """Whether each line is an object. One alone may also be around a list of others."""
    line, _, rest = data.lstrip().partition(b"\n")
    if not line.startswith(b"{"):
        return not line
    try:
        record = _decode_line(line)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return bool(rest.strip()) and rest.lstrip()[:1] == b"{" and line.rstrip()[-1:] == b"}"
    return bool(rest.strip()) or not _is_around(record)


def is_yaml(text: str) -> bool:
    """Whether the text begins like a list of maps in YAML."""
    begins = r"(?:(?:#.*+|---|[\w-]++:.*+|)\r?\n)*+ *- [\w-]+:(?: .*+)?\r?\n +[\w-]+:\s"
    return re.match(begins, text) is not None


def beginning(data: bytes) -> list[Record]:
    """The first records of a file that begins like this; none if it is no file of records."""
    found: list[Record] = []
    text = data[:SIZE].decode(errors="ignore").encode()
    with suppress(HistoryError):
        found.extend(islice(Records("", text), BEGINNING))
    if not found and len(data) > SIZE and (inside := _INSIDE.search(text)):
        return beginning(text[inside.end() :])
    return found


def _lists(document: Any, name: str = "", depth: int = 4) -> Iterator[tuple[str, Sequence[Record]]]:
    """The lists of objects in the document, each with the name of the field that it is in."""
    if isinstance(document, Mapping) and depth:
        records = [*document.values()]
        if (
            len(records) > 1 and _are_objects(records) and all(are_operations([each]) for each in records[:2])
        ):  # by the ids of operations
            yield name, records
            return
        for inner, value in document.items():
            yield from _lists(value, inner, depth - 1)
    elif _are_objects(document):
        yield name, document


def _is_around(document: Any) -> bool:
    """Whether the only document of a file holds records, and is none itself."""
    return (next(_lists(document), None) or _turned(document)) is not None and not are_operations(
        [{name: value for name, value in document.items() if not isinstance(value, dict)}]
    )


def _turned(document: Any) -> list[Record] | None:
    """The rows of a table that was written by columns, as pandas does; None if it is none."""
    if not isinstance(document, dict) or not document:
        return None
    columns = [*document.values()]
    names = [
        each for each in columns if isinstance(each, list) and each and all(isinstance(name, str) for name in each)
    ]
    rows = [each for each in columns if isinstance(each, list) and each and all(isinstance(row, list) for row in each)]
    if len(names) == len(rows) == 1 and all(len(row) == len(names[0]) for row in rows[0]):
        return [dict(zip(names[0], row, strict=True)) for row in rows[0]]
    first, *others = columns
    if len(others) < _FEWEST or not all(type(each) is type(first) for each in others):
        return None
    if isinstance(first, dict) and all(each.keys() == first.keys() for each in others):
        columns = [[*each.values()] for each in columns]
    elif not isinstance(first, list) or any(len(each) != len(first) for each in others):
        return None
    return [dict(zip(document, row, strict=True)) for row in zip(*columns, strict=True)]


_FEWEST: Final = 2
"""How many columns a table has at least, beside the first."""


def _beside(document: Any) -> Iterator[Record]:
    """What is said beside the records of a document of what objects held at first."""
    if isinstance(document, dict):
        said = {name: value for name, value in document.items() if normal(name)[0] in RANKS["initial"]}
        yield from [said] if said else []


class _Documents:
    """Documents of JSON, one after the other, or in one array."""

    def __init__(self, source: Source, text: str) -> None:
        self.source = source
        self.text = text
        self.may_be_torn = True
        self.at = self.counted = 0
        source.number = 1

    def __iter__(self) -> Iterator[Record]:
        self._skip()
        if self.text.startswith("[", self.at):
            while self.text.startswith("[", self.at):  # several, where files were put together
                yield from self._elements()
                self._skip()
            if self.at < len(self.text):
                raise self._blame("something follows the array", self.at)
            return
        document = self._next()
        if document is not None and self.at == len(self.text) and _is_around(document):
            yield from _beside(document)
            turned = _turned(document)
            yield from self._inside(list(_lists(document))) if turned is None else turned
            return
        while document is not None:
            yield self._object(document)
            document = self._next() if self.at < len(self.text) else None

    def _elements(self) -> Iterator[Record]:
        """The objects of the array that begins here."""
        self.at += 1
        self.may_be_torn = False
        self._skip()
        header: Sequence[str] = ()
        for number in count():
            if self.text.startswith("]", self.at):
                break
            document = self._next()
            if not number and _are_names(document):
                header = document
            elif header and isinstance(document, list):
                yield dict(zip(header, document, strict=False))
            elif _are_objects(document):  # of one client
                yield from ({"client": number, **each} for each in document)
            else:
                yield self._object(document)
        self.at += 1

    def _inside(self, lists: list[tuple[str, Sequence[Record]]]) -> Iterator[Record]:
        """The objects of the one list in the document that looks like a history."""
        if len(lists) > 1:
            lists = [each for each in lists if are_operations(each[1])] or lists
        if len(lists) > 1 and all(_CLIENT.fullmatch(name) for name, _ in lists) and _have_no_clients(lists):
            for name, records in lists:
                yield from ({"client": name, **record} for record in records)
            return
        if len(lists) > 1:
            names = ", ".join(name for name, _ in lists)
            raise self.source.blame(
                f"records are in several lists ({names}): write them into one, and what tells them apart into each"
            )
        [(name, records)] = lists
        begin = re.search(re.escape(json.dumps(name, ensure_ascii=False)) + r"\s*:\s*(?=\[\s*\{)", self.text)
        if begin is None:
            yield from records
            return
        self.at, self.counted, self.source.number = begin.end(), 0, 1
        yield from self._elements()

    def _next(self) -> Any:
        """The document that begins here, and go on to the next; None if it is torn, and may be."""
        begin = self.at
        self._stand(begin)
        try:
            document, self.at = _document(self.text, begin)
        except (ValueError, RecursionError) as error:
            return self._torn(begin, error)
        self._skip()
        return document

    def _torn(self, begin: int, error: Exception) -> None:
        """Leave out what is cut off. Raises `HistoryError` if it may not be, or is wrong in another way."""
        rest = self.text[begin:]
        try:
            msgspec.json.decode(rest.encode())
            why = describe(error, rest.encode())
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as found:
            why = describe(found, rest.encode())
        if not is_cut_off(rest):
            raise self._blame(why, getattr(error, "pos", begin))
        if not self.may_be_torn:
            raise self._blame(why, len(self.text.rstrip()))
        self.source.leave_torn(why)

    def _object(self, document: Any) -> Record:
        if isinstance(document, dict):
            return document
        raise self.source.blame(f"{shorten(json.dumps(document))} is no object with fields")

    def _skip(self) -> None:
        """Go on to what follows blanks and commas."""
        self.at = _BLANK.match(self.text, self.at).end()  # type: ignore[union-attr]  # it matches nothing, too

    def _stand(self, place: int) -> None:
        self.source.number += self.text.count("\n", self.counted, place)
        self.counted = place

    def _blame(self, reason: str, place: int) -> HistoryError:
        self._stand(place)
        return self.source.blame(reason)


_CLIENT: Final = re.compile(r"(?:[cgpt]|client|process|proc|thread|worker|session|actor)?[ _-]?\d+", re.IGNORECASE)
"""What lists are called that hold the operations of one client each."""


def _have_no_clients(lists: Sequence[tuple[str, Sequence[Record]]]) -> bool:
    """Whether all of them leave out who did what."""
    return not any("client" in suggested(name) for _, records in lists for name in records[0])
