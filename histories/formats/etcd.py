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
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate, zip_longest
from typing import Any, Final, TypeAlias

from ...errors import HistoryError
from ..history import History
from ..operation import Outcome
from .notations.records import Record, Records
from .rows.known_formats import history_of
from .rows.table import Table

Step: TypeAlias = list[Any]
"""`["r", key, value]` or `["w", key, value]`."""

REVISION: Final = "the revision"
"""The name of the register for the store's revision."""

NOT_JUDGED: Final = "requests of etcd: versions, conditions that did not hold and reads of the past are not judged"

HASHED: Final = 20
"""From how many bytes on only the hash of a value is kept; of what a transaction writes the value is."""


def is_request(record: Mapping[str, Any]) -> bool:
    """Whether the record is an operation of these tests."""
    given = record.get("Input")
    return isinstance(given, dict) and {"Type", "Txn", "Range", "LeaseGrant"} <= given.keys()


def read(records: Records) -> History:
    """The history in the records. Raises `HistoryError`."""
    return history_of(Table(records, Transactions(records), "etcd"))


class Transactions:
    """The records of a file as transactions, in the words of the format `paired`."""

    def __init__(self, records: Records) -> None:
        """Raises `HistoryError` if others wrote than those whose requests these are."""
        self.records = records
        self.witnesses = _Witnesses(records)
        self.keys: set[str] = set()
        self.leased: set[str] = set()
        self.written: dict[tuple[str, int], Any] = {}
        """What was written under a key, by its revision."""
        revisions, unknown, latest = set(), 0, 1
        revoked = False
        for _, given, output in self._requests():
            self.keys.update(put["Key"] for put in _puts(given))
            self.leased.update(put["Key"] for put in _puts(given) if put.get("LeaseID"))
            revoked |= bool(given["LeaseRevoke"])
            latest = max(latest, _revision(output), *(each.get("ModRevision") or 0 for each in _seen(output)))
            changed = _changed(given, output)
            if changed and _revision(output) > 0:
                revisions.add(_revision(output))
                self.written.update(((key, _revision(output)), value) for key, value in changed)
            else:
                unknown += bool(given["LeaseRevoke"]) or (_fate(given, output) != "ok" and _writes(_all_of(given)))
        self.leased = self.leased if revoked else set()
        self.revisions = sorted(revisions)
        missing = latest - 1 - len(self.revisions)
        if missing > unknown:
            raise HistoryError(
                f"{missing - unknown} of the revisions 2 to {latest} were made by others than these clients: "
                "check the folder with the files of all of them, client-0, client-1, …",
                records.path,
            )

    def __iter__(self) -> Iterator[Record]:
        self.records.warnings.append(NOT_JUDGED)
        for record, given, output in self._requests():
            fate = _fate(given, output)
            if fate == "fail":
                continue
            steps = [step for step in self._steps(given, output) if step[1] not in self.leased]
            if fate == "info" and _writes(_chosen(given, refused=True)):
                raise self.records.blame("nobody knows which of its writes were done: leave this transaction out")
            if steps:
                yield {
                    "client": record["ClientId"],
                    "op": "txn",
                    "in": [[name, key, None if name == "r" else value] for name, key, value in steps],
                    "out": steps if fate == "ok" else None,
                    "unknown": fate == "info",
                    "call": record["Call"],
                    "return": record["Return"],
                }

    def _requests(self) -> Iterator[tuple[Record, Record, Record]]:
        """Each record with what was asked and what was answered."""
        for record in self.records:
            if not is_request(record):
                raise self.records.blame("no request of etcd, as those before it are")
            given, output = record["Input"], record.get("Output") or {}
            if _fate(given, output) == "info" and (seen := self.witnesses.of(given)):
                revision, time = seen
                record = {**record, "Return": time}
                output = {"Persisted": True, "PersistedRevision": revision}
            yield record, given, output

    def _steps(self, given: Record, output: Record) -> Iterator[Step]:
        """What the request did, or may have done if nobody knows."""
        revision = _revision(output)
        changed = bool(_changed(given, output))
        if revision > 0:
            yield ["r", REVISION, self._last(revision - changed)]
        if given["Range"]:
            if not given["Range"].get("Revision") and output.get("Range"):
                yield from self._read(given["Range"], output["Range"])
            return
        done = output.get("Txn") or {}
        if done and not done.get("Failure"):
            yield from self._held((given["Txn"] or {}).get("Conditions") or ())
        for each, result in _answered(given, output):
            if each["Type"] == "range-operation":
                if result is not None:
                    yield from self._read(each["Range"], result)
            elif each["Type"] == "put-operation":
                yield ["w", each["Put"]["Key"], [_value(each["Put"]), self._known(revision)]]
            else:
                if result is not None and not result.get("Deleted"):
                    yield ["r", each["Delete"]["Key"], None]
                yield ["w", each["Delete"]["Key"], None]
        if changed and revision > 0:
            yield ["w", REVISION, revision]

    def _last(self, revision: int) -> int | None:
        """The last revision up to this one that somebody was told to have made."""
        place = bisect_right(self.revisions, revision)
        return self.revisions[place - 1] if place else None

    def _known(self, revision: int) -> int | None:
        """The revision, if somebody was told to have made it."""
        return revision if self._last(revision) == revision else None

    def _held(self, conditions: Sequence[Record]) -> Iterator[Step]:
        """What there was where these conditions held."""
        for each in conditions:
            key, revision = each["Key"], each.get("ExpectedRevision") or 0
            if each.get("ExpectedVersion"):
                continue
            if not revision:
                yield ["r", key, None]
            elif (key, revision) in self.written:
                yield ["r", key, [self.written[key, revision], revision]]

    def _read(self, asked: Record, found: Record) -> Iterator[Step]:
        """The keys that were found, and those that were not although they would have been."""
        there = found.get("KVs") or []
        for each in there:
            key, revision = each["Key"], each.get("ModRevision") or 0
            if not asked.get("KeysOnly"):
                yield ["r", key, [_value(each), self._known(revision)]]
            elif (key, revision) in self.written:
                yield ["r", key, [self.written[key, revision], revision]]
        names = {each["Key"] for each in there}
        begin, end = asked["Start"], asked.get("End")
        if not end:
            missing = {begin}
        elif asked.get("Limit") and len(there) >= asked["Limit"]:
            missing = {key for key in self.keys if begin <= key < max(names)}
        else:
            missing = {key for key in self.keys if begin <= key < end}
        for key in sorted(missing - names):
            yield ["r", key, None]


