"""The operations that etcd's robustness tests keep: Porcupine's, whose inputs are requests and outputs responses.

    {"ClientId": 3, "Call": 5, "Return": 9,
     "Input": {"Type": "txn", "Txn": {"OperationsOnSuccess": [{"Type": "put-operation", "Put": {"Key": "k", …}}]}},
     "Output": {"Txn": {"Failure": false, "Results": [{}]}, "Revision": 7}}

Each becomes a transaction of the keys that it read and wrote. A key holds its value with the revision that wrote it,
and the store's revision is a register of its own, which each write raises: the first is 2. Nobody knows the revision of
a write without an answer, unless somebody read what it wrote; so of the store's revision the last known one counts.

Keys that a revoked lease may have taken along are left out.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import reduce
from itertools import accumulate, zip_longest
from typing import Any, Final, TypeAlias

from splitbrain.errors import HistoryError

from ..history import History
from .known_formats import history_of
from .parsers.lines import Record
from .parsers.records import Records
from .rows.table import Table

Step: TypeAlias = list[Any]
"""`["r", key, value]` or `["w", key, value]`."""

REVISION: Final = "the revision"
"""The name of the register for the store's revision."""

NOT_JUDGED: Final = "etcd requests: versions, failed conditions and historical reads are not checked"

HASHED: Final = 20
"""From how many bytes on only the hash of a value is kept; of what a transaction writes the value is."""

_PUT, _DELETE = "put-operation", "delete-operation"


def is_request(record: Mapping[str, Any]) -> bool:
    """Whether the record is an operation of these tests."""
    given = record.get("Input")
    return isinstance(given, dict) and {"Type", "Txn", "Range", "LeaseGrant"} <= given.keys()


def read(records: Records) -> History:
    """The history in the records. Raises `HistoryError`."""
    return history_of(Table(records, Transactions(records), "etcd"))


class _Request:
    """A client's request on a line of the file, with its response."""

    def __init__(self, records: Records, record: Record) -> None:
        if not is_request(record):
            raise records.blame("expected an etcd request, like the preceding records")
        self.record, self.line, self.given = record, records.number, record["Input"]
        txn = self.given["Txn"] or {}
        self.conditions = txn.get("Conditions") or []
        self.then, self.otherwise = txn.get("OperationsOnSuccess") or [], txn.get("OperationsOnFailure") or []
        self.puts = [each["Put"] for each in self.then + self.otherwise if each["Type"] == _PUT]
        self.learn(record.get("Output") or {}, record["Return"])

    def learn(self, output: Record, returned: int) -> None:
        """Take this for the answer, which came at this time."""
        self.returned, self.found = returned, output.get("Range")
        self.revision: int = max(0, output.get("Revision") or output.get("PersistedRevision") or 0)
        """The store's revision after the request; 0 where it says none, as of a compaction."""
        is_lost = output.get("Error") not in (None, "")  # an error that Go could not print is an empty object
        if output.get("Persisted") or output.get("PartialResponse"):  # it was done, but which branch?
            is_lost |= bool(self.conditions) and not output.get("PersistedRevision")
        self.fate = "fail" if output.get("ClientError") else "info" if is_lost else "ok"
        txn = output.get("Txn") or {}
        self.held = self.conditions if txn and not txn.get("Failure") else []
        chosen, results = self.otherwise if txn.get("Failure") else self.then, txn.get("Results") or []
        self.done = [*zip_longest(chosen, results[: len(chosen)])]
        """The operations of the transaction that were done, each with its result if somebody was told."""
        self.seen = [each for found in (self.found, *results) for each in (found or {}).get("KVs") or ()]
        """The keys that the request read, with their values and the revisions that wrote them."""
        self.changed = [
            (each["Put"]["Key"], _value(each["Put"])) if each["Type"] == _PUT else (each["Delete"]["Key"], None)
            for each, result in (self.done if self.fate == "ok" else ())
            if each["Type"] == _PUT or (each["Type"] == _DELETE and (result is None or result.get("Deleted")))
        ]
        """The keys that it certainly wrote, with their values. Who deletes nothing makes no revision."""


