"""Chooses the reader for a file of transactions: a quick one if the text is plain, or that of another checker."""

import re
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any

from splitbrain.errors import HistoryError

from .. import general_reader
from ..columns import OUTCOMES, Columns
from ..event import NemesisEvent
from ..field_mapping import FieldMapping, Options
from ..formats.detect import first_object, is_edn
from ..history import History, InColumns
from ..labels import Labels
from ..operation import Operation, Outcome
from ..source import Source
from .columns import Transactions

BEGINNING = 1 << 16
"""How many bytes of a file show whether it may hold transactions."""


def read(name: str, data: bytes, options: Options) -> History | None:
    """The history in the bytes of a file; None if their beginning shows no transactions. Raises HistoryError."""
    begin = data[:BEGINNING]
    if not options and (reader := reader_of_sessions(name, begin)):
        return reader(name, data)
    if _may_have_statements(begin) or ("fields", "txn") in options:
        from .statements.reader import read as read_statements

        if (history := read_statements(name, data, options)) is not None:
            return history
    if b":insert" in begin and re.search(rb":value\s+\[\d+,?\s+\[(?:nil,?\s+\d+|\d+,?\s+nil)]]", begin):
        from .adya_inserts import as_transactions

        return as_transactions(general_reader.read(name, data, None, options))
    return _read(name, data, options) if _may_have_transactions(begin) else None


def refuse_log_without_results(name: str, data: bytes) -> None:
    """Raises HistoryError for the log of PostgreSQL or MariaDB, or SQLAlchemy's `echo`, which no option can mend."""
    of_postgres = rb'(?:LOG:  |,LOG,\d+,"|"message": ?")(?:duration: [\d.]+ ms +)?(?:statement|execute [^:\n]+): '
    if re.search(of_postgres + rb"|sqlalchemy\.engine\.\w|\d Query\t", data[:BEGINNING]):
        advice = "record each statement in the client, with its session, its rows or count, its error and its times"
        raise HistoryError(f"this log has no results: {advice}", name) from None


def reader_of_sessions(name: str, begin: bytes) -> Callable[[str, bytes], History] | None:
    """The function that reads a file which lists transactions by session, if it begins like one."""
    if name.lower().endswith(".bincode"):
        from .dbcop_files import read_binary

        return lambda path, _: read_binary(path)  # the loader has taken the bytes for a text
    if begin.startswith(b"{") and b'"committed"' not in begin:  # the patterns below take a millisecond to compile
        return None
    if re.match(rb"[-=\s]*[rw](\(\d+(, ?-?\d+){3}\)| \d+ \d+)[ \t]*(\r?\n|\Z)", begin):
        from .session_files import read_sessions

        return read_sessions
    is_json = b'"committed"' in begin and re.search(rb'"events"\s*:\s*\[\s*\{\s*"(Read|Write)"', begin)
    if is_json or re.match(rb"(?:[-\s]|//[^\n]*\n)*\[\s*\w+[:=]=[\d?]", begin):
        from .dbcop_files import read_json, read_text

        return read_json if is_json else read_text
    return None


def _may_have_statements(begin: bytes) -> bool:
    """Whether a text has SQL, or a word for the ends of a transaction or for its id, and is not in our own format."""
    text = begin.lower().replace(b":f :txn", b"").replace(b'"f":"txn"', b"").replace(b'"f": "txn"', b"")
    words = (b"begin", b"commit", b"rollback", b"abort", b"tx", b"trx", b"xid", b"xact", b"transaction")
    sql = (b"select ", b"insert into", b"update ", b"delete from")
    return any(map(text.__contains__, words + sql)) and not text.startswith(b'{"format":"splitbrain"')


def _may_have_transactions(begin: bytes) -> bool:
    words = (b"append", b"txn", b'"ops"', b'"writes"', b'"Writes"', b'"write_set"', b'"writeSet"', b'"WriteSet"')
    if not any(map(begin.__contains__, words)) and not _has_steps(begin):
        return False
    first = first_object(begin)
    return first.get("op", first.get("f")) not in ("get", "put", "append") or b"[" in begin  # else appends stand alone


def _read(name: str, data: bytes, options: Options) -> History:
    from . import reader
    from .step_objects import with_steps

    given = None if options else reader.read(data)
    if given is not None:
        return TransactionFile.of(name, data, given)
    try:
        return general_reader.read(name, with_steps(data) or data, None, options)
    except HistoryError:
        from .session_files import read_events

        with suppress(HistoryError):
            if not options and (history := read_events(name, data)):
                return history
        raise


def _has_steps(begin: bytes) -> bool:
    """Whether a text may have steps of transactions in it."""
    if not any(map(begin.__contains__, (b"[[", b"[{", b"[ ", b"[\t", b"[\r", b"[\n"))):  # quicker than to compile
        return False
    return re.search(rb'\[\s*(\[\s*[":]+[rwRW]|\{\s*")', begin) is not None


class TransactionFile(InColumns):
    """A history of transactions, of which operations are made only when they are asked for."""

    path: str
    data: bytes
    transactions: Transactions

    def __new__(cls, *fields: Any, **named: Any) -> Any:
        """`dataclasses.replace` calls the class with other fields, which makes a history like any other."""
        return History(*fields, **named)

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy reads the text again, because the columns refer to it through functions that cannot be pickled."""
        return read, (self.path, self.data, {}), {"warnings": self.warnings, "source": self.source}

    @classmethod
    def of(cls, path: str, data: bytes, given: Transactions) -> "TransactionFile":
        """The history in the text of a file."""
        return cls._unchecked(path=path, data=data, transactions=given)

    @cached_property
    def labels(self) -> Labels:
        found = self.transactions.envelopes
        return Labels("clock" if self.reading is None else "nanoseconds" if found and found.has_times else "positions")

    @cached_property
    def source(self) -> Source[History]:
        return Source(self._reading())

    def _reading(self) -> FieldMapping | None:
        """The constant reading of the file, if it is in a format of Jepsen."""
        in_edn = is_edn(self.data)
        if not in_edn and "process" not in first_object(self.data[:BEGINNING]):
            return None
        records = self.data.count(b":process " if in_edn else b'"process"')
        return FieldMapping("jepsen" if in_edn else "elle", records=records) if records else None

    @cached_property
    def whole(self) -> History:
        """The same history, read as any other."""
        return general_reader.read(self.path, self.data, None, {})

    @cached_property
    def operations(self) -> tuple[Operation, ...]:
        return self.whole.operations

    @cached_property
    def columns(self) -> Columns:
        return self.whole.columns

    @cached_property
    def outline(self) -> Columns:
        given, found = self.transactions, self.transactions.envelopes
        if found is None or not found.has_times:
            return self.columns
        return found.columns(given.process, given.outcome, given.call, given.return_)

    @cached_property
    def nemesis(self) -> tuple[NemesisEvent, ...]:
        found = self.transactions.envelopes
        return found.nemesis if found and found.has_times else self.whole.nemesis

    @cached_property
    def counts(self) -> Mapping[tuple[str, Outcome], int]:
        found = Counter(self.transactions.outcome)
        return {("txn", OUTCOMES[outcome]): number for outcome, number in sorted(found.items())}

    def __len__(self) -> int:
        return len(self.transactions)