class _Witnesses:
    """Those who read what requests wrote that got no answer: these were done, and it is known when at the latest."""

    def __init__(self, records: Records) -> None:
        self._puts: Counter[tuple[str, str]] = Counter()
        self._revisions: dict[tuple[str, str], int] = {}
        latest: dict[int, int] = {}
        for record in filter(is_request, records):
            output = record.get("Output") or {}
            self._puts.update(map(_name, _puts(record["Input"])))
            for each in _seen(output):
                if each.get("Value"):  # else only its key was asked for
                    self._revisions[_name(each)] = each.get("ModRevision") or 0
            if (revision := _revision(output)) > 0:
                returned: int = record["Return"]
                latest[revision] = min(returned, latest.get(revision, returned))
        self._reached = sorted(latest)
        self._times = [*accumulate((latest[revision] for revision in reversed(self._reached)), min)][::-1]

    def of(self, given: Record) -> tuple[int, int] | None:
        """The revision that the request made, and a time by which it had; None if nobody can tell."""
        for put in _puts(given):
            revision = self._revisions.get(_name(put))
            if revision and self._puts[_name(put)] == 1:
                return revision, self._times[bisect_left(self._reached, revision)]
        return None


def _name(holder: Record) -> tuple[str, str]:
    """The key and its value, by which a write is known if it is the only one of that value."""
    return holder["Key"], repr(_value(holder))


def _fate(given: Record, output: Record) -> Outcome:
    """How the request ended. It may have been done although nobody was told: that can be known from others."""
    if output.get("ClientError"):
        return "fail"
    if output.get("Error") not in (None, ""):  # an error that Go could not print is an empty object
        return "info"
    if output.get("Persisted") or output.get("PartialResponse"):
        conditions = (given["Txn"] or {}).get("Conditions")
        return "info" if conditions and not output.get("PersistedRevision") else "ok"
    return "ok"


def _revision(output: Record) -> int:
    """The store's revision after the request; 0 or less where it says none, as of a compaction."""
    return output.get("Revision") or output.get("PersistedRevision") or 0


def _seen(output: Record) -> Iterator[Record]:
    """All that was read: keys with their values and the revisions that wrote them."""
    for found in (output.get("Range"), *((output.get("Txn") or {}).get("Results") or ())):
        yield from (found or {}).get("KVs") or ()


def _puts(given: Record) -> Sequence[Record]:
    """All that the request may have put."""
    return [each["Put"] for each in _all_of(given) if each["Type"] == "put-operation"]


def _changed(given: Record, output: Record) -> list[tuple[str, Any]]:
    """The keys that the request certainly wrote, with their values. Who deletes nothing makes no revision."""
    if _fate(given, output) != "ok":
        return []
    found = []
    for each, result in _answered(given, output):
        if each["Type"] == "put-operation":
            found.append((each["Put"]["Key"], _value(each["Put"])))
        elif each["Type"] == "delete-operation" and (result is None or result.get("Deleted")):
            found.append((each["Delete"]["Key"], None))
    return found


def _answered(given: Record, output: Record) -> Iterator[tuple[Record, Record | None]]:
    """The operations of the transaction that were done, each with its result if somebody was told."""
    done = output.get("Txn") or {}
    steps = _chosen(given, refused=bool(done.get("Failure")))
    return zip_longest(steps, (done.get("Results") or [])[: len(steps)])


def _writes(steps: Sequence[Record]) -> bool:
    return any(step["Type"] != "range-operation" for step in steps)


def _all_of(given: Record) -> Sequence[Record]:
    return [*_chosen(given, refused=False), *_chosen(given, refused=True)]


def _chosen(given: Record, *, refused: bool) -> Sequence[Record]:
    """The operations of a transaction for the case that its conditions hold, or do not."""
    name = "OperationsOnFailure" if refused else "OperationsOnSuccess"
    found: Sequence[Record] = (given["Txn"] or {}).get(name) or []
    return found


def _value(holder: Record) -> Any:
    """The value under a key; of long ones only the hash was kept."""
    value = holder.get("Value") or {}
    text = value.get("Value", "")
    if value.get("Hash") or len(text.encode()) >= HASHED:
        return ["hash", value.get("Hash") or _hash(text.encode())]
    return text


def _hash(data: bytes) -> int:
    """FNV-1a of 32 bits."""
    found = 0x811C9DC5
    for byte in data:
        found = (found ^ byte) * 0x01000193 % 2**32
    return found
