"""NATS: what a client makes of JetStream's answers."""

import json
from base64 import b64encode
from contextlib import closing
from types import SimpleNamespace

import pytest
from canned import Canned

from splitbrain import Invocation
from splitbrain.systems.database import Refused, Unknown
from splitbrain.systems.external.nats.connection import CLIENTS, Session


def message(number: int, **said: object) -> str:
    data = json.dumps(said)
    return f"MSG _INBOX.ours.{number} 1 {len(data)}\r\n{data}\r\n"


@pytest.mark.parametrize(("code", "outcome"), [(10071, Refused), (10164, Refused), (10008, Unknown)])
def test_a_write_that_was_never_proposed_has_certainly_not_happened(
    code: int, outcome: type[Exception], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("uuid.uuid4", lambda: SimpleNamespace(hex="ours"))
    last = message(1, message={"data": b64encode(b"7").decode(), "seq": 4})
    refusal = message(2, error={"code": 400, "err_code": code, "description": "wrong last sequence"})
    answers = iter([f"INFO {{}}\r\nPONG\r\n{last}{refusal}".encode()])
    with Canned(**{f"port{CLIENTS}": answers}) as server, closing(Session(server.site({}))) as session:
        op = Invocation(operation=1, process=0, f="cas", key="x", input=(7, 8), time=0)
        with pytest.raises(outcome, match="wrong last sequence"):
            session.invoke(op)
