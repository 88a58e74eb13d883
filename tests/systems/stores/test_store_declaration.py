"""The commands, files and errors of `store`."""

import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from store_clients import site_of

from splitbrain import Command, Group, Http, Lines, Process, Redis, Test, UsageError, store
from splitbrain.bench.definition.user_files import hashes
from splitbrain.bench.runtimes.adapters.programs import find
from splitbrain.systems.stores.adapter import is_sans_io, shell_syntax_warning
from splitbrain.systems.stores.command import split_command


def adapter(command: Any = "kvd", **more: Any) -> Any:
    return store(command, **{"port": 7000, "client": Redis(), **more}).database


@pytest.mark.parametrize(
    ("arguments", "more", "expected"),
    [
        ("{name} {number:02} {index} {count}", {}, ["n2", "02", "1", "3"]),
        ("--dir={directory}/db", {}, ["--dir=/my data/n2/db"]),
        ("'{directory}/a b'", {}, ["/my data/n2/a b"]),
        ("", {"join": "-c {directory}/a '{directory}/b'"}, ["-c", "/my data/n2/a", "/my data/n2/b"]),
        ("sh -c 'ls {directory}/a'", {}, ["sh", "-c", "ls '/my data/n2'/a"]),
        ("sh -c 'ls \"{directory}/a\"'", {}, ["sh", "-c", 'ls ""\'/my data/n2\'"/a"']),
        ("{peers}", {}, ["127.0.0.1:7000,127.0.0.3:7000"]),
        ("{cluster}", {"peer": "{id}", "separator": " ", "fields": {"id": lambda s: 2 * s.number}}, ["2", "4", "6"]),
        ("{first} {first.name}", {}, ["127.0.0.1:7000", "n1"]),
        ("""'{"a": {"b": {number}}}'""", {}, ['{"a": {"b": 2}}']),
        ("""'{{"b": {number}}}'""", {}, ['{"b": 2}']),
        ("{join} data", {"join": "-j {first.name}"}, ["-j", "n1", "data"]),
    ],
)
def test_command_placeholders_are_expanded(arguments: str, more: dict[str, Any], expected: list[str]) -> None:
    assert adapter(f"kvd {arguments}", **more).commands(site_of("n2")) == [["kvd", *expected]]


def test_only_the_first_start_bootstraps_or_joins() -> None:
    joining, sites = adapter(bootstrap="-new", join="-join"), [site_of("n1"), site_of("n2")]
    assert [joining.commands(site) for site in sites] == [[["kvd", "-new"]], [["kvd", "-join"]]]
    assert [joining.commands(replace(site, is_restart=True)) for site in sites] == [[["kvd"]]] * 2


@pytest.mark.parametrize(("port", "expected"), [(0, 9002), (9001, 9002), (8080, 8080)])
def test_the_client_port_next_to_localhost_ports(port: int, expected: int) -> None:
    assert site_of("n2", port=port, localhost_ports={"n1": (9001,), "n2": (9002,)}).port == expected


def test_each_group_gets_its_own_command() -> None:
    commands = {"front": "proxy {shard}", "shard": "kvd {member} {peers}"}
    sharded = adapter(commands, groups={"front": Group(1), "shard": Group(2)}, peer="{name}")
    groups = {"n1": "front", "n2": "shard", "n3": "shard"}
    assert sharded.commands(site_of("n1", groups=groups)) == [["proxy", "n2,n3"]]
    assert sharded.commands(site_of("n3", groups=groups)) == [["kvd", "2", "n2"]]


def test_files_and_environment(tmp_path: Path) -> None:
    declared = adapter(files={"etc/{name}.conf": "port {port}", "data/": ""}, env={"ID": lambda site: site.number})
    declared.prepare(replace(site_of(), directory=tmp_path))
    assert (tmp_path / "etc/n1.conf").read_text() == "port 7000"
    assert (tmp_path / "data").is_dir()
    assert declared.environment(site_of()) == {"ID": "1"}


def test_scripts_are_found_next_to_the_declaration_but_data_is_not(tmp_path: Path) -> None:
    (tmp_path / "kv.js").touch()
    (tmp_path / "kv.db").touch()
    assert split_command("node kv.js kv.db", tmp_path) == ["node", str(tmp_path / "kv.js"), "kv.db"]


