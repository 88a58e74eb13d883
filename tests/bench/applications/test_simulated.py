"""Applications in the simulator. Their services and tests are shell scripts that share the volume /shared."""

import os
import sys
from pathlib import Path
from typing import Any

import pytest
from compose_files import layer, log_of, programs, save, simulated, write
from traced import needs_tracer

from splitbrain import ContractError, Fault
from splitbrain.bench.applications import mounts
from splitbrain.bench.cli import main
from splitbrain.reports.model.failure import failure_of

pytestmark = [needs_tracer, pytest.mark.slow]

IDLE = {"compose.yaml": "services: {app: {build: ., command: sleep 10000}}\nx-splitbrain: {within: 5s}"}
TOOLS = ("sh", "sleep", "cat", "id", "chown", "stat", "setpriv", "ls", "sync", "mv")


@pytest.mark.long
def test_each_prefix_runs_at_its_time(project: Path) -> None:
    note = 'echo "$(basename $0) $1" >> order'
    driver = f"note() {{ {note}; }}; note begins; sleep 0.4; note ends"
    tests = dict.fromkeys(("parallel_driver_p", "serial_driver_s", "anytime_a"), driver) | {
        "first_f": note,
        "eventually_e": f"{note}; [ $(grep -c eventually order) = 2 ]",
        "finally_z": "cat order",
        "helper_h": "echo VIOLATION",
    }
    result = simulated(project, IDLE | {f"tests/{name}": text for name, text in tests.items()}, time="3s", rate=10)
    assert result.grade == "valid"
    order = [line.split()[1:] for line in log_of(result, "adapter")]
    assert (order[0], order[-2:]) == (["first_f"], [["eventually_e"]] * 2)
    running: list[str] = []
    together = set()
    for name, step in order[1:-2]:
        together |= {name[0] + other[0] for other in running if step == "begins"}
        running.append(name) if step == "begins" else running.remove(name)
    assert "pp" in together
    assert {"as", "sa"} & together
    assert not {"ss", "sp", "ps"} & together
    assert sorted(path.name for path in project.iterdir()) == ["compose.yaml", "tests"]


def test_a_singleton_runs_once_under_faults(project: Path) -> None:
    kill = Fault(family="kill", on="app1", at="1s", lasts="1s")
    result = simulated(project, IDLE | {"tests/singleton_driver_all": "sleep 15"}, schedule=[kill], time="3s")
    [operation] = result.history.operations
    [effect] = result.record.effects
    assert (result.grade, operation.outcome) == ("valid", "ok")
    assert operation.invoked < effect.started < operation.completed


@pytest.mark.long
def test_a_test_that_fails_without_a_fault_is_a_finding(project: Path) -> None:
    result = simulated(project, IDLE | {"tests/parallel_driver_p": "[ $((ID % 10)) != 3 ]"}, rate=5)
    assert (result.grade, result.found_by) == ("invalid", ("parallel_driver_p",))


@pytest.mark.long
@pytest.mark.parametrize(("fails_at", "grade"), [(0, "valid"), (1, "valid"), (2, "invalid")])
def test_after_a_fault_a_test_may_fail_only_until_it_has_recovered(project: Path, fails_at: int, grade: str) -> None:
    """The calls are one under the fault, one to show the recovery, and one more."""
    files = IDLE | {"tests/parallel_driver_p": ":"}
    options = {"schedule": [Fault(family="kill", on="app1", at="100ms", lasts="2s")], "clients": 1, "rate": 5}
    failing = simulated(project, files, **options).history.operations[fails_at - 3].input
    assert simulated(project, files | {"tests/parallel_driver_p": f"[ $ID != {failing} ]"}, **options).grade == grade


def test_a_test_that_never_succeeded_does_not_pass(project: Path) -> None:
    tests = {"tests/singleton_driver_all": "sleep 1; echo no luck; exit 3", "tests/anytime_a": ":"}
    result = simulated(project, IDLE | tests, schedule=[Fault(family="kill", on="app1", at="500ms", lasts="1s")])
    assert result.grade == "unknown"
    assert "singleton_driver_all never succeeded: exit code 3: no luck" in result.record.sentence


@pytest.mark.long
@pytest.mark.parametrize(
    ("script", "sentence"),
    [
        ("echo VIOLATION: order $ID twice; sleep 100", "order 700003 twice"),
        ("""printf '{"antithesis_assert": {"assert_type": "always", "message": "paid", "condition": false}}' \\
            > $ANTITHESIS_OUTPUT_DIR/sdk.jsonl""", "“paid”"),
    ],
)  # fmt: skip
def test_a_driver_can_fail_the_run(project: Path, script: str, sentence: str) -> None:
    result = simulated(project, IDLE | {"tests/parallel_driver_p": f"[ $ID = 700003 ] || exit 0; {script}"})
    assert result.grade == "invalid"
    assert sentence in result.record.sentence


