"""Carries out operations on a server of NATS."""

import base64
import json
import socket
import uuid
from contextlib import suppress
from typing import Any, NamedTuple

from ....histories.event import Invocation
from ....histories.operation import Value
from ...database import Refused, Site, Unknown, closed_on_error

CLIENTS, MONITOR, PEERS = 4222, 8222, 6222
BUCKET = "bench"
STREAM = f"KV_{BUCKET}"
NO_MESSAGE, NO_STREAM = 10037, 10059
"""Error codes of JetStream: there is no such message, and no such stream (server/errors.json)."""
NOT_DONE = (10071, 10164)
"""Codes with which the leader refuses a write that it has not proposed: the condition does not hold, or another write
to the same subject is under way (since 2.11)."""


class Said(NamedTuple):
    """A message: its headers as they are, and what it says."""

    headers: str
    data: bytes


class Session:
    """A connection to one server. `info` is the server's greeting."""

    def __init__(self, site: Site) -> None:
        self._direct = site.options.get("reads") == "direct"
        bucket = site.prefix or BUCKET
        self._stream = f"KV_{bucket}"
        self._register, self._element = f"$KV.{bucket}.register.", f"$KV.{bucket}.element."
        self._socket = site.connect(CLIENTS, plain=True)
        self._file = self._socket.makefile("rb")
        self._count = 0
        self._seen: dict[str, tuple[Value, int]] = {}
        self._inbox = f"_INBOX.{uuid.uuid4().hex}"
        with closed_on_error(self):
            self.info = self._log_in(site)

    def close(self) -> None:
        with suppress(OSError):  # it has ended already
            self._socket.shutdown(socket.SHUT_RDWR)
        self._file.close()
        self._socket.close()

    def create(self, replicas: int) -> None:
        """Create the run's bucket."""
        stream = {
            "name": self._stream,
            "subjects": [f"{self._register}>", f"{self._element}>"],
            "num_replicas": replicas,
            "max_msgs_per_subject": 1,
            "discard": "new",
            "allow_direct": self._direct,
            "storage": "file",
            "retention": "limits",
        }
        checked(self.api(f"STREAM.CREATE.{self._stream}", stream))

    def remove(self) -> None:
        """Delete the run's bucket, if it exists."""
        answer = self.api(f"STREAM.DELETE.{self._stream}", {})
        if answer.get("error", {}).get("err_code") != NO_STREAM:
            checked(answer)

    def poll(self) -> list[dict[str, Any]]:
        """Request the state of the bucket, and return the states that have arrived since the last call.

        Only the bucket's leader answers the request, so this waits just for the server's answer to a ping.
        """
        reply = f"{self._inbox}.state"
        self._socket.sendall(f"PUB $JS.API.STREAM.INFO.{self._stream} {reply} 0\r\n\r\n".encode())
        return [json.loads(said.data) for said in self._ping(reply) if said.data]

    def invoke(self, op: Invocation) -> Value:
        subject = f"{self._register}{op.key}"
        match op.f, op.input:
            case "read", _ if op.key is None:
                return self._elements()
            case "read", _:
                self._seen[subject] = self._last(subject)
                return self._seen[subject][0]
            case "write", value:
                self._seen[subject] = value, checked(self._publish(subject, value))["seq"]
                return None
            case "cas", (old, new):
                return self._compare_and_set(subject, old, new)
            case "add", element:
                checked(self._publish(f"{self._element}{element}", element))
                return None
            case _:
                raise Refused(f"NATS does not know {op.f}")

    def api(self, method: str, body: dict[str, Any]) -> dict[str, Any]:
        """Call a method of JetStream's API."""
        answer: dict[str, Any] = json.loads(self._request(f"$JS.API.{method}", json.dumps(body)).data)
        return answer

    def _log_in(self, site: Site) -> dict[str, Any]:
        kind, _, greeting = self._line().partition(" ")
        if kind != "INFO":
            raise ConnectionAbortedError("the server does not speak the protocol of NATS")
        info: dict[str, Any] = json.loads(greeting)
        if site.tls is not None:
            self._file.close()
            self._socket = site.secure(self._socket)
            self._file = self._socket.makefile("rb")
        elif info.get("tls_required"):
            raise ConnectionRefusedError("the server requires TLS: set tls=on")
        options = {"verbose": False, "pedantic": False, "headers": True, "no_responders": True, "lang": "python"}
        if "user" in site.settings:
            options |= {"user": site.settings["user"], "pass": site.settings.get("password", "")}
        elif "password" in site.settings:
            options["auth_token"] = site.settings["password"]
        self._socket.sendall(f"CONNECT {json.dumps(options)}\r\nSUB {self._inbox}.* 1\r\n".encode())
        self._ping("")
        return info

    def _ping(self, subject: str) -> list[Said]:
        """Wait for the answer to a ping. Returns the messages with the subject that arrive before it."""
        self._socket.sendall(b"PING\r\n")
        return [said for line in iter(self._line, "PONG") if (said := self._message(line, subject))]

    def _last(self, subject: str) -> tuple[Value, int]:
        """The last value of a subject and its sequence number; None and 0 if there is none."""
        if self._direct:
            said = self._request(f"$JS.API.DIRECT.GET.{self._stream}.{subject}", "")
            if said.headers.startswith("NATS/1.0 404"):
                return None, 0
            number = next(line for line in said.headers.splitlines() if line.lower().startswith("nats-sequence:"))
            return json.loads(said.data), int(number.partition(":")[2])
        answer = self.api(f"STREAM.MSG.GET.{self._stream}", {"last_by_subj": subject})
        if answer.get("error", {}).get("err_code") == NO_MESSAGE:
            return None, 0
        message = checked(answer)["message"]
        return json.loads(base64.b64decode(message["data"])), message["seq"]

    def _elements(self) -> Value:
        found: list[int] = []
        while True:
            page = {"subjects_filter": f"{self._element}>", "offset": len(found)}
            answer = checked(self.api(f"STREAM.INFO.{self._stream}", page))
            subjects = answer["state"].get("subjects") or {}
            found += (int(subject.removeprefix(self._element)) for subject in subjects)
            if not subjects or len(found) >= answer.get("total", 0):
                return tuple(sorted(found))

    def _compare_and_set(self, subject: str, old: Value, new: Value) -> bool:
        """Write on condition that nothing was written since the old value was seen, by an operation before or now."""
        value, number = self._seen.pop(subject, (None, 0))
        if not number or value != old:
            value, number = self._last(subject)
        if value != old:
            return False
        answer = self._publish(subject, new, f"Nats-Expected-Last-Subject-Sequence: {number}\r\n")
        if answer.get("error", {}).get("err_code") in NOT_DONE:
            raise Refused(answer["error"]["description"])
        self._seen[subject] = new, checked(answer)["seq"]
        return True

    def _publish(self, subject: str, value: Value, headers: str = "") -> dict[str, Any]:
        answer: dict[str, Any] = json.loads(self._request(subject, json.dumps(value), headers).data)
        return answer

    def _request(self, subject: str, data: str, headers: str = "") -> Said:
        """The answer to a message. Raises Refused if nobody is there to hear it, Unknown or OSError without answer."""
        self._count += 1
        reply = f"{self._inbox}.{self._count}"
        head = f"NATS/1.0\r\n{headers}\r\n" if headers else ""
        sizes = f"{len(head)} {len(head) + len(data)}" if head else f"{len(data)}"
        self._socket.sendall(f"{'HPUB' if head else 'PUB'} {subject} {reply} {sizes}\r\n{head}{data}\r\n".encode())
        while True:
            said = self._message(self._line(), reply)
            if said is not None and said.headers.startswith("NATS/1.0 503"):
                raise Refused("nobody serves this at present")
            if said is not None:
                return said

    def _message(self, line: str, subject: str) -> Said | None:
        """Handle a line from the server. Returns the message that it begins, if that has the subject."""
        kind, _, rest = line.partition(" ")
        if kind == "PING":
            self._socket.sendall(b"PONG\r\n")
        elif kind == "-ERR":
            raise Unknown(rest)
        elif kind in ("MSG", "HMSG"):
            words = rest.split()
            data = self._file.read(int(words[-1]) + 2)[:-2]
            head = int(words[-2]) if kind == "HMSG" else 0
            if words[0] == subject:
                return Said(data[:head].decode(), data[head:])
        return None

    def _line(self) -> str:
        line = self._file.readline()
        if not line.endswith(b"\r\n"):
            raise Unknown("the connection has ended")
        return line[:-2].decode()


def checked(answer: dict[str, Any]) -> dict[str, Any]:
    """The answer, if it is no error. JetStream does not say of its errors that nothing will come of it."""
    if "error" in answer:
        raise Unknown(answer["error"].get("description", "an error without description"))
    return answer
