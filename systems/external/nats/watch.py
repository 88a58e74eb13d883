"""A stream of NATS JetStream, followed by an ordered consumer. Revisions are the stream's sequence numbers."""

import json
from collections.abc import Iterator
from contextlib import closing
from itertools import count

from ....histories.operation import Value
from ....support.units import SECOND
from ...database import Connection, Site, Unknown
from ..watches.watcher import Change, Watcher
from .connection import STREAM, Session, checked
from .server import Nats

SUBJECT = "changes"


class WatchedNats(Nats):
    def set_up(self, site: Site) -> None:
        stream = {"name": STREAM, "subjects": [f"{SUBJECT}.*"], "num_replicas": len(site.addresses), "storage": "file"}
        with closing(Session(site)) as session:
            checked(session.api(f"STREAM.CREATE.{STREAM}", stream))

    def connect(self, site: Site) -> Connection:
        return Watcher(lambda: Stream(site))


class Stream(Session):
    """The stream as a `Feed`. A deletion is a message, as in the key-value buckets of NATS."""

    def change(self, key: str, value: Value) -> int:
        return int(checked(self._publish(f"{SUBJECT}.{key}", value))["seq"])

    def compact(self, revision: int) -> None:
        checked(self.api(f"STREAM.PURGE.{STREAM}", {"seq": revision}))

    def changes(self, start: int) -> Iterator[Change | int]:
        """A consumer skips purged messages silently, so the stream's state is requested at a gap."""
        for change in self._consume(start):
            if change[0] > start:
                state = checked(self.api(f"STREAM.INFO.{STREAM}", {}))["state"]
                if state["last_seq"] >= change[0]:  # or the answer is that of a server that lags behind
                    yield state["first_seq"] if state["first_seq"] > start else change
                return
            yield change
            start = change[0] + 1

    def _consume(self, start: int) -> Iterator[Change]:
        inbox = f"{self._inbox}.consumer.changes"
        config = {
            "deliver_subject": inbox,
            "deliver_policy": "by_start_sequence",
            "opt_start_seq": start,
            "ack_policy": "none",
            "max_deliver": 1,
            "num_replicas": 1,
            "mem_storage": True,
            "inactive_threshold": 2 * SECOND,
        }
        checked(self.api(f"CONSUMER.CREATE.{STREAM}", {"stream_name": STREAM, "config": config}))
        self._socket.sendall(f"SUB {inbox} 2\r\n".encode())
        deliveries = count(1)
        while True:
            line = self._line()
            subject = line.split()[1] if line.startswith(("MSG", "HMSG")) else ""
            said = self._message(line, subject)
            if said is not None and subject.startswith(SUBJECT):
                sequence, delivery = map(int, line.split()[3].split(".")[-4:-2])
                if delivery != next(deliveries):
                    raise Unknown("a delivery was lost between servers, so the consumer must be made again")
                yield sequence, subject.partition(".")[2], json.loads(said.data)
