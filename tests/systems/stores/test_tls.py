"""Clients with TLS, against OpenSSL servers."""

import gzip
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from certificates import create_certificate
from store_clients import Client
from traced import needs_tracer

from splitbrain import Fault, Http, Lines, Redis, Refused, Tls, Unknown, UsageError, run
from splitbrain.support.units import SECOND

HTTP = Http(write="PUT /{key}/{value}", read="GET /{key}")
OK = b"HTTP/1.1 204 X\r\n\r\n"
DECLARATION = """
from splitbrain import Http, Tls
from sealed_server import TOKEN
from sealed_stores import declare

tls = Tls(ca={pem!r}, server_name="n1.test")
client = Http(write="PUT /{{key}}/{{value}}", read="GET /{{key}}", headers={{"Token": TOKEN}}, tls=tls)
system = declare("unsealed " + {pem!r}, client=client, set_up=None, after_start=None)
forgets = declare("unsealed forgets " + {pem!r}, client=client, set_up=None, after_start=None)
"""


class Servers:
    """Each server has a certificate for its own name, and gives the next of the shared `responses`."""

    def __init__(self, folder: Path, *responses: bytes, client_ca: Path | None = None) -> None:
        self.requests: list[bytes] = []
        self.threads: list[threading.Thread] = []
        self._folder = folder
        self._responses = iter(responses)
        self._client_ca = client_ca

    def dial(self, address: str, port: int, timeout: float) -> socket.socket:
        client_end, server_end = socket.socketpair()
        self.threads.append(threading.Thread(target=self._serve, args=(f"n{address[-1]}", server_end)))
        self.threads[-1].start()
        return client_end

    @contextmanager
    def client(self, protocol: Any = HTTP, **settings: Any) -> Iterator[Client]:
        for name in settings.keys() & {"ca", "cert", "key"}:
            settings[name] = settings[name] and self._folder / settings[name]
        tls = Tls(**{"ca": self._folder / "{name}.crt", "server_name": "{name}.test"} | settings)
        try:
            with closing(Client(replace(protocol, tls=tls), self.dial)) as client:
                yield client
        finally:
            for thread in self.threads:
                thread.join()

    def _serve(self, name: str, end: socket.socket) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self._folder / f"{name}.pem")
        if self._client_ca:
            context.verify_mode = ssl.CERT_REQUIRED
            context.load_verify_locations(self._client_ca)
        with suppress(OSError, StopIteration), end, context.wrap_socket(end, server_side=True) as link:
            while request := link.recv(10_000):
                self.requests.append(request)
                link.sendall(next(self._responses))


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("certificates")
    for name in ("n1", "n3", "client"):
        create_certificate(path, name)
    for arguments in (
        "pkey -in client.key -aes128 -passout pass:secret -out encrypted.key",
        "genpkey -algorithm ed25519 -out ed25519.key",
        "req -x509 -newkey rsa:512 -nodes -subj /CN=weak -keyout weak.key -out weak.crt",
    ):
        subprocess.run(["openssl", *arguments.split()], cwd=path, check=True, capture_output=True)
    return path


@pytest.mark.parametrize(
    ("protocol", "ok"),
    [(HTTP, OK), (Redis(), b"+OK\r\n"), (Lines(write="set {key} {value}", read="get {key}"), b"OK\n")],
)
def test_a_connection_is_reused_and_a_lost_response_is_unknown(folder: Path, protocol: Any, ok: bytes) -> None:
    servers = Servers(folder, ok, ok)
    with servers.client(protocol) as client:
        assert [client("write", value) for value in (1, 2, 3)] == [None, None, Unknown]
    assert (len(servers.threads), len(servers.requests)) == (1, 3)


def test_a_server_may_create_a_new_certificate_at_each_start(tmp_path: Path) -> None:
    for _ in range(2):
        create_certificate(tmp_path, "n1")
        with Servers(tmp_path, OK).client() as client:
            assert client("write", 1) is None


