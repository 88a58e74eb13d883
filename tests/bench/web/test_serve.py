"""`splitbrain serve` lists runs as they come, and serves nothing outside its directory."""

import shutil
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import msgspec
import pytest
from served_runs import LINE, ROW, served

from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.web.index import MAX_LISTED
from splitbrain.bench.web.server import RunServer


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
        assert "default/bad/report.html" not in page
        assert "default/good/report.html" not in page


def test_runs_are_grouped_by_campaign_and_failure(server: RunServer, tmp_path: Path) -> None:
    weak = msgspec.structs.replace(ROW, options=(("w", "1"),))
    valid = msgspec.structs.replace(ROW, grade="valid", cause="", options=(("w", "majority"),))
    rows = [msgspec.structs.replace(row, seed=seed) for row, n in ((weak, 3), (valid, 700)) for seed in range(n)]
    (tmp_path / "runs" / "night" / "results.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(rows))
    shutil.copytree(tmp_path / "runs" / "default" / "bad", tmp_path / "runs" / "replay" / "bad")
    single, night = sorted(server.index.listing("", "")["sections"], key=lambda section: section.name)
    assert [(each.system, each.options, each.failures, each.runs) for each in night.failures] == [("raft", "w=1", 3, 3)]
    assert (night.passed, len(night.runs)) == (700, 3 + MAX_LISTED)
    assert [(each.system, each.options, each.failures) for each in single.failures] == [
        ("ping_pong", "bug previous-ping", 2)
    ]
    assert [run.kind.grade for run in single.runs] == ["invalid", "invalid", "valid"]
    assert '<a href="/"' in get(server, "/files/default/bad/report.html")[1]


def test_passing_runs_are_listed_with_their_mode_and_without_empty_parts(server: RunServer, tmp_path: Path) -> None:
    rows = [msgspec.structs.replace(ROW, grade="valid", cause="", world=world) for world in ("local", "simulated")]
    (tmp_path / "runs" / "night" / "results.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(rows))
    page = get(server, "/?system=raft")[1]
    assert all(part in page for part in ("2 passed</small>", "<td>real</td>", "<td>simulated</td>"))
    assert "Failure</button>" not in page
    assert page.count("<h2>") == 1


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
    assert main.run(["serve", "--port", str(server.server_address[1])]) == BAD_INPUT
    assert "cannot listen on 127.0.0.1" in capsys.readouterr().err