def test_a_program_on_the_path_does_not_replace_a_missing_local_one() -> None:
    with pytest.raises(UsageError, match="build"):
        find(adapter("./sh").programs, {})


def test_a_run_records_the_hash_of_the_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "kvd").touch(0o755)
    declaration = "from splitbrain import Redis, store\nsystem = store('./kvd -p {port}', port=1, client=Redis())"
    (tmp_path / "hashed_store.py").write_text(declaration)
    monkeypatch.syspath_prepend(tmp_path)
    assert hashes(Test("hashed_store:system")).keys() == {"hashed_store.py", "kvd"}


def test_a_store_without_persistence_is_never_killed() -> None:
    tolerance = store("kvd", port=1, client=Redis(), durable=False).fault_model.tolerance("server").among(3)
    assert (tolerance.kill, tolerance.power, tolerance.pause, tolerance.cut) == (0, 0, 1, True)


def test_user_code_with_io_never_runs_in_the_bench() -> None:
    assert is_sans_io(adapter())
    assert not is_sans_io(adapter(set_up=print))
    assert not is_sans_io(adapter(client=type("Own", (), {"read": print, "write": print})))
    assert not is_sans_io(adapter(groups={"cache": Group(1, database="redis"), "front": Group(1)}))


@pytest.mark.parametrize(
    ("declare", "message"),
    [
        (lambda: adapter("kvd {adress}"), "unknown field {adress}"),
        (lambda: adapter("kvd 'open"), "cannot split"),
        (lambda: adapter("ID=1 kvd"), "no shell"),
        (lambda: adapter(["kvd"]), "a string or a function"),
        (lambda: adapter({"primary": "kvd"}), "same names"),
        (lambda: adapter(peer="{peers}"), "unknown field {peers}"),
        (lambda: adapter(writes_to="primary"), "choose from n1"),
        (lambda: adapter(port=0), "pass `port`"),
        (lambda: adapter(client=Redis), "pass Http"),
        (lambda: adapter(files={"../conf": ""}), "outside"),
        (lambda: Http(write="/kv/{key}/{value}", read="GET /{key}"), "a method and a path"),
        (lambda: Lines(write="set {key}", read="get {key}"), "lacks the field {value}"),
        (lambda: Redis(cas="CAS {key} {expected} {value}"), "needs `mismatch`"),
        (lambda: Redis(missing=0), "no status codes"),
        (lambda: Redis(status="ROLE"), "pass both"),
    ],
)
def test_malformed_declarations(declare: Any, message: str) -> None:
    with pytest.raises(UsageError, match=re.escape(message)):
        declare()


def test_the_readiness_check_does_not_connect_to_a_server_without_clients() -> None:
    grouped = adapter(groups={"server": Group(2, port=7000, clients=False), "gateway": Group(1)})
    assert grouped.ready(site_of("n1", dial=lambda *_: pytest.fail("the backup got a connection")))


def test_a_store_with_a_lone_primary_gets_the_faults_of_a_store():
    groups = {"primary": Group(1), "backup": Group(2, clients=False)}
    system = store(command=dict.fromkeys(groups, "sh"), groups=groups, port=6379, client=Redis())
    assert not system.fault_model.application


@pytest.mark.parametrize(
    ("line", "operator"),
    [
        ("init ; kvd", ";"),
        ("init; kvd", ";"),
        ("kvd || true", "||"),
        ("kvd >> log", ">>"),
        ("kvd >log", ">"),
        ("kvd 2>&1", "2>&1"),
        ("kvd &>log", "&>"),
        ("find . -exec kvd ;", ";"),
    ],
)
def test_a_shell_operator_stays_an_argument_and_gets_a_warning(line: str, operator: str) -> None:
    assert adapter(line).commands(site_of("n1")) == [line.split()]
    process = Process(command=line, read="get {key}", write="set {key} {value}")
    command = Command(read=line + " {key}", write="set {key} {value}")
    for each in (adapter(line), adapter(join=line), adapter(client=process), adapter(client=command)):
        assert f"`{operator}`" in shell_syntax_warning(each)


@pytest.mark.parametrize("word", ["';'", '";"', r"\;", "'a || b 2>&1'", r'"a\" ; b"', "--peers=a;b", "/?a=1&b=2"])
def test_a_quoted_or_embedded_operator_gets_no_warning(word: str) -> None:
    assert shell_syntax_warning(adapter(f"find . -exec kvd {word}")) == ""
