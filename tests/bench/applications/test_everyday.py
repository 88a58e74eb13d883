"""The faults of an ordinary day, and the rules of Docker and Antithesis. The judge is what real programs see."""

import sys
from pathlib import Path
from typing import Any

import pytest
from compose_files import log_of, simulated
from traced import needs_tracer

from splitbrain import ContractError, Fault, Trigger, UsageError, run
from splitbrain.support.units import SECOND

pytestmark = [needs_tracer, pytest.mark.slow]

STORE = f"store: {{build: ., command: {sys.executable} -uS store.py, expose: [80]}}"
IDLE = "app: {build: ., command: sleep 10000}"
PROGRAMS = {
    "store.py": """
        import select, socket
        sockets, paths = [listener := socket.create_server(("", 80))], []
        while True:
            for each in select.select(sockets, [], [])[0]:
                if each is listener:
                    sockets.append(listener.accept()[0])
                    continue
                sockets.remove(each)
                try:
                    with each, each.makefile() as lines:
                        path = next(lines).split()[1]
                        next(lines)
                        each.send(b"HTTP/1.0 %d .\\r\\n\\r\\n" % (409 if path in paths else 200))
                        paths.append(path)
                        print(path)
                except (OSError, StopIteration):
                    pass
    """,
    "post": """
        exec 3<>/dev/tcp/store/80 && env printf 'POST /%s HTTP/1.0\\r\\n\\r\\n' $1 >&3 && read -r _ status _ <&3
        [ "$status" = 200 ]
    """,
    "tests/parallel_driver_post": "bash post orders/$ID",
}
"""The store logs each path, and refuses one that it has seen."""


def with_store(project: Path, *services: str, files: dict[str, str] | None = None, **options: Any) -> Any:
    compose = {"compose.yaml": f"services: {{{', '.join((STORE, *services))}}}"}
    return simulated(project, PROGRAMS | compose | (files or {}), **{"rate": 8} | options)


@pytest.mark.long
def test_delayed_request_is_overtaken_reproducibly(project: Path) -> None:
    result = with_store(project, schedule=[Fault(family="requests.delay", type="*", at=0, lasts="3s", delay="1s")])
    [late] = [each for each in result.history.operations if each.completed - each.invoked >= SECOND]
    log = log_of(result, "store1")
    assert (result.grade, late.outcome, result.record.effects[0].kind) == ("valid", "ok", "POST /orders/#")
    assert log.index(f"/orders/{late.input}") > log.index(f"/orders/{late.input + 1}")
    assert run(result.test).history.operations == result.history.operations


@pytest.mark.long
@pytest.mark.parametrize("shape", ["requests", "replies"])
def test_only_a_request_whose_response_is_lost_has_happened(project: Path, shape: str) -> None:
    result = with_store(project, schedule=[Fault(family="requests.loss", shape=shape, at=0, lasts="2s")])
    [lost] = [each for each in result.history.operations if each.outcome != "ok"]
    assert "reset by peer" in lost.error
    assert (f"/orders/{lost.input}" in log_of(result, "store1")) == (shape == "replies")


@pytest.mark.long
def test_a_kill_comes_while_the_caller_waits(project: Path) -> None:
    worker = "worker: {build: ., command: bash work, depends_on: [store]}"
    work = "while sleep 0.5; do n=$RANDOM; bash post jobs/$n; echo /jobs/$n; done"
    hold = Fault(family="requests.delay", type="POST /jobs", shape="replies", at=0, lasts="2s", delay="200ms")
    kill = Fault(family="kill", on="trigger", at=Trigger(moment="caught", follows=0), lasts="100ms")
    result = with_store(project, worker, files={"work": work}, schedule=[hold, kill])
    done = [each for each in log_of(result, "store1") if "jobs" in each]
    assert len({*done[:-1]} - {*log_of(result, "worker1")}) == 1


