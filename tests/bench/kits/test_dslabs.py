"""The dslabs kit, on a stand-in for the framework and its labs."""

import json
import re
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import UsageError, load
from splitbrain.bench.cli.new import command as new
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.kits.dslabs import detect

STAND_IN = Path(__file__).with_name("stand_ins") / "dslabs"
COMMONS_LANG = Path("/usr/share/java/commons-lang3.jar")
FAULTS = [
    {"family": "packets.delay", "on": "all", "at": 0, "lasts": "1s", "delay": "150ms"},
    {"family": "packets.reset", "on": "all", "at": "1s", "lasts": "1s", "rate": 0.2},
    {"family": "partition", "shape": "isolate-fully", "on": "one", "at": "2s", "lasts": "1500ms"},
]
"""The delay exceeds the clients' retry interval, so requests arrive twice with any seed."""

needs_java = pytest.mark.skipif(
    not (shutil.which("javac") and COMMONS_LANG.exists()), reason="needs a JDK and libcommons-lang3-java"
)


def install(project: Path) -> Path:
    shutil.copytree(STAND_IN, project, dirs_exist_ok=True)
    assert new.callback(project, "dslabs") == 0
    (project / "faults.json").write_text(json.dumps(FAULTS))
    return project


def touch(project: Path, *names: str) -> None:
    for name in names:
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).touch()


