"""Records real clients at work on a small object store and on Redis, and writes a recording in many ways.

A correct store is linearizable, because a lock or Redis's one thread orders its requests. A lossy one forgets all its
data in a pause, after which every key is read. The object store also fails now and then, before or after a write.
"""

import json
import subprocess
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple

KEYS: Final = ("a", "b", "timeout")
CLIENTS: Final = 3
PAUSE: Final = 0.02
"""Seconds in which a lossy store forgets its data. That is longer than any rounding here."""


class Client(NamedTuple):
    get: Callable[[str], str | None]
    put: Callable[[str, str], object]


@dataclass(frozen=True)
class Done:
    """One operation. Its times are nanoseconds since 1970."""

    client: int
    f: str
    key: str
    value: str | None
    error: Exception | None
    start: int
    end: int


def recording(connect: Callable[[], Client], forget: Callable[[], object] | None, each: int = 20) -> list[Done]:
    """So many operations of each client, before and after the pause. Of a correct store, `forget` is None."""
    clients, epoch = [connect() for _ in range(CLIENTS)], time.time_ns() - time.monotonic_ns()

    def do(who: int, f: str, key: str, value: str | None = None) -> Done:
        start, error = time.monotonic_ns(), None
        try:
            value = clients[who].get(key) if f == "get" else (clients[who].put(key, str(value)), value)[1]
        except Exception as raised:  # as a user's recorder does
            error = raised
        return Done(who, f, key, value, error, epoch + start, epoch + time.monotonic_ns())

    def work(who: int, phase: int) -> list[Done]:
        random = Random(f"{who}.{phase}")
        asked = [(random.choice(("get", "put")), random.choice(KEYS), f"v{who}-{phase}-{n}") for n in range(each)]
        return [do(who, f, key, value if f == "put" else None) for f, key, value in asked]

    def together(phase: int) -> list[Done]:
        with ThreadPoolExecutor(CLIENTS) as pool:
            return [one for own in pool.map(work, range(CLIENTS), [phase] * CLIENTS) for one in own]

    done = [do(0, "get", key) for key in KEYS] + together(0) + [do(0, "put", key, f"last-{key}") for key in KEYS]
    if forget:
        forget()
    time.sleep(PAUSE)
    done += [do(1, "get", key) for key in KEYS]
    time.sleep(PAUSE)
    return sorted(done + together(1), key=lambda one: one.end)