class Transactions:
    """The records of a file as transactions, in the words of the format `paired`."""

    def __init__(self, records: Records) -> None:
        """Raises `HistoryError` if others wrote than those whose requests these are."""
        self.records = records
        self.requests = requests = [_Request(records, record) for record in records]
        _ask_witnesses(requests)
        is_revoked = any(each.given["LeaseRevoke"] for each in requests)
        self.keys = {put["Key"] for each in requests for put in each.puts}
        self.leased = {put["Key"] for each in requests for put in each.puts if is_revoked and put.get("LeaseID")}
        known = [each for each in requests if each.changed and each.revision]
        self.revisions = sorted({each.revision for each in known})
        self.written = {(key, each.revision): value for each in known for key, value in each.changed}
        """What was written under a key, by its revision."""
        latest = max([1, *(revision for each in requests for revision in (each.revision, *map(_modified, each.seen)))])
        unknown = sum(
            bool(each.given["LeaseRevoke"]) or (each.fate != "ok" and _writes(each.then + each.otherwise))
            for each in {*requests} - {*known}
        )
        if (missing := latest - 1 - len(self.revisions) - unknown) > 0:
            advice = "check the directory that contains all clients (client-0, client-1, …)"
            why = f"{missing} of the revisions 2 to {latest} were made by other clients: {advice}"
            raise HistoryError(why, records.path)

    def __iter__(self) -> Iterator[Record]:
        self.records.warnings.append(NOT_JUDGED)
        for each in self.requests:
            self.records.number = each.line
            if each.fate == "info" and _writes(each.otherwise):
                raise self.records.blame("cannot determine which writes of this transaction were applied: remove it")
            if each.fate != "fail" and (steps := [step for step in self._steps(each) if step[1] not in self.leased]):
                yield {
                    "client": each.record["ClientId"],
                    "op": "txn",
                    "in": [[name, key, None if name == "r" else value] for name, key, value in steps],
                    "out": steps if each.fate == "ok" else None,
                    "unknown": each.fate == "info",
                    "call": each.record["Call"],
                    "return": each.returned,
                }

    def _steps(self, request: _Request) -> Iterator[Step]:
        """What the request did, or may have done if nobody knows."""
        if revision := request.revision:
            yield ["r", REVISION, self._last(revision - bool(request.changed))]
        if (asked := request.given["Range"]) and not asked.get("Revision") and request.found:
            yield from self._read(asked, request.found)
        for each in request.held:
            if not each.get("ExpectedVersion"):
                expected = each.get("ExpectedRevision")
                yield from self._written_by(each["Key"], expected) if expected else [["r", each["Key"], None]]
        for each, result in request.done:
            if each["Type"] == _PUT:
                yield ["w", each["Put"]["Key"], self._held(each["Put"], revision)]
            elif each["Type"] == _DELETE:
                if result is not None and not result.get("Deleted"):
                    yield ["r", each["Delete"]["Key"], None]
                yield ["w", each["Delete"]["Key"], None]
            elif result is not None:
                yield from self._read(each["Range"], result)
        if request.changed and revision:
            yield ["w", REVISION, revision]

    def _read(self, asked: Record, found: Record) -> Iterator[Step]:
        """The keys that were found, and those that were not although they would have been."""
        there = found.get("KVs") or []
        for each in there:
            if asked.get("KeysOnly"):
                yield from self._written_by(each["Key"], _modified(each))
            else:
                yield ["r", each["Key"], self._held(each, _modified(each))]
        names, begin, end = {each["Key"] for each in there}, asked["Start"], asked.get("End")
        last = max(names) if asked.get("Limit") and len(there) >= asked["Limit"] else end
        covered = {key for key in self.keys if begin <= key < last} if end else {begin}
        yield from (["r", key, None] for key in sorted(covered - names))

    def _last(self, revision: int) -> int | None:
        """The last revision up to this one that somebody was told to have made."""
        place = bisect_right(self.revisions, revision)
        return self.revisions[place - 1] if place else None

    def _held(self, holder: Record, revision: int) -> list[Any]:
        """The key's value, with its revision if a response says that a request made this revision."""
        return [_value(holder), revision if self._last(revision) == revision else None]

    def _written_by(self, key: str, revision: int) -> list[Step]:
        """A read of what this revision wrote, if that is known."""
        return [["r", key, [self.written[key, revision], revision]]] if (key, revision) in self.written else []


def _ask_witnesses(requests: list[_Request]) -> None:
    """Complete the puts without an answer of which somebody read a value that no other put has.

    They were done, at the latest when somebody was first told of that revision or a later one.
    """
    puts = Counter(_name(put) for each in requests for put in each.puts)
    read = {_name(found): _modified(found) for each in requests for found in each.seen if found.get("Value")}
    reached = sorted((each.revision, each.returned) for each in requests if each.revision)
    times = [*accumulate((time for _, time in reversed(reached)), min)][::-1]
    for each in requests:
        made = [read[name] for name in map(_name, each.puts) if read.get(name) and puts[name] == 1]
        if each.fate == "info" and made:
            each.learn({"Persisted": True, "PersistedRevision": made[0]}, times[bisect_left(reached, (made[0],))])


def _name(holder: Record) -> tuple[str, str]:
    return holder["Key"], repr(_value(holder))


def _modified(found: Record) -> int:
    return found.get("ModRevision") or 0


def _writes(operations: list[Record]) -> bool:
    return any(each["Type"] != "range-operation" for each in operations)


def _value(holder: Record) -> Any:
    """The value under a key; of long ones only the hash was kept, which is FNV-1a of 32 bits."""
    value = holder.get("Value") or {}
    text = value.get("Value", "")
    if not value.get("Hash") and len(text.encode()) < HASHED:
        return text
    hashed = reduce(lambda found, byte: (found ^ byte) * 0x01000193 % 2**32, text.encode(), 0x811C9DC5)
    return ["hash", value.get("Hash") or hashed]
