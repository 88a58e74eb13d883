"""Reads the Porcupine operations that etcd's robustness tests record, with requests as inputs and responses as outputs.

    {"ClientId": 3, "Call": 5, "Return": 9,
     "Input": {"Type": "txn", "Txn": {"OperationsOnSuccess": [{"Type": "put-operation", "Put": {"Key": "k", …}}]}},
     "Output": {"Txn": {"Failure": false, "Results": [{}]}, "Revision": 7}}

Each request becomes a transaction over the keys that it read and wrote. A key holds its value and the revision that
wrote it. The store's revision is a separate register, which each write increments; the first write creates revision 2.
A write without a response has an unknown revision unless its value was read, so that register tracks only known
revisions. Keys that a lease revocation may have deleted are omitted.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import reduce
from itertools import accumulate, zip_longest
from typing import Any, Final

from splitbrain.errors import HistoryError

from ..history import History
from .known_formats import history_of
from .parsers.lines import Record
from .parsers.records import Records
from .rows.table import Table

type Step = list[Any]
"""`["r", key, value]` or `["w", key, value]`."""

REVISION: Final = "the revision"
"""The name of the register for the store's revision."""

UNCHECKED_WARNING: Final = "etcd requests: versions, failed conditions and historical reads are not checked"

MIN_HASHED_BYTES: Final = 20
"""Values of at least this many bytes are recorded only as a hash, except in the writes of a transaction."""

_UNBOUNDED: Final = "\0"
"""The `End` of a range that covers all keys from its `Start`. An empty `End` selects only the key `Start`."""

_PUT, _DELETE = "put-operation", "delete-operation"


def is_request(record: Mapping[str, Any]) -> bool:
    """Whether the record is an operation of these tests."""
    request = record.get("Input")
    return isinstance(request, dict) and {"Type", "Txn", "Range", "LeaseGrant"} <= request.keys()


def read(records: Records) -> History:
    """The history in the records. Raises `HistoryError`."""
    return history_of(Table(records, Transactions(records), "etcd"))


class _Request:
    """A client's request on a line of the file, with its response."""

    def __init__(self, records: Records, record: Record) -> None:
        if not is_request(record):
            raise records.error_here("expected an etcd request, like the preceding records")
        self.record = record
        self.line = records.number
        self.input = record["Input"]
        txn = self.input["Txn"] or {}
        self.conditions = txn.get("Conditions") or []
        self.on_success = txn.get("OperationsOnSuccess") or []
        self.on_failure = txn.get("OperationsOnFailure") or []
        self.puts = [op["Put"] for op in self.on_success + self.on_failure if op["Type"] == _PUT]
        self.set_response(record.get("Output") or {}, record["Return"])

    def set_response(self, output: Record, returned: int) -> None:
        """Record the response, and the time at which it arrived."""
        self.returned = returned
        self.range_response = output.get("Range")
        self.revision: int = max(0, output.get("Revision") or output.get("PersistedRevision") or 0)
        """The store's revision after the request, or 0 if it is not reported, as for a compaction."""

        is_lost = output.get("Error") not in (None, "")  # Go serializes some errors as an empty object.
        if output.get("Persisted") or output.get("PartialResponse"):  # It was applied, but the branch may be unknown.
            is_lost |= bool(self.conditions) and not output.get("PersistedRevision")
        if output.get("ClientError"):  # a definite rejection, unlike `Error`
            self.outcome = "fail"
        else:
            self.outcome = "info" if is_lost else "ok"

        txn = output.get("Txn") or {}
        self.met_conditions = self.conditions if txn and not txn.get("Failure") else []
        chosen = self.on_failure if txn.get("Failure") else self.on_success
        results = txn.get("Results") or []
        self.executed = [*zip_longest(chosen, results[: len(chosen)])]
        """The operations of the executed branch, each with its result, or None if that was not reported."""
        self.entries_read = [
            entry for found in (self.range_response, *results) for entry in (found or {}).get("KVs") or ()
        ]
        """The keys that the request read, with their values and the revisions that wrote them."""
        self.newest_revision = max([self.revision, *map(_mod_revision, self.entries_read)])
        """The highest revision anywhere in the response. A faulty store may return an entry newer than `revision`."""
        self.definite_writes = [
            (op["Put"]["Key"], _value(op["Put"])) if op["Type"] == _PUT else (op["Delete"]["Key"], None)
            for op, result in (self.executed if self.outcome == "ok" else ())
            if op["Type"] == _PUT or (op["Type"] == _DELETE and (result is None or result.get("Deleted")))
        ]
        """The keys and values that it definitely wrote. Deleting a missing key creates no revision."""