@pytest.mark.parametrize("received", [b"", b"HTTP/1.1 400 not TLS\r\n\r\n"])
def test_a_failed_handshake_is_a_definite_failure(folder: Path, received: bytes) -> None:
    client_end, server_end = socket.socketpair()
    servers = Servers(folder)
    servers.dial = lambda *_: client_end
    with server_end, servers.client() as client:
        server_end.sendall(received)
        server_end.shutdown(socket.SHUT_WR)
        assert client("write", 1) is Refused


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"ca": ""}, r"n1 cannot be verified: self.signed certificate: .*Tls\(ca="),
        ({"ca": "n3.crt"}, r"Tls\(ca="),
        ({"server_name": "{address}"}, r"127.0.0.1.*Tls\(server_name="),
        ({"server_name": "n3.test"}, r"Tls\(server_name="),
        ({"server_name": ""}, "pass a host name"),
        ({"server_name": "{nam}"}, "unknown field"),
        ({"ca": "missing.crt"}, "there is no file"),
        ({"ca": "n1.key"}, "cannot load .*n1.key"),
        ({"cert": "client.crt", "key": "n1.key"}, "n1.key does not match .*client.crt"),
        ({"cert": "client.crt", "key": "ed25519.key"}, "ed25519.key does not match"),
        ({"cert": "client.crt", "key": "encrypted.key"}, "encrypted.key is encrypted"),
        ({"cert": "client.crt"}, "cannot load a private key from .*client.crt"),
        ({"cert": "n1.key", "key": "client.key"}, "n1.key: pass a PEM certificate"),
        ({"cert": "weak.crt", "key": "weak.key"}, "weak.crt is too weak"),
        ({"key": "client.key"}, "key needs `cert`"),
        ({"verify": "ca.pem"}, "pass True or False"),
    ],
)
def test_wrong_settings_get_one_line_and_send_nothing(folder: Path, settings: dict[str, str], message: str) -> None:
    servers = Servers(folder, OK)
    with pytest.raises(UsageError, match=message) as raised, servers.client(**settings) as client:
        client("write", 1)
    assert "\n" not in str(raised.value)
    assert not servers.requests


@pytest.mark.parametrize(
    "settings", [{"cert": "client.crt", "key": "client.key"}, {"cert": "client.pem", "ca": "", "verify": False}, {}]
)
def test_a_server_may_require_a_client_certificate(folder: Path, settings: dict[str, Any]) -> None:
    with Servers(folder, OK, client_ca=folder / "client.crt").client(**settings) as client:
        assert (client("write", 1) is None) == ("cert" in settings)


@pytest.mark.parametrize("url", [b"https://n3.test:7000/x/1", b"http://127.0.0.3:7000/x/1"])
def test_a_redirect_is_followed_with_tls(folder: Path, url: bytes) -> None:
    servers = Servers(folder, b"HTTP/1.1 302 X\r\nLocation: %b\r\nContent-Length: 0\r\n\r\n" % url, OK)
    with servers.client() as client:
        assert client("write", 1) is None
    assert b"Host: n3.test:7000" in servers.requests[1]


@pytest.fixture(scope="module")
def declaration(folder: Path) -> str:
    path = folder / "tls_store.py"
    path.write_text(DECLARATION.format(pem=str(folder / "n1.pem")))
    return str(path)


@needs_tracer
@pytest.mark.slow
def test_a_simulated_run_replays_exactly(declaration: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("SPLITBRAIN_DATE")  # The default date suits a new certificate.
    kill = Fault(unit=0, family="kill", on="n1", at=SECOND, lasts=SECOND)
    first = run(declaration, schedule=[kill], time="5s", rate=20, seed=1)
    monkeypatch.setenv("PADDING", "x" * 1000)
    assert first.grade == "valid"
    assert run(first.test).record.event_log == first.record.event_log != ""


@needs_tracer
@pytest.mark.slow
def test_the_simulated_date_decides_whether_a_certificate_is_valid(declaration: str, tmp_path: Path) -> None:
    with pytest.raises(
        UsageError, match=r"certificate has expired: the run's clock shows 2099-01-01.*--date"
    ) as raised:
        run(declaration, tmp_path / "run", faults="none", seed=1, date="2099-01-01")
    assert "splitbrain check" not in raised.exconly()


@needs_tracer
@pytest.mark.slow
def test_a_trace_has_source_lines_and_no_ciphertext(
    declaration: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SPLITBRAIN_SOURCE", str(Path(__file__).parents[2] / "helpers"))
    monkeypatch.delenv("SPLITBRAIN_DATE")
    kill = Fault(unit=0, family="kill", on="n1", at=SECOND, lasts=SECOND)
    result = run(f"{declaration}:forgets", tmp_path / "run", schedule=[kill], time="4s", seed=1, trials=False)
    trace = gzip.decompress((result.directory / "trace.json.gz").read_bytes()).decode()
    assert [text in trace for text in ("TLS handshake", "TLS data", "17 03 03")] == [True, True, False]
    assert "No source lines" not in trace
    assert "def respond" in trace