class _Objects(BaseHTTPRequestHandler):
    """Enough of S3 for its clients. Every 17th request breaks down, in one of three ways."""

    server: Any

    def do_GET(self) -> None:
        self._serve(None)

    def do_PUT(self) -> None:
        self._serve(self.rfile.read(int(self.headers["Content-Length"])))

    def _serve(self, body: bytes | None) -> None:
        with self.server.lock:
            self.server.count += 1
            trouble = ("busy", "broken", "silent")[self.server.count // 17 % 3] if self.server.count % 17 == 0 else ""
            if body is not None and trouble != "busy":
                self.server.data[self.path] = body
            found = self.server.data.get(self.path)
        if trouble == "busy":
            self._refuse(503, "ServiceUnavailable", "Please reduce your request rate.")
        elif trouble == "broken":
            self._refuse(500, "InternalError", "We encountered an internal error. Please try again.")
        elif not trouble and found is None:
            self._refuse(404, "NoSuchKey", "The specified key does not exist.")
        elif not trouble:
            self._answer(200, found if body is None else b"")

    def _refuse(self, status: int, code: str, message: str) -> None:
        self._answer(status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode())

    def _answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Nothing is logged."""


@contextmanager
def object_store() -> Iterator[tuple[str, Callable[[], None]]]:
    """The URL of a new store on loopback, and the function that makes it forget its data."""
    server: Any = ThreadingHTTPServer(("127.0.0.1", 0), _Objects)
    server.lock, server.count, server.data = threading.Lock(), 0, {}
    thread = threading.Thread(target=server.serve_forever, args=(0.01,))
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_port}", server.data.clear
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


def with_urllib(url: str) -> Client:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def ask(key: str, value: str | None = None) -> str:
        body, method = (None, "GET") if value is None else (value.encode(), "PUT")
        try:
            with opener.open(urllib.request.Request(f"{url}/data/{key}", body, method=method)) as answer:
                return str(answer.read().decode())
        except urllib.error.HTTPError as error:
            error.close()  # It is a response too.
            raise

    return Client(ask, ask)


def with_httpx(url: str) -> Client:
    import httpx

    http = httpx.Client(base_url=f"{url}/data/", trust_env=False, verify=False, timeout=60)
    return Client(
        lambda key: http.get(key).raise_for_status().text,
        lambda key, value: http.put(key, content=value).raise_for_status(),
    )


def with_botocore(url: str) -> Client:
    """With keys and a region of its own, the client looks nothing up."""
    from botocore.config import Config
    from botocore.session import Session

    config = Config(
        retries={"total_max_attempts": 1},
        s3={"addressing_style": "path"},
        proxies={},
        defaults_mode="legacy",
        request_checksum_calculation="when_required",
    )
    s3 = Session().create_client(
        "s3", "local", endpoint_url=url, aws_access_key_id="test", aws_secret_access_key="test", config=config
    )
    s3.meta.events.register("before-sign.s3", lambda request, **_: request.headers.__delitem__("Expect"))
    return Client(
        lambda key: s3.get_object(Bucket="data", Key=key)["Body"].read().decode(),
        lambda key, value: s3.put_object(Bucket="data", Key=key, Body=value.encode()),
    )


@contextmanager
def redis_server(folder: Path) -> Iterator[tuple[str, Callable[[], object]]]:
    """The socket of a new Redis in this folder, and the function that makes it forget its data."""
    import redis

    path = str(folder / "socket")
    command = ["redis-server", "--port", "0", "--unixsocket", path, "--save", "", "--dir", str(folder)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert any("ready to accept" in line.lower() for line in server.stdout or ())
            yield path, lambda: redis.Redis(unix_socket_path=path).flushall()
        finally:
            server.terminate()


def with_redis(path: str) -> Client:
    import redis

    client: Any = redis.Redis(unix_socket_path=path, decode_responses=True)
    return Client(client.get, client.set)


def _status(error: Any) -> int | None:
    response = getattr(error, "response", None)
    if isinstance(response, dict):
        return int(response["ResponseMetadata"]["HTTPStatusCode"])
    return getattr(response, "status_code", None) or getattr(error, "code", None)


def _date(time: int, digits: str) -> str:
    moment = datetime.fromtimestamp(time // 10**9, UTC).replace(microsecond=time % 10**9 // 1000)
    return moment.isoformat(timespec=digits)


ERRORS: Final[dict[str, Callable[[Exception], dict[str, Any]]]] = {
    "text": lambda error: {"error": str(error)},
    "repr": lambda error: {"exception": repr(error)},
    "class and text": lambda error: {"err": f"{type(error).__name__}: {error}"},
    "class": lambda error: {"error": type(error).__name__},
    "object": lambda error: {"error": {"type": type(error).__name__, "message": str(error)}},
    "two fields": lambda error: {"error_type": type(error).__name__, "error_message": str(error)},
    "flag and text": lambda error: {"ok": False, "error": str(error)},
    "word and text": lambda error: {"status": "error", "reason": str(error)},
    "code and text": lambda error: {"status_code": _status(error), "error": str(error)},
}
_SUCCESS: Final[dict[str, dict[str, Any]]] = {
    "flag and text": {"ok": True},
    "word and text": {"status": "ok"},
    "code and text": {"status_code": 200},
}

_MS: Final = 10**6
TIMES: Final[dict[str, Callable[[int, int], dict[str, Any]]]] = {
    "nanoseconds": lambda start, end: {"start_ns": start, "end_ns": end},
    "seconds": lambda start, end: {"t0": start / 1e9, "t1": end / 1e9},
    "both ends cut": lambda start, end: {"start_ms": start // _MS, "end_ms": end // _MS},
    "duration cut": lambda start, end: {"start": start / 1e9, "duration_ms": (end - start) // _MS},
    "duration rounded": lambda start, end: {"start": start / 1e9, "elapsed_ms": round((end - start) / _MS)},
    "duration rounded up": lambda start, end: {"start": start / 1e9, "took_ms": -((start - end) // _MS)},
    "all rounded": lambda start, end: {"start": round(start / 1e9, 3), "duration_s": round((end - start) / 1e9, 3)},
    "all cut": lambda start, end: {"start_ms": start // _MS, "latency_ms": (end - start) // _MS},
    "start cut": lambda start, end: {"started_at": _date(start, "milliseconds"), "latency_ms": (end - start) / _MS},
    "zeros after the start": lambda start, end: {"start_ns": start // _MS * _MS, "latency_us": (end - start) // 1000},
    "end cut": lambda start, end: {"finished_at": _date(end, "milliseconds"), "latency_ms": (end - start) / _MS},
    "stamp at the end": lambda start, end: {"time": _date(end, "microseconds"), "duration_ms": (end - start) / _MS},
    "cut stamp at the end": lambda start, end: {"ts": end // _MS, "duration_ms": round((end - start) / _MS, 3)},
}

NAMES: Final = (
    ("client", "op", "key", "value"),
    ("worker", "method", "object", "body"),
    ("thread_id", "operation", "k", "val"),
    ("session", "cmd", "path", "data"),
)


def records(done: Sequence[Done], errors: str, times: str, names: Sequence[str]) -> list[dict[str, Any]]:
    """The recording in one of the ways in which people write it."""
    return [
        dict(zip(names, (each.client, each.f, each.key, each.value), strict=True))
        | (ERRORS[errors](each.error) if each.error else _SUCCESS.get(errors, {}))
        | TIMES[times](each.start, each.end)
        for each in done
    ]


def as_lines(written: Sequence[dict[str, Any]]) -> str:
    return "".join(f"{json.dumps(each)}\n" for each in written)