class Transactions:
    """Converts etcd requests to transaction records in the `paired` format."""

    def __init__(self, records: Records) -> None:
        """Raise `HistoryError` if some revisions were created by clients that are not in the records."""
        self.records = records
        self.requests = requests = [_Request(records, record) for record in records]
        _confirm_observed_puts(requests)
        is_revoked = any(request.input["LeaseRevoke"] for request in requests)
        self.keys = {put["Key"] for request in requests for put in request.puts}
        # The keys to omit. Any revocation is assumed to affect every leased key.
        self.leased = {put["Key"] for request in requests for put in request.puts if is_revoked and put.get("LeaseID")}

        known = [request for request in requests if request.definite_writes and request.revision]
        self.revisions = sorted({request.revision for request in known})
        self.written = {(key, request.revision): value for request in known for key, value in request.definite_writes}
        """(key, revision) -> the value written."""

        # Each revision needs a known writer, or a request that may have created it.
        latest = max([1, *(request.newest_revision for request in requests)])
        unknown = sum(
            bool(request.input["LeaseRevoke"])
            or (request.outcome != "ok" and _has_writes(request.on_success + request.on_failure))
            for request in {*requests} - {*known}
        )
        missing = latest - 1 - len(self.revisions) - unknown  # Revision 1 is the empty store.
        if missing > 0:
            advice = "check the directory that contains all clients (client-0, client-1, …)"
            why = f"{missing} of the revisions 2 to {latest} were made by other clients: {advice}"
            raise HistoryError(why, records.path)

    def __iter__(self) -> Iterator[Record]:
        self.records.warnings.append(UNCHECKED_WARNING)
        for request in self.requests:
            self.records.number = request.line  # `Table` and errors take the line number from here.
            if request.outcome == "info" and _has_writes(request.on_failure):
                raise self.records.error_here(
                    "cannot determine which writes of this transaction were applied: remove it"
                )
            if request.outcome == "fail":
                continue
            steps = [step for step in self._steps(request) if step[1] not in self.leased]
            if steps:
                yield {
                    "client": request.record["ClientId"],
                    "op": "txn",
                    "in": [[name, key, None if name == "r" else value] for name, key, value in steps],
                    "out": steps if request.outcome == "ok" else None,
                    "unknown": request.outcome == "info",
                    "call": request.record["Call"],
                    "return": request.returned,
                }

    def _steps(self, request: _Request) -> Iterator[Step]:
        """Yield the request's reads and writes, including possible ones if its outcome is unknown."""
        if revision := request.revision:
            # A write reports the revision that it created, so it saw the one before.
            yield ["r", REVISION, self._last_known_revision(revision - bool(request.definite_writes))]
        # A range with a `Revision` reads a past state, and is not checked.
        if (range_request := request.input["Range"]) and not range_request.get("Revision") and request.range_response:
            yield from self._read(range_request, request.range_response)
        for condition in request.met_conditions:
            if not condition.get("ExpectedVersion"):
                expected = condition.get("ExpectedRevision")  # 0 means that the key is absent.
                yield from (
                    self._read_of_revision(condition["Key"], expected) if expected else [["r", condition["Key"], None]]
                )
        for op, result in request.executed:
            if op["Type"] == _PUT:
                yield ["w", op["Put"]["Key"], self._versioned_value(op["Put"], revision)]
            elif op["Type"] == _DELETE:
                if result is not None and not result.get("Deleted"):
                    yield ["r", op["Delete"]["Key"], None]
                yield ["w", op["Delete"]["Key"], None]
            elif result is not None:
                yield from self._read(op["Range"], result)
        if request.definite_writes and revision:
            yield ["w", REVISION, revision]

    def _read(self, range_request: Record, response: Record) -> Iterator[Step]:
        """Yield a read for each returned key, and a read of null for each absent key that the range covers."""
        entries = response.get("KVs") or []
        for entry in entries:
            if range_request.get("KeysOnly"):
                yield from self._read_of_revision(entry["Key"], _mod_revision(entry))
            else:
                yield ["r", entry["Key"], self._versioned_value(entry, _mod_revision(entry))]
        names = {entry["Key"] for entry in entries}
        begin = range_request["Start"]
        end = range_request.get("End")
        covered = {key for key in self.keys if begin <= key and (end == _UNBOUNDED or key < end)} if end else {begin}
        if range_request.get("Limit") and len(entries) >= range_request["Limit"] and end:
            last = max(names)  # A truncated response says nothing about later keys.
            covered = {key for key in covered if key < last}
        yield from (["r", key, None] for key in sorted(covered - names))

    def _last_known_revision(self, revision: int) -> int | None:
        """Return the latest revision up to `revision` whose writer is known, or None."""
        index = bisect_right(self.revisions, revision)
        return self.revisions[index - 1] if index else None

    def _versioned_value(self, holder: Record, revision: int) -> list[Any]:
        """Return `[value, revision]`, with None as the revision if its writer is not known."""
        return [_value(holder), revision if self._last_known_revision(revision) == revision else None]

    def _read_of_revision(self, key: str, revision: int) -> list[Step]:
        """A read of what this revision wrote, if that is known."""
        return [["r", key, [self.written[key, revision], revision]]] if (key, revision) in self.written else []


