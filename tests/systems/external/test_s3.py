"""The client for S3, against a small store on loopback."""

import hashlib
import socket
import ssl
import threading
from contextlib import closing, nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import pytest
from certificates import create_certificate
from msgspec.structs import replace

from splitbrain import Invocation, Refused, Test, Unknown, UsageError, run
from splitbrain.bench.cli.main import run as command
from splitbrain.systems.running.clients import client_named, sites_of
from splitbrain.systems.running.description import cluster_of
from splitbrain.systems.running.names import public

pytestmark = pytest.mark.real_time

pytest.importorskip("botocore")


class Handler(BaseHTTPRequestHandler):
    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            self.server.requests.append((self.command, self.path, self.headers))
            status, content = self.server.answer(self.command, urlsplit(self.path), self.headers, body)
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.send_header("ETag", self.server.tag(body if self.command == "PUT" else content))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = do_HEAD = do_POST = do_CONNECT = answer  # noqa: N815

    def log_message(self, *_):
        pass


class Store(ThreadingHTTPServer):
    """`salt` makes tags that are no MD5 of the content. Writes are carried out and then answered with `failure`.

    With `like_ceph`, a conditional delete of a missing object succeeds.
    """

    salt, conditions, failure, like_ceph = b"", True, None, False

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.objects, self.requests, self.lock = {}, [], threading.Lock()
        self.place = f"127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()

    def tag(self, content):
        return f'"{hashlib.md5(self.salt + content).hexdigest()}"'

    def answer(self, method, url, headers, body):
        key = url.path.removeprefix("/shop/")
        if "list-type" in url.query:
            keys = [each for each in self.objects if each.startswith(parse_qs(url.query)["prefix"][0])]
            return 200, f"<R>{''.join(f'<Contents><Key>{each}</Key></Contents>' for each in keys)}</R>".encode()
        if method == "GET":
            return (200, self.objects[key]) if key in self.objects else error(404, "NoSuchKey")
        tag = self.tag(self.objects[key]) if key in self.objects else None
        if method == "DELETE" and self.like_ceph and tag is None:
            return 204, b""
        if self.conditions and (headers.get("If-Match", tag) != tag or ("If-None-Match" in headers and tag)):
            return error(412, "PreconditionFailed")
        if method == "DELETE":
            self.objects.pop(key, None)
            return 204, b""
        self.objects[key] = body
        return self.failure or (200, b"")


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>no</Message></Error>".encode()


@pytest.fixture
def store():
    with closing(Store()) as server:
        yield server


