"""NATS: the meaning of nats-py's errors, with a real server."""

import subprocess
import zlib
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import pytest
from compose_project import own_address, until
from nats.js.errors import APIError

from splitbrain import Invocation, Site
from splitbrain.systems.database import Refused, Unknown, dial
from splitbrain.systems.external.nats.connection import LARGE_VALUE_BYTES, Bucket

HOST, PORT = own_address(21), 17000


def op(f: str, value: object = None) -> Invocation:
    return Invocation(operation=1, process=0, f=f, key="x", input=value, time=0)  # type: ignore[arg-type]


@pytest.fixture
def site(installed: Callable[[str], dict[str, str]], tmp_path: Path) -> Iterator[Site]:
    command = [installed("nats")["nats-server"], "-js", "-sd", str(tmp_path), "-a", HOST, "-p", str(PORT)]
    site = Site("n1", {"n1": HOST}, tmp_path, {}, {}, dial, 30.0, ports={"n1": PORT})

    def has_bucket() -> bool:
        with suppress(OSError, Refused, Unknown), closing(Bucket(site)) as bucket:
            bucket.create(1)
            return True
        return False

    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as server:
        try:
            until(has_bucket)
            yield site
        finally:
            server.kill()


def test_a_write_whose_condition_does_not_hold_has_certainly_not_happened(site: Site) -> None:
    with closing(Bucket(site)) as ours, closing(Bucket(site)) as other:
        ours.invoke(op("write", 7))
        other.invoke(op("write", 8))
        with pytest.raises(Refused, match="wrong last sequence"):
            ours.invoke(op("cas", (7, 9)))
        assert ours.invoke(op("cas", (8, 9))) is True
        assert other.invoke(op("read")) == 9


def test_large_values_are_read_back_and_cannot_be_compressed(site: Site) -> None:
    """The server compresses its Raft log, so padding with spaces would never lead to a snapshot."""
    with closing(Bucket(replace(site, options={"values": "large"}))) as bucket:
        bucket.invoke(op("write", 7))
        assert bucket.invoke(op("cas", (7, 8))) is True
        assert bucket.invoke(op("read")) == 8
        stored = bucket.run(bucket.streams.get_last_msg(bucket.stream, "$KV.bench.register.x"))
    assert len(zlib.compress(stored.data or b"")) > LARGE_VALUE_BYTES


def test_other_jetstream_errors_are_indeterminate(site: Site) -> None:
    async def unavailable() -> None:
        APIError.from_error({"code": 503, "err_code": 10008, "description": "temporarily unavailable"})

    with closing(Bucket(site)) as bucket, pytest.raises(Unknown, match="temporarily unavailable"):
        bucket.run(unavailable())


def test_a_missing_stream_is_not_read_as_a_missing_key(site: Site) -> None:
    with closing(Bucket(site)) as bucket:
        assert bucket.invoke(op("read")) is None
        bucket.remove()
        bucket.remove()
        with pytest.raises(Unknown, match="stream not found"):
            bucket.invoke(op("read"))
        with pytest.raises(Refused):
            bucket.invoke(op("write", 1))


def test_the_set_is_not_read_from_a_replica_without_a_leader(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """A replica that is cut off answers too, with what it has and without the name of a leader."""
    read = Invocation(operation=2, process=0, f="read", time=0)
    with closing(Bucket(site)) as bucket:
        bucket.invoke(op("add", 7))
        assert bucket.invoke(read) == (7,)
        api = bucket.api

        async def without_leader(method: str, body: dict[str, object]) -> dict[str, object]:
            return await api(method, body) | {"cluster": {"name": "bench"}}

        monkeypatch.setattr(bucket, "api", without_leader)
        with pytest.raises(Refused, match="no leader"):
            bucket.invoke(read)