@pytest.mark.parametrize(
    ("needs", "log"), [(2, "up asked done up"), pytest.param(9, "up asked up", marks=pytest.mark.long)]
)
def test_a_deployment_grants_each_replica_its_grace_period_in_turn(project: Path, needs: int, log: str) -> None:
    keys = "scale: 2, stop_signal: SIGUSR1, stop_grace_period: 3s, x-splitbrain: {faults: [deploy]}"
    files = {
        "compose.yaml": f"services: {{app: {{build: ., command: sh serve, {keys}}}}}",
        "serve": f"trap 'echo asked; sleep {needs}; echo done; kill $!; exit' USR1; echo up; sleep 10000 & wait",
        "tests/anytime_a": ":",
    }
    result = simulated(project, files, faults="deploy", time="20s", rate=1)
    first, second = result.record.effects
    assert (result.grade, log_of(result, "app1"), log_of(result, "app2")) == ("valid", log.split(), log.split())
    assert first.started + min(needs, 3) * SECOND <= first.stopped < second.started


FIRST_START = [Fault(family="kill", on="trigger", at=Trigger(moment="first_start"), lasts="100ms")]
JOB = "setup: {build: ., command: sh migrate, depends_on: [store], x-splitbrain: {once: true}}"
SERVER = "setup: {build: ., command: sh -ec '. ./migrate; sleep 999', depends_on: [store], healthcheck: {test: cat ok}}"


@pytest.mark.long
@pytest.mark.parametrize("service", [JOB, SERVER], ids=["job", "server"])
@pytest.mark.parametrize(("ending", "grade"), [("exit 1", "crashed"), (":", "valid")])
def test_a_migration_must_survive_a_kill(project: Path, service: str, ending: str, grade: str) -> None:
    migrate = f"bash post table || {ending}; bash post version; touch ok"
    result = with_store(project, service, files={"migrate": migrate}, schedule=FIRST_START)
    assert (result.grade, log_of(result, "store1")[:2]) == (grade, ["/table", "/table"])
    assert ("in its first start, after POST /table" in result.explain()) == (grade == "crashed")


@pytest.mark.long
def test_a_start_that_fails_without_the_kill_too_is_not_a_bug(project: Path) -> None:
    with pytest.raises(ContractError, match="setup failed: exit code 3"):
        with_store(project, JOB, files={"migrate": "bash post table; exit 3"}, schedule=FIRST_START)


@pytest.mark.long
def test_tests_that_never_pass_blame_the_kill_only_if_they_pass_without_it(project: Path) -> None:
    files = {"migrate": "if bash post table; then touch /out/done; fi", "tests/parallel_driver_post": "[ -e out/done ]"}
    job = JOB.replace("build: .", "build: ., volumes: ['./out:/out']")
    assert with_store(project, job, files=files, schedule=FIRST_START, clients=1).grade == "invalid"
    with pytest.raises(UsageError, match="before any fault, no operation succeeded"):
        with_store(project, job, files=files | {"migrate": "bash post table; :"}, schedule=FIRST_START, clients=1)


@pytest.mark.long
@pytest.mark.parametrize("last", ["true", "false"])
def test_faults_fall_into_a_short_suite_unless_it_fails_by_itself(project: Path, last: str) -> None:
    suite = f"for step in $(seq 30); do bash post $step; done; {last}"
    files = {name: text for name, text in PROGRAMS.items() if "tests/" not in name}
    files |= {"compose.yaml": f"services: {{{STORE}}}", "tests/singleton_driver_all": suite}
    result = simulated(project, files, faults="swarm", time=None)
    [operation] = result.history.operations
    inside = [each for each in result.record.effects if each.count and each.started < operation.completed]
    assert (result.grade, bool(inside)) == (("valid", True) if last == "true" else ("invalid", False))


@pytest.mark.parametrize(("timeout", "grade"), [pytest.param(None, "valid", marks=pytest.mark.long), ("5s", "unknown")])
def test_finally_runs_only_if_no_driver_was_cut_short(project: Path, timeout: str | None, grade: str) -> None:
    files = {
        "compose.yaml": f"services: {{{IDLE}}}",
        "tests/parallel_driver_p": "echo >> begun; [ $ID != 700003 ] || sleep 15; echo >> ended",
        "tests/finally_all": "cmp begun ended",
    }
    result = simulated(project, files, timeout=timeout, rate=8)
    assert result.grade == grade
    assert ("finally_all did not run" in result.record.sentence) == (grade == "unknown")