def invoke(url, f, value=None, key="x", **options):
    (site,) = sites_of(cluster_of(url), "run", 30.0, options)
    with closing(client_named("s3").connect(site)) as connection:
        return connection.invoke(Invocation(operation=0, process=0, f=f, key=key, input=value, time=0))


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["strict", "defaults"])
@pytest.mark.parametrize("login", ["", "given:secret@"])
def test_the_driver_ignores_its_environment(store, login, driver, tmp_path, monkeypatch):
    resolve, sought = socket.getaddrinfo, set()

    def only_the_store(host, port, *others, **named):
        """Every connection begins here, so none can leave the test."""
        sought.add(f"{host}:{port}")
        assert sought == {store.place}
        return resolve(host, port, *others, **named)

    monkeypatch.setattr(socket, "getaddrinfo", only_the_store)
    with closing(Store()) as trap:
        elsewhere = f"http://{trap.place}"
        (tmp_path / ".aws").mkdir()
        for name in ("config", "credentials"):
            (tmp_path / ".aws" / name).write_text("[a file that botocore cannot parse")
        places = "AWS_ENDPOINT_URL AWS_ENDPOINT_URL_S3 AWS_EC2_METADATA_SERVICE_ENDPOINT HTTP_PROXY http_proxy"
        variables = {
            **dict.fromkeys([*places.split(), "AWS_CONTAINER_CREDENTIALS_FULL_URI"], elsewhere),
            **dict.fromkeys(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"), "foreign"),
            **dict.fromkeys(("AWS_PROFILE", "AWS_DEFAULT_REGION"), "foreign"),
            "HOME": str(tmp_path),
            "AWS_CONFIG_FILE": str(tmp_path / ".aws/config"),
            "AWS_DEFAULTS_MODE": "auto",
            "AWS_USE_FIPS_ENDPOINT": "true",
            "NO_PROXY": "",
            "no_proxy": "",
        }
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        invoke(f"s3://{login}{store.place}/shop", "write", 1, driver=driver)
    assert sought == {store.place}
    ((_, path, headers),) = store.requests
    assert path == "/shop/run/x"
    assert "foreign" not in str(headers)
    assert ("Credential=given/" in headers["Authorization"]) if login else "Authorization" not in headers


@pytest.mark.slow
@pytest.mark.parametrize("salt", [b"", b"encrypted"])
def test_compare_and_set_does_not_depend_on_the_form_of_tags(store, salt):
    store.salt, url = salt, f"s3://{store.place}/shop"
    answers = [invoke(url, "cas", pair) for pair in ((1, 2), (None, 1), (None, 2), (3, 4), (1, 5))]
    assert answers == [False, True, False, False, True]
    assert invoke(url, "read") == 5


@pytest.mark.slow
def test_objects_are_returned_with_their_tags(store):
    url = f"s3://{store.place}/shop"
    tag = invoke(url, "create", 1)
    assert invoke(url, "get") == (1, tag) == (1, hashlib.md5(b"1").hexdigest())
    refused = ("create", 2), ("put-if", ("other", 2)), ("delete-if", "other")
    assert [invoke(url, *each) for each in refused] == [False] * 3
    assert invoke(url, "delete-if", invoke(url, "put-if", (tag, 3))) is None
    assert invoke(url, "get") is None


@pytest.mark.slow
@pytest.mark.parametrize(("failure", "outcome"), [((500, "InternalError"), Unknown), ((403, "AccessDenied"), Refused)])
def test_a_write_is_sent_once(store, failure, outcome):
    store.failure = error(*failure)
    with pytest.raises(outcome, match=failure[1]):
        invoke(f"s3://{store.place}/shop", "write", 1)
    assert len(store.requests) == 1


@pytest.mark.slow
@pytest.mark.parametrize(("f", "value"), [("create", 1), ("cas", (None, 1))])
def test_a_failed_condition_after_a_retry_is_indeterminate(store, f, value):
    store.failure = error(500, "InternalError")
    with pytest.raises(Unknown, match=r"PreconditionFailed.*after a retry"):
        invoke(f"s3://{store.place}/shop", f, value, driver="defaults")
    assert store.objects == {"run/x": b"1"}
    assert invoke(f"s3://{store.place}/shop", f, value, driver="defaults") is False


@pytest.mark.slow
def test_a_conditional_delete_is_indeterminate_if_it_succeeds_for_missing_objects(store):
    store.like_ceph, url = True, f"s3://{store.place}/shop"
    with pytest.raises(Unknown, match="deleted or missing"):
        invoke(url, "delete-if", "tag")
    invoke(url, "create", 1)
    assert invoke(url, "delete-if", "other") is False
    assert invoke(url, "delete") is None


@pytest.mark.slow
def test_the_set_has_only_the_elements_of_its_run(store):
    store.objects, url = {"other/elements/1": b"1"}, f"s3://{store.place}/shop"
    for element in (10, 2):
        invoke(url, "add", element, key=None)
    assert invoke(url, "read", key=None) == (2, 10)


def test_a_session_token_is_a_secret():
    assert public("s3://key:secret@host/shop?token=secret") == "s3://key@host/shop"


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(("conditions", "grade"), [(True, "valid"), (False, "invalid")])
@pytest.mark.parametrize("workload", ["objects", "register"])
def test_a_store_that_ignores_conditions_is_found(store, conditions, grade, workload):
    store.conditions, store.objects = conditions, {"other": b"1"}
    test = Test(system=f"s3://{store.place}/shop", seed=1, faults="none", operations=100, clients=2, timeout=20 * 10**9)
    record = run(replace(test, workload=workload)).record
    assert record.grade == grade, record.sentence
    assert store.objects == {"other": b"1"}


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    folder = tmp_path_factory.mktemp("certificates")
    create_certificate(folder, "local", address="127.0.0.1")
    create_certificate(folder, "other")
    return folder


def server_context(certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate)
    return context


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    ("presented", "query", "variables", "is_trusted"),
    [
        ("local", "ca=local.crt", {}, True),
        ("local", "tls=on", {"SSL_CERT_FILE": "local.crt"}, True),
        ("local", "tls=on", {"AWS_CA_BUNDLE": "local.crt"}, False),
        ("local", "ca=other.crt", {"SSL_CERT_FILE": "local.crt"}, False),
        ("local", "tls=ca&ca=other.crt", {}, False),
        ("other", "ca=other.crt", {}, False),
        ("other", "tls=ca&ca=other.crt", {}, True),
        ("other", "tls=ca", {"SSL_CERT_FILE": "other.crt"}, True),
        ("other", "tls=unverified", {}, True),
    ],
)
def test_the_tls_settings_decide_which_server_is_trusted(
    certificates, presented, query, variables, is_trusted, monkeypatch
):
    monkeypatch.chdir(certificates)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with closing(Store(server_context(f"{presented}.pem"))) as store:
        with nullcontext() if is_trusted else pytest.raises(Refused, match="CERTIFICATE_VERIFY_FAILED"):
            invoke(f"s3s://key:secret@{store.place}/shop?{query}", "read")
        assert len(store.requests) == is_trusted


@pytest.mark.slow
def test_a_client_certificate_is_presented(certificates, monkeypatch):
    monkeypatch.chdir(certificates)
    context = server_context("local.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations("other.crt")
    with closing(Store(context)) as store:
        invoke(f"s3s://key:secret@{store.place}/shop?ca=local.crt&cert=other.crt&key=other.key", "read")
        assert len(store.requests) == 1


@pytest.mark.slow
def test_a_missing_extra_is_named_and_disturbs_nothing_else(monkeypatch, capsys):
    monkeypatch.setattr("splitbrain.systems.external.catalogue.find_spec", lambda name: None)
    for name in ("s3", "s3://127.0.0.1/shop"):
        with pytest.raises(UsageError, match=r"s3 needs botocore: pip install 'splitbrain\[s3\]'"):
            run(Test(system=name, seed=1))
    assert command(["list", "systems"]) == 0
    printed = capsys.readouterr()
    assert "splitbrain[mongodb]" in printed.out
    assert printed.err == ""