def _confirm_observed_puts(requests: list[_Request]) -> None:
    """Mark an indeterminate put as successful if its value is unique for the key and was read.

    It completed no later than the first response that reports its revision or a later one.
    """
    put_counts = Counter(_key_and_value(put) for request in requests for put in request.puts)
    entries = (entry for request in requests for entry in request.entries_read if entry.get("Value"))
    revision_read = {_key_and_value(entry): _mod_revision(entry) for entry in entries}

    # `earliest_return[i]` is the earliest time in `responses[i:]`.
    responses = sorted((request.newest_revision, request.returned) for request in requests if request.newest_revision)
    earliest_return = [*accumulate((time for _, time in reversed(responses)), min)][::-1]

    for request in requests:
        observed = [put for put in map(_key_and_value, request.puts) if revision_read.get(put) and put_counts[put] == 1]
        if request.outcome == "info" and observed:
            revision = revision_read[observed[0]]
            returned = earliest_return[bisect_left(responses, (revision,))]
            has_failed = observed[0] in (_key_and_value(op["Put"]) for op in request.on_failure if op["Type"] == _PUT)
            response: Record = {"Persisted": True, "PersistedRevision": revision, "Txn": {"Failure": has_failed}}
            request.set_response(response, returned)


def _key_and_value(holder: Record) -> tuple[str, str]:
    return holder["Key"], repr(_value(holder))


def _mod_revision(found: Record) -> int:
    return found.get("ModRevision") or 0


def _has_writes(operations: list[Record]) -> bool:
    return any(op["Type"] != "range-operation" for op in operations)


def _value(holder: Record) -> Any:
    """Return an entry's value. A long value is represented by its 32-bit FNV-1a hash."""
    value = holder.get("Value") or {}
    text = value.get("Value", "")
    if not value.get("Hash") and len(text.encode()) < MIN_HASHED_BYTES:
        return text
    hashed = reduce(lambda found, byte: (found ^ byte) * 0x01000193 % 2**32, text.encode(), 0x811C9DC5)
    return ["hash", value.get("Hash") or hashed]
