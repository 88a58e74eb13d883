"""`splitbrain serve` lists runs as they come, and serves nothing outside its directory."""

from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest
from served_runs import LINE, served

from splitbrain.bench.cli import main
from splitbrain.bench.serving.server import RunServer


@pytest.fixture
def server(tmp_path: Path) -> Iterator[RunServer]:
    with served(tmp_path / "runs") as running:
        yield running


def get(server: RunServer, path: str, host: str = "localhost") -> tuple[int, str]:
    with closing(HTTPConnection("127.0.0.1", server.server_address[1])) as connection:
        connection.request("GET", path, headers={"Host": host})
        response = connection.getresponse()
        return response.status, response.read().decode()


def test_failures_come_first_and_a_campaign_is_followed(server: RunServer, tmp_path: Path) -> None:
    rows = tmp_path / "runs" / "night" / "results.jsonl"
    rows.write_bytes(LINE[:20])
    page = get(server, "/")[1]
    assert "1 of 2 runs failed" in page
    assert page.index("default/bad/report.html") < page.index("default/good/report.html")
    rows.write_bytes(LINE * 2)
    assert "3 of 4 runs failed" in get(server, "/")[1]
    for query in ("system=raft", "cause=two+leaders"):
        page = get(server, f"/?{query}")[1]
        assert "2 of 2 runs failed" in page
        assert "report.html" not in page


def test_only_files_inside_the_directory_are_served(server: RunServer, tmp_path: Path) -> None:
    outside = tmp_path / "outside.txt"
    outside.write_text("private")
    (tmp_path / "runs" / "link").symlink_to(tmp_path)
    (tmp_path / "runs" / ".hidden").write_text("private")
    for name in ("../outside.txt", "%2e%2e%2foutside.txt", outside, "link/outside.txt", "link", ".hidden", "a%00"):
        assert get(server, f"/files/{name}")[0] == 404, name
    assert get(server, "/compare?run=../outside.txt&run=default/bad/report.html")[0] == 400
    assert get(server, "/", host="elsewhere.invalid")[0] == 403
    assert "history.jsonl" in get(server, "/files/default/bad")[1]
    assert '"invoke"' in get(server, "/files/default/bad/history.jsonl")[1]


def test_a_port_in_use_is_one_line(server: RunServer, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.run(["serve", "--port", str(server.server_address[1])]) == 254
    assert "cannot listen on 127.0.0.1" in capsys.readouterr().err