@pytest.mark.long
def test_services_wait_for_health_and_for_jobs(project: Path) -> None:
    compose = """
        x-app: &app {build: ., volumes: ["shared:/shared"]}
        services:
          db:
            <<: *app
            command: sh -c "sleep 3; echo db >> /shared/order; touch /tmp/up; sleep 10000"
            healthcheck: {test: [CMD, test, -e, /tmp/up]}
          migrate: {<<: *app, command: sh -c "echo migrate >> /shared/order; exit $CODE", depends_on: [db]}
          web-2:
            <<: *app
            command: sh -c "cat /shared/order; ls /tmp/up; sleep 10000"
            depends_on: {migrate: {condition: service_completed_successfully}}
        volumes: {shared: }
        x-splitbrain: {options: {CODE: ["0", "4"]}}
    """
    result = simulated(project, {"compose.yaml": compose, "tests/anytime_a": "getent hosts web-2"})
    assert result.grade == "valid"
    assert log_of(result, "web-2-1") == ["db", "migrate", "ls: cannot access '/tmp/up': No such file or directory"]
    with pytest.raises(ContractError, match="migrate failed: exit code 4"):
        simulated(project, {}, options={"CODE": "4"})


@pytest.mark.parametrize(
    ("worker", "message"),
    [
        ("sh -c 'echo no module; exit 1', restart: always", r"worker1 is in a restart loop: no module \(from"),
        ("sleep 2", "worker1 exited unexpectedly, with code 0.*once: true"),
    ],
)
def test_a_worker_that_cannot_start_is_an_error_and_no_bug(project: Path, worker: str, message: str) -> None:
    compose = f"services: {{worker: {{build: ., command: {worker}}}}}"
    with pytest.raises(ContractError, match=message):
        simulated(project, {"compose.yaml": compose, "tests/anytime_a": ":", "tests/finally_done": "false"})


@pytest.mark.parametrize("check", ["absent_program", "! absent_program | grep lost"])
def test_a_check_that_lacks_a_program_gives_no_verdict(project: Path, check: str) -> None:
    result = simulated(project, IDLE | {"tests/anytime_a": ":", "tests/eventually_e": check})
    assert result.grade == "unknown"
    assert "absent_program: not found" in result.record.sentence.replace("command ", "")


@pytest.mark.long
def test_a_healthy_service_is_awaited_until_it_listens(project: Path) -> None:
    listen = "import socket, time; time.sleep(4); held = socket.create_server(('', 5432)); time.sleep(1e4)"
    healthy = "build: ., healthcheck: {test: 'true'}"
    compose = f"""
        services:
          db: {{{healthy}, command: [{sys.executable}, -S, -c, "{listen}"], expose: [5432]}}
          job: {{build: ., command: bash -c "true>/dev/tcp/db/5432", depends_on: [db], x-splitbrain: {{once: true}}}}
          other: {{{healthy}, command: sleep 10000, expose: [9229]}}
    """
    assert simulated(project, {"compose.yaml": compose, "tests/anytime_a": ":"}).grade == "valid"


def test_a_project_has_the_files_of_its_dockerfile_and_tests_see_bound_folders(project: Path) -> None:
    files = {
        "compose.yaml": "services: {app: {build: ., volumes: ['./out:/out']}}",
        "Dockerfile": "FROM debian\nWORKDIR /app\nCOPY src/ .\nCOPY --chown=1 start /usr\nCMD sh /usr/start",
        "start": "cat word > /out/file; sleep 10000",
        "src/word": "seen",
        "tests/anytime_a": "cat out/file",
    }
    result = simulated(project, files)
    assert (result.grade, log_of(result, "adapter")[0]) == ("valid", "anytime_a: seen")
    assert not (project / "out").exists()


def image(project: Path, entry: str, **config: Any) -> None:
    files = {"etc/passwd": "root:x:0:0::/root:\napp:x:77:88::/home/app:\n", "etc/old": "", "var/data": "-> /data"}
    upper = {"etc/.wh.old": "", "entry": entry, "opt/antithesis/test/v1/main/anytime_a": "#!/bin/sh\nid -u; cat /tmp/*"}
    config = {"Entrypoint": ["sh", "/entry"], "Env": ["PATH=/bin"], "Volumes": {"/data": {}}, **config}
    save(project / "images.tar", "app:1", config, layer(programs(TOOLS) | files), layer(upper))


def test_an_image_runs_with_its_users_and_leaves_bound_folders_alone(project: Path) -> None:
    entry = """
        echo $0 $1 $PWD $HOME $(id -u):$(id -g) $(ls /etc) > /dev/stderr
        : > /data/file; chown 5:6 /data/file; stat -c %u:%g /data/file > /dev/stdout
        setpriv --reuid 9 --regid 10 --clear-groups sh -c 'echo $(id -u):$(id -g)'
        echo changed > /bound/file; echo changed > /single; echo changed > /etc/passwd; cat /bound/file
        echo '{"antithesis_setup": {}}' > $ANTITHESIS_SDK_LOCAL_OUTPUT; echo written by the service > /tmp/note
        sleep 10000
    """
    image(project, entry, User="app", WorkingDir="/home", Cmd=["word"], Volumes={"/data": {}, "/tmp": {}})
    service = "{image: 'app:1', volumes: ['./bound:/bound', './bound/file:/single']}"
    compose = f"services: {{app: {service}}}\nx-splitbrain: {{images: images.tar}}"
    result = simulated(project, {"compose.yaml": compose, "bound/file": "mine"})
    assert result.grade == "valid"
    assert log_of(result, "app1") == ["/entry word /home /home/app 77:88 passwd", "5:6", "9:10", "changed"]
    assert log_of(result, "adapter")[:2] == ["anytime_a: 77", "anytime_a: written by the service"]
    assert (project / "bound/file").read_text() == "mine"
    [passwd] = project.parent.glob("cache/splitbrain/images/*/files/etc/passwd")
    assert passwd.read_text().startswith("root:")