def splitbrain(project: Path, arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "splitbrain", *arguments.split()]
    return subprocess.run(command, cwd=project, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def run_lab(project: Path, lab: str, options: str) -> subprocess.CompletedProcess[str]:
    return splitbrain(project, f"run splitbrain_{lab}.py --seed 1 --clients 2 --time 4s --no-shrink {options}")


@pytest.fixture(scope="module")
def compiled(tmp_path_factory: pytest.TempPathFactory) -> Path:
    project = install(tmp_path_factory.mktemp("dslabs"))
    shutil.copy(COMMONS_LANG, project)
    javac = ["javac", "-J-XX:TieredStopAtLevel=1", "-cp", f"{COMMONS_LANG}:out/src", "-d", "out/src"]
    subprocess.run([*javac, *project.glob("**/dslabs/*/*.java")], cwd=project, check=True)
    subprocess.run([*javac, "-source", "8", *project.glob("labs/*/src/splitbrain/*.java")], cwd=project, check=True)
    return project


@pytest.fixture
def project(compiled: Path, tmp_path: Path) -> Path:
    return shutil.copytree(compiled, tmp_path / "my labs")


@pytest.mark.parametrize(
    ("root", "store", "paxos"),
    [
        ("", "labs/lab1-clientserver/src", "labs/lab3-paxos/src"),
        ("", "labs/lab2-clientserver/src", "labs/lab4-paxos/src"),
        ("", "src/main/java", "src/main/java"),
        ("course", "course/labs/lab1/src", "course/labs/lab3/src"),
    ],
)
def test_files_follow_the_layout(tmp_path: Path, root: str, store: str, paxos: str) -> None:
    touch(tmp_path, f"{store}/dslabs/kvstore/KVStore.java", f"{paxos}/dslabs/paxos/PaxosServer.java")
    files = detect(tmp_path).files
    assert {path.parent for path in files if path.suffix == ".java"} == {Path(store, "splitbrain")}
    declarations = {path for path in files if path.suffix == ".py"}
    assert declarations == {Path(root, "splitbrain_dslabs.py"), Path(root, "splitbrain_paxos.py")}


def test_labs_with_empty_handlers_are_left_out(tmp_path: Path) -> None:
    shutil.copytree(STAND_IN, tmp_path, dirs_exist_ok=True)
    stub = "void handleRequest(Request m, Address from) {\n  // reply(m);\n  /* later */ }\n"
    next(tmp_path.rglob("PBServer.java")).write_text(stub + "void handleOwn(Own m, Address from) { reply(m); }")
    next(tmp_path.rglob("ShardStoreServer.java")).write_text(stub)
    installation = detect(tmp_path)
    assert installation.notes == [
        "splitbrain_sharded.py: the message handlers in ShardStoreServer.java are still empty"
    ]
    assert Path("splitbrain_sharded.py") not in installation.files

    for server in tmp_path.rglob("P*Server.java"):
        server.write_text(stub)
    with pytest.raises(UsageError, match="no lab to test yet"):
        detect(tmp_path)


def test_the_host_is_listed_as_one_folder(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    install(tmp_path)
    assert re.search(r": labs/all/src/splitbrain/ \(\d+ files\), splitbrain_dslabs.py, ", capsys.readouterr().out)


@pytest.mark.skipif(sys.platform == "win32", reason="the separator differs")
@pytest.mark.parametrize("classes", ["out/src", "build/classes/java/labs", ".idea-out/production/my labs", "bin"])
def test_classpath_of_each_build_tool(tmp_path: Path, classes: str) -> None:
    install(tmp_path)
    touch(tmp_path, f"{classes}/splitbrain/Host.class", "jars/framework.jar", "jars/framework-sources.jar")
    classpath = runpy.run_path(str(tmp_path / "splitbrain_dslabs.py"))["classpath"]
    assert str(classpath(None)) == f"{tmp_path / classes}:{tmp_path}/jars/framework.jar"


@needs_java
@needs_tracer
@pytest.mark.slow
class TestRuns:
    def test_uncompiled_host_gets_one_line(self, tmp_path: Path) -> None:
        done = run_lab(install(tmp_path), "paxos", "-q")
        assert done.returncode == BAD_INPUT
        (line,) = done.stdout.splitlines()
        assert line.startswith("splitbrain: the dslabs host is not compiled: run make")

    @pytest.mark.long_except("paxos")
    @pytest.mark.sample
    @pytest.mark.parametrize("lab", ["primary_backup", "paxos", "sharded"])
    def test_correct_store_passes(self, project: Path, lab: str) -> None:
        done = run_lab(project, lab, "--servers 2 --faults faults.json")
        assert done.returncode == 0, done.stdout
        assert bool(re.search(r"\d\d of \d+ log entries compared", done.stdout)) == (lab == "paxos")
        roles = json.loads((project / "runs/latest/servers.json").read_text())["roles"]
        assert sorted(span["role"] for span in roles) == (["follower", "leader"] if lab == "primary_backup" else [])

    @pytest.mark.long
    @pytest.mark.parametrize(
        ("bug", "exit_code", "message"),
        [
            ("no-op-replaces-command", 1, r"index 5 has two commands: `\w+ .+` on n2, then `no client command` on n1"),
            ("command-is-stub", 0, "log check incomplete on n1 n2: .* showed no chosen Get"),
            ("status-throws", 0, "log check incomplete on n1 n2: .*UnsupportedOperationException"),
        ],
        ids=["conflict", "stub", "exception"],
    )
    def test_logs_are_compared_if_they_can_be_read(self, project: Path, bug: str, exit_code: int, message: str) -> None:
        touch(project, f"out/src/{bug}")
        done = run_lab(project, "paxos", "--servers 2 --faults none")
        assert done.returncode == exit_code, done.stdout
        assert re.search(message, " ".join(done.stdout.split())), done.stdout

    @pytest.mark.long
    def test_a_handout_without_the_log_methods_passes_with_a_caveat(self, project: Path) -> None:
        server = next(project.rglob("PaxosServer.java"))
        server.write_text(re.sub(r"\b(status|firstNonCleared|lastNonEmpty)\(", r"own_\1(", server.read_text()))
        subprocess.run(["javac", "-cp", f"{COMMONS_LANG}:out/src", "-d", "out/src", server], cwd=project, check=True)
        done = run_lab(project, "paxos", "--servers 2 --faults none")
        assert done.returncode == 0, done.stdout
        assert re.search("log check incomplete on n1 n2: there is no method .*status", " ".join(done.stdout.split()))
        assert "entries compared" not in done.stdout

    @pytest.mark.long
    @pytest.mark.parametrize(("replaces_clients", "exit_code"), [(False, 0), (True, 1)])
    def test_a_server_may_wait_for_a_client_that_timed_out(
        self, project: Path, replaces_clients: bool, exit_code: int
    ) -> None:
        """The wait outlasts two timeouts. A late response that was taken for the next would fail the check."""
        touch(project, "out/src/awaits-retry")
        if replaces_clients:
            settings = project / "splitbrain_dslabs.py"
            settings.write_text(settings.read_text().replace("replaces_clients=False", "replaces_clients=True"))
        options = "--servers 1 --clients 1 --keys 1 --timeout 2s --time 8s --faults none"
        done = run_lab(project, "primary_backup", options)
        assert done.returncode == exit_code, done.stdout
        assert sum(op.outcome != "ok" for op in load(project / "runs/latest").operations) >= 2
        assert ("time out are replaced" in " ".join(done.stdout.split())) == replaces_clients

    @pytest.mark.long
    def test_an_exception_in_a_constructor_is_a_saved_failure(self, project: Path) -> None:
        touch(project, "out/src/constructor-throws")
        done = run_lab(project, "primary_backup", "--servers 1 --stop-on-violation")
        assert done.returncode == 1, done.stdout
        explanation = splitbrain(project, "explain").stdout
        assert "IllegalStateException: no view" in explanation
        assert "Labs.java" not in explanation

    @pytest.mark.sample
    def test_duplicate_append_is_found_and_messages_name_their_line(self, project: Path) -> None:
        touch(project, "out/src/no-deduplication")
        done = run_lab(project, "primary_backup", "--servers 1 --keys 1 --faults faults.json")
        assert done.returncode == 1, done.stdout
        line = re.search(r"PBServer.java:(\d+) Reply", splitbrain(project, "explain --all").stdout)[1]
        source = next(project.rglob("PBServer.java")).read_text().splitlines()
        assert "send(store.execute(" in source[int(line) - 1]

    @pytest.mark.long
    def test_shard_moves_expose_lost_data_without_faults(self, project: Path) -> None:
        touch(project, "out/src/empty-shard")
        done = run_lab(project, "sharded", "--servers 1 --faults none")
        assert done.returncode == 1, done.stdout

    @pytest.mark.long
    def test_a_shard_master_that_rejects_moves_does_not_pass(self, project: Path) -> None:
        touch(project, "out/src/rejected-move")
        done = run_lab(project, "sharded", "--servers 1 --clients 1 --faults none")
        assert done.returncode == 1, done.stdout
        assert "rejected a valid Move" in done.stdout

    @pytest.mark.long
    @pytest.mark.parametrize("lab", ["primary_backup", "paxos", "sharded"])
    def test_search_raises_no_false_alarm(self, project: Path, lab: str) -> None:
        done = splitbrain(project, f"run splitbrain_{lab}.py --seed 1 --seeds 3 --until-failure -j 1")
        assert done.returncode == 0, done.stdout
