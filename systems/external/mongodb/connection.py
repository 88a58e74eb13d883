"""Executes operations on a MongoDB replica set.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from pymongo import ReadPreference, monitoring
from pymongo.client_session import ClientSession
from pymongo.errors import PyMongoError, ServerSelectionTimeoutError
from pymongo.read_concern import ReadConcern

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.histories.value import to_value

from ...database import NoPrimary, Refused, Site, Unknown
from ..drivers import is_strict
from ..sql import run_steps
from .link import collection, error_message, open_driver

ELEMENTS = "elements"
"""The id of the document that holds the set. Reads are linearizable only for a single document."""
HAS_VALUE = {"value": {"$exists": True}}
"""Matches documents with a value. A document without one, as `set_up` writes, represents an absent key."""


class Client:
    """A client for the whole replica set, or with `direct` for one server.

    Each write also increments the document's `version`. An update that changes nothing is not replicated, so a deposed
    primary could acknowledge it regardless of the write concern.
    """

    def __init__(self, site: Site, *, direct: bool = False) -> None:
        self.reconnects = not direct  # Tells the runner to keep this client after an error.
        self._strict = is_strict(site)  # False with `-o driver=defaults`, which keeps pymongo's retries.
        self._answers = _Answers()
        strict = {"retryWrites": False, "retryReads": False, "heartbeatFrequencyMS": 500} if self._strict else {}
        self._link = open_driver(
            [site] if direct else site.servers(),
            directConnection=direct,
            w=1 if site.options.get("w") == "1" else "majority",
            event_listeners=[self._answers],
            **strict,
        )
        self.documents = collection(self._link, site)
        level = site.options.get("reads", "linearizable")
        self._reads = self.documents.with_options(
            read_concern=ReadConcern("local" if level == "secondary" else level),
            read_preference=ReadPreference.SECONDARY_PREFERRED if level == "secondary" else None,
        )

    @property
    def answered_by(self) -> object:
        """The server that handled the last operation, for reports."""
        return self._answers.server

    def close(self) -> None:
        self._link.close()

    def invoke(self, op: Invocation) -> Value:
        with self.outcomes():
            match op.f, op.input:
                case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                    return self._read(ELEMENTS) or ()
                case "read", _:
                    return self._read(op.key)
                case "write", value:
                    self._update(op.key, "$set", value)
                    return None
                case "cas", (old, new):
                    return self._compare_and_set(op.key, old, new)
                case "add", element:
                    self._update(ELEMENTS, "$push", element)
                    return None
                case "txn", steps:
                    return self._transact(steps, op.pause)
        raise Refused(f"MongoDB is not asked for {op.f}")

    @contextmanager
    def outcomes(self) -> Iterator[None]:
        """Convert driver errors to Refused or Unknown. With retries, "no primary" may follow a sent request."""
        try:
            yield
        except PyMongoError as error:
            # A direct client raises Unknown even then, so that the runner replaces it and finds the new primary.
            unsent = self._strict and self.reconnects and isinstance(error, ServerSelectionTimeoutError)
            raise (NoPrimary("no primary") if unsent else Unknown(error_message(error))) from None

    def _read(self, key: Value, session: ClientSession | None = None) -> Value:
        documents = self._reads if session is None else self.documents
        document = documents.find_one({"_id": key}, session=session)
        return to_value((document or {}).get("value"))

    def _update(self, key: Value, operator: str, value: Value, session: ClientSession | None = None) -> None:
        change = {operator: {"value": value}, "$inc": {"version": 1}}
        self.documents.update_one({"_id": key}, change, upsert=True, session=session)

    def _compare_and_set(self, key: Value, old: Value, new: Value) -> bool:
        """Compare inside the update, not in its filter, so that a failed comparison is a replicated write too."""
        equal = {"$eq": [{"$ifNull": ["$value", None]}, {"$literal": old}]}
        value = {"$cond": [equal, {"$literal": new}, "$value"]}
        change = [{"$set": {"value": value, "version": {"$sum": ["$version", 1]}}}]
        before = self.documents.find_one_and_update({"_id": key}, change, upsert=True)
        return to_value((before or {}).get("value")) == old

    def _transact(self, steps: Value, pause: int) -> Value:
        with self._link.start_session() as session:
            session.start_transaction(ReadConcern("snapshot"))
            try:
                results = run_steps(steps, partial(self._step, session), pause)
            except PyMongoError as error:
                # Nothing was committed. A direct client still raises Unknown, so that the runner replaces it.
                raise (Refused if self.reconnects else Unknown)(f"before commit: {error_message(error)}") from None
            try:
                session.commit_transaction()
            except PyMongoError as error:  # pymongo always retries a commit, so even "no primary" is ambiguous.
                raise Unknown(error_message(error)) from None
            return results

    def _step(self, session: ClientSession, f: str, key: Value, value: Value) -> Value:
        if f == "r":
            return self._read(key, session)
        if f == "scan" and isinstance(key, tuple):
            rows = self.documents.find({"_id": {"$gte": key[0], "$lt": key[1]}, **HAS_VALUE}, session=session).sort(
                "_id"
            )
            return to_value([(each["_id"], each["value"]) for each in rows])
        if f == "delete":
            return self.documents.delete_one({"_id": key, **HAS_VALUE}, session=session).deleted_count == 1
        self._update(key, "$push" if f == "append" else "$set", value, session)
        return value


class _Answers(monitoring.CommandListener):
    """Records which server last completed a command."""

    server: object = None

    def started(self, event: Any) -> None:
        pass

    def succeeded(self, event: Any) -> None:
        self.server = event.connection_id

    def failed(self, event: Any) -> None:
        pass