def test_a_power_failure_undoes_names_that_absolute_paths_have_changed(project: Path) -> None:
    entry = """
        echo '{"antithesis_setup": {}}' > $ANTITHESIS_SDK_LOCAL_OUTPUT; : > /tmp/note
        echo $(ls /data); [ -e /data/synced ] && exec sleep 10000
        : > /data/old; sleep 4; : > /data/synced; sync /data/synced /data
        : > /var/data/new; mv /data/old /var/data/moved; sleep 10000
    """
    image(project, entry, Volumes={"/data": {}, "/tmp": {}})
    compose = "services: {app: {image: 'app:1'}}\nx-splitbrain: {images: images.tar}"
    power = Fault(family="power", on="app1", at="2s", lasts="1s", delay="100ms")
    for seed in range(8):  # The seed decides how many of the unsynced changes survive.
        result = simulated(project, {"compose.yaml": compose}, schedule=[power], time="4s", seed=seed)
        left = log_of(result, "app1")[-1]
        assert left in ("old synced", "new old synced", "moved new synced")
        if left == "old synced":
            return
    pytest.fail("no power failure undid both changes")


@pytest.mark.servers
@pytest.mark.long
def test_the_example_loses_a_job_replays_and_passes_after_the_fix(project: Path, installed: Any) -> None:
    installed("redis")
    assert main.run(["new", ".", "--kind", "compose"]) == 0
    kills = [Fault(family="kill", on="worker1", at=f"{1000 + 450 * each}ms", lasts="200ms") for each in range(4)]
    result = simulated(project, {}, schedule=kills, time="3s", rate=5)
    assert "was accepted, and never done" in result.record.sentence
    assert main.run(["replay", str(result.directory)]) == 1
    assert simulated(project, {}, schedule=kills, time="3s", rate=5, options={"REMOVE": "after"}).grade == "valid"


@pytest.mark.servers
def test_a_bundled_workload_checks_a_database_of_the_file(project: Path, installed: Any) -> None:
    installed("redis")
    compose = "services: {cache: {image: redis, command: --requirepass secret}}"
    kill = Fault(family="kill", on="cache1", at="1s", lasts="200ms")
    result = simulated(project, {"compose.yaml": compose}, workload="set", schedule=[kill], rate=10)
    assert result.grade == "invalid"
    assert failure_of(result).anomaly == "lost"


def test_a_folder_that_cannot_be_copied_is_not_written(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Linux puts no overlay on a folder with mounts below it. Then /tmp is empty, and other folders are read-only."""
    real, programs_folder = mounts._file_systems(), project.parent / "programs"
    monkeypatch.setattr(mounts, "_file_systems", lambda: real | {"/tmp/stick": "vfat", "/usr/stick": "vfat"})
    write(programs_folder, {"tests/greet": "echo hello"})
    monkeypatch.setenv("PATH", f"{programs_folder}/tests:{os.environ['PATH']}")
    service = (
        f"sh -c 'greet; touch /tmp/own {programs_folder}/new; ls /tmp/own; test -w /usr || echo kept; sleep 10000'"
    )
    compose = f'services: {{app: {{build: ., command: "{service}"}}}}'
    result = simulated(project, {"compose.yaml": compose, "tests/anytime_a": ":"})
    assert log_of(result, "app1") == ["hello", "/tmp/own", "kept"]
    assert not (programs_folder / "new").exists()


@pytest.mark.long
def test_time_based_uuids_do_not_depend_on_earlier_runs(project: Path) -> None:
    """libuuid keeps a counter in a file of the machine. Celery makes such a UUID when it starts."""
    pytest.importorskip("_uuid")
    command = [sys.executable, "-uSc", "import time, uuid; print(uuid.uuid1()); time.sleep(100)"]
    service = f"{{build: ., command: {command}, volumes: ['./state:/var/lib/libuuid']}}"
    files = {"compose.yaml": f"services: {{app: {service}}}", "tests/anytime_a": ":"}

    def printed(counter: str) -> list[str]:
        state = {"state/clock.txt": f"clock: {counter} tv: 0000001914621398 00409314 adj: 00000000\n"}
        return log_of(simulated(project, files | state, directory=project.parent / counter), "app1")

    [first] = printed("1e28")
    assert printed("0123") == [first]