@pytest.mark.long
@pytest.mark.parametrize(
    ("ending", "is_checked"),
    [
        ("echo it took too long; exit 1", True),
        ("missing-program; sleep 15", False),
    ],
)
def test_output_does_not_decide_whether_a_driver_was_aborted(project: Path, ending: str, is_checked: bool) -> None:
    files = {
        "compose.yaml": f"services: {{{IDLE}}}",
        "tests/parallel_driver_p": f"[ $ID != 700003 ] || {{ {ending}; }}",
        "tests/finally_all": "echo ledger differs; false",
    }
    result = simulated(project, files, timeout="5s", rate=8)
    assert ("ledger differs" in repr(result.record)) == is_checked


@pytest.mark.long
def test_a_slow_driver_is_not_a_failure_to_recover(project: Path) -> None:
    files = {"compose.yaml": f"services: {{{IDLE}}}\nx-splitbrain: {{within: 5s}}", "tests/serial_driver_s": "sleep 12"}
    assert simulated(project, files).grade == "valid"


@pytest.mark.long
def test_a_test_can_ask_for_a_quiet_period(project: Path) -> None:
    quiet = "sleep 1; $ANTITHESIS_STOP_FAULTS 5; sleep 2; bash post quiet || echo VIOLATION"
    files = {"tests/parallel_driver_post": f"[ $ID = 700003 ] || exit 0; {quiet}"}
    kills = [Fault(family="kill", on="store1", at=at, lasts="9s") for at in ("100ms", "3500ms", "10s")]
    result = with_store(project, files=files, schedule=kills, time="12s", rate=4)
    assert (result.grade, [each.count for each in result.record.effects]) == ("valid", [1, 0, 1])


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "script"), [("eventually_e", "[ -e tried ] || ! touch tried"), ("anytime_a", "[ $ID != 700005 ]")]
)
def test_antithesis_tests_are_not_retried(project: Path, name: str, script: str) -> None:
    service = "app: {build: ., command: sleep 10000, volumes: ['./own/tests:/opt/antithesis/test/v1/main']}"
    files = {"compose.yaml": f"services: {{{service}}}", "own/tests/anytime_a": ":"} | {f"own/tests/{name}": script}
    result = simulated(project, files, schedule=[Fault(family="pause", on="app1", at=0, lasts="2s")], rate=8)
    assert result.grade == "invalid"
    assert name in result.record.sentence


@pytest.mark.long
def test_container_environment_matches_docker(project: Path) -> None:
    keys = "hostname: alpha, volumes: ['./tests:/given:ro', /given/inner]"
    files = {
        "compose.yaml": f"""
            services:
              web: {{build: ., command: sh serve, {keys}}}
              api: {{build: ., command: sleep 10000, scale: 3}}
              proxy: {{image: traefik}}
        """,
        "serve": """
            echo $(uname -n) $HOSTNAME; touch /given/inner/a /given/b 2>&1 | cut -d: -f3
            (echo log > /proc/1/fd/1) > /dev/null; getent hosts shop-api-2 api2 | cut -d' ' -f1 | uniq -d | wc -l
            for _ in $(seq 30); do getent ahostsv4 api | head -n 1; done | sort -u | wc -l; sleep 10000
        """,
        "tests/anytime_a": ":",
    }
    result = simulated(project, files, options={"without": "proxy"})
    assert log_of(result, "web1") == ["alpha alpha", " Read-only file system", "log", "1", "3"]


@pytest.mark.long
def test_an_error_names_the_host_that_is_missing(project: Path) -> None:
    with pytest.raises(ContractError, match="app1 tried to resolve mail, which is not a service"):
        simulated(
            project, {"compose.yaml": "services: {app: {build: ., command: getent hosts mail}}", "tests/anytime_a": ":"}
        )


@pytest.mark.long
def test_a_service_has_its_start_period(project: Path) -> None:
    keys = "command: sh -c 'sleep 130; touch up; sleep 10000', healthcheck: {test: '[ -e up ]', start_period: 5m}"
    assert simulated(project, {"compose.yaml": f"services: {{app: {{build: ., {keys}}}}}", "tests/anytime_a": ":"})
