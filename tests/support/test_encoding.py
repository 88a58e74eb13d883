"""Every reader of a user's file accepts the same encodings, and reports an undecodable file in the same words."""

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from splitbrain import SplitbrainError, load
from splitbrain.bench.applications import compose_file
from splitbrain.bench.applications.declare import system_of
from splitbrain.bench.applications.variables import read_env_file
from splitbrain.bench.cli import campaign_file
from splitbrain.bench.definition.hosts import read_hosts
from splitbrain.bench.definition.project import project_table
from splitbrain.nemesis.schedule_file import load_schedule
from splitbrain.systems.running.description import cluster_of

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def dockerfile_environment(_: Path) -> str:
    Path("compose.yaml").write_text("services: {app: {build: ., command: serve}}")
    Path("tests").mkdir()
    Path("tests/parallel_driver_ask").write_text("#!/bin/sh\n")
    Path("tests/parallel_driver_ask").chmod(0o755)
    return system_of("compose.yaml", {}, None).database.services["app"].container.environment["A"]


FILES: dict[str, tuple[str, Callable[[Path], object], object]] = {
    "history.csv": ("client,op,value,start,end\n0,write,é,1,2\n", lambda path: load(path).operations[0].input, "é"),
    "campaign.toml": ('system = "raft"\nknown = ["é"]\n', lambda path: campaign_file.read(path).known, ("é",)),
    "pyproject.toml": ('[tool.splitbrain]\nruns-dir = "é"\n', lambda _: project_table()[1], {"runs-dir": "é"}),
    "cluster.toml": (
        'client = "etcd"\n# é\nnodes = {a = "127.0.0.1:2379"}\n',
        lambda path: len(cluster_of(str(path)).nodes),
        1,
    ),
    "compose.yaml": (
        "services:\n  app: {image: a, command: é}\n",
        lambda path: compose_file.read(path, {}).services["app"].command,
        ("é",),
    ),
    ".env": ("A\nB=é\n", lambda path: read_env_file(path, {"A": "1"}), {"A": "1", "B": "é"}),
    "Dockerfile": ("FROM python\nENV A=é\n", dockerfile_environment, "é"),
    "faults.json": (
        '[{"family": "kill", "at": "1s", "lasts": "1s",\n"on": "é"}]\n',
        lambda path: load_schedule(path)[0].on,
        "é",
    ),
    "hosts": ("a\nb # é\n", read_hosts, ("a", "b")),
}
"""For each file: its text, whose second line is not ASCII, a function that reads it, and the result."""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
@pytest.mark.parametrize("name", FILES)
def test_unicode_encodings_give_the_same_result(name: str, encoding: str) -> None:
    text, read, expected = FILES[name]
    Path(name).write_text(text, encoding, newline="\r\n")
    assert read(Path(name)) == expected


@pytest.mark.parametrize("name", FILES)
def test_an_undecodable_file_is_named_with_the_remedy(name: str) -> None:
    text, read, _ = FILES[name]
    Path(name).write_text(text, "cp1252")
    with pytest.raises(SplitbrainError, match=re.escape(f"{name}:2: not UTF-8 text: save it as UTF-8")):
        read(Path(name))


def test_an_undecodable_pyproject_without_our_table_is_ignored() -> None:
    Path("pyproject.toml").write_text("# é\n", "cp1252")
    assert project_table()[1] == {}
