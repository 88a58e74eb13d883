"""Reading a compose file. Where Docker Compose is installed, it is the judge of our own reading."""

import os
from pathlib import Path

import pytest
from compose_files import write
from msgspec.structs import replace

from splitbrain import Test, UsageError
from splitbrain.bench.applications import compose_file
from splitbrain.bench.applications.declare import hashes_of, system_of
from splitbrain.bench.applications.service import Volume, service_of
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.definition import catalogue
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.schedule_validation import validate_schedule
from splitbrain.systems.running.compose import split_extension

EVERYTHING = {
    ".env": """
        # a comment
        TAG=7
        export GREETING="hello\\t${TAG}" # another
        LITERAL='$TAG'
        COMPOSE_PROFILES=jobs
    """,
    "web.env": "FROM_FILE=$TAG and more # a comment\nMODE=file\n",
    "key.txt": "secret",
    "compose.yaml": """
        x-common: &common {build: ., restart: no}
        services:
          web:
            <<: *common
            command: serve --name "a b" $$HOME
            env_file: [web.env, {path: absent.env, required: false}]
            environment: [MODE=line, GREETING, UNSET, "NESTED=${UNSET:-${LITERAL}}", "PLUS=${TAG:+yes}"]
            ports: ["22:22", "127.0.0.1:8080:80/tcp", "53:53/udp"]
            depends_on: {cache: {condition: service_healthy}}
            volumes: ["./static:/srv/static:ro", "data:/data", /scratch]
            secrets: [key]
            deploy: {replicas: 2, resources: {limits: {memory: 1G}}}
          cache:
            image: redis:${TAG}
            container_name: store
            environment: {ON: yes, VERSION: "1.10"}
            healthcheck: {test: redis-cli ping, interval: 1s}
            restart: unless-stopped
            x-splitbrain: {faults: [kill]}
          job: {<<: *common, command: [work], profiles: [jobs]}
          debug: {image: busybox, profiles: [debug]}
        volumes: {data: }
        secrets: {key: {file: key.txt}}
    """,
}
SEVERAL = {
    "compose.yaml": """
        services:
          web:
            build: .
            command: [serve, fast]
            env_file: web.env
            environment: [B=1, C, "NAME=${COMPOSE_PROJECT_NAME}"]
            ports: ["80:80"]
            volumes: ["./old:/data"]
            healthcheck: {test: "true", start_period: 1m30s}
            labels: [a=b]
            network_mode: bridge
            extra_hosts: ["host.docker.internal:host-gateway"]
          mail: {image: mailhog/mailhog}
    """,
    "compose.override.yaml": """
        services:
          web:
            command: [debug]
            environment: {B: 2}
            env_file: [{path: raw.env, format: raw}]
            ports: !override ["81:81"]
            volumes: ["./new:/data:z,ro", /own]
            healthcheck: {interval: 2s}
            stop_grace_period: 500ms
          mail: !reset null
    """,
    "test.yaml": "services: {more: {image: redis}}",
    "web.env": "A='it\\'s'\nC=set\n",
    "raw.env": "RAW='$x'\n",
}
DRIVER = {"tests/parallel_driver_ask": "true"}


@pytest.fixture
def without_compose(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(compose_file, "_find_compose_command", lambda search_path: ())


@pytest.mark.usefixtures("without_compose")
def test_the_forms_of_real_files_are_read(project: Path) -> None:
    write(project, EVERYTHING)
    services = compose_file.read(Path("compose.yaml"), {}).services
    assert list(services) == ["cache", "job", "web"]
    web, cache = services["web"], services["cache"]
    assert (web.command, web.ports, web.replicas, web.restart) == (
        ("serve", "--name", "a b", "$HOME"),
        (22, 80),
        2,
        "no",
    )
    assert web.environment == {
        "FROM_FILE": "7 and more",
        "GREETING": "hello\t7",
        "MODE": "line",
        "NESTED": "$TAG",
        "PLUS": "yes",
    }
    assert web.volumes == (
        Volume("bind", str(project / "static"), "/srv/static", is_readonly=True),
        Volume("volume", "data", "/data"),
        Volume("volume", "", "/scratch"),
        Volume("bind", str(project / "key.txt"), "/run/secrets/key"),
    )
    assert web.not_applied == ("deploy.resources",)
    assert (cache.image, cache.hosts, cache.restart, cache.faults) == (
        "redis:7",
        ("cache", "store"),
        "always",
        ("kill",),
    )
    assert (cache.environment, cache.health) == ({"ON": "yes", "VERSION": "1.10"}, ("/bin/sh", "-c", "redis-cli ping"))


@pytest.mark.slow
@pytest.mark.containers
@pytest.mark.parametrize("files", [EVERYTHING, SEVERAL])
def test_builtin_parser_agrees_with_docker_compose(
    project: Path, files: dict[str, str], request: pytest.FixtureRequest
) -> None:
    if not compose_file._find_compose_command(os.environ.get("PATH")):
        pytest.skip("Docker Compose is not installed")
    write(project, files)
    by_compose = compose_file.read(Path("compose.yaml"), {})
    request.getfixturevalue("without_compose")
    assert repr(compose_file.read(Path("compose.yaml"), {})) == repr(by_compose)


@pytest.mark.usefixtures("without_compose")
@pytest.mark.parametrize(
    ("service", "message"),
    [
        ("{build: ., command: x, network_mode: host}", "services.app: network_mode is not simulated"),
        ("{build: ., comand: x}", "services.app: comand is not a known key"),
        ("{extends: other}", "services.app: extends requires Docker Compose"),
        ("{build: ., command: {a: b}}", "services.app: command: Expected `str | array | null`, got `object`"),
        ("{build: ., command: x, restart: often}", "services.app: restart must be no, always"),
        ("{build: ., command: x, env_file: absent}", "services.app: env_file: absent does not exist"),
        ("{build: ., command: x, depends_on: [db]}", "services.app: depends_on: service db is undefined"),
        ("{build: ., command: x, depends_on: [app]}", "depends_on: dependency cycle: app, app"),
        ("{build: ., command: x, volumes: ['./a.sock:/a']}", "a.sock is a socket"),
        ("{build: ., command: x, x-splitbrain: {faults: [fire]}}", "x-splitbrain.faults[0]: Invalid enum value 'fire'"),
        ("{build: ., command: '${NEEDED:?}'}", "set the variable NEEDED"),
        ("{build: .}", "services.app: neither the service nor its image has a command"),
        ("{image: bitnami/redis}", "services.app: image: bitnami/redis is not available locally"),
        ("{build: ., command: x, x-splitbrain: {once: true}}", "every service is a one-off job"),
        ("[", "invalid YAML on line"),
    ],
)
def test_a_refusal_names_the_key_and_the_reason(project: Path, service: str, message: str) -> None:
    write(project, {"compose.yaml": f"services:\n  app: {service}\n", **DRIVER})
    with pytest.raises(UsageError, match=r"^compose\.yaml: [^\n]*$") as raised:
        system_of("compose.yaml", {}, None)
    assert message in str(raised.value)


def test_a_project_needs_a_driver_that_can_be_run(project: Path) -> None:
    write(project, {"compose.yaml": "services: {app: {build: ., command: x}}", "tests/finally_all": "true"})
    with pytest.raises(UsageError, match="no test program drives the services"):
        system_of("compose.yaml", {}, None)
    (project / "tests/parallel_driver_ask").touch()
    with pytest.raises(UsageError, match=r"parallel_driver_ask cannot be run: make it executable with `chmod \+x`"):
        system_of("compose.yaml", {}, None)


@pytest.mark.parametrize("stages", ["FROM base AS empty\nFROM empty", "FROM base AS App\nENV B=2\nFROM app"])
def test_settings_pass_through_every_stage(project: Path, stages: str) -> None:
    dockerfile = f"FROM python AS base\nENV A=1\n{stages}\nCMD serve\n"
    write(project, {"compose.yaml": "services: {app: {build: .}}", "Dockerfile": dockerfile, **DRIVER})
    system = setup_of(Test("compose.yaml", mode="simulated")).system
    assert system.database.services["app"].container.environment.get("A") == "1"


def test_the_notes_say_what_differs_from_docker(project: Path) -> None:
    services = "{app: {build: ., mem_limit: 1g, networks: [back]}, cache: {image: 'redis:7-alpine'}}"
    dockerfile = 'FROM python AS base\nWORKDIR /app\nENV A=1 \\\n B="$A 2"\nFROM base\nCMD ["serve", "now"]\n'
    write(project, {"compose.yaml": f"services: {services}\nnetworks: {{back: }}", "Dockerfile": dockerfile, **DRIVER})
    system = system_of("compose.yaml", {}, None)
    assert system.fault_model.note.split("; ") == [
        "app runs host programs, because no image was built",
        "cache runs the installed redis-server instead of the image redis:7-alpine",
        "not applied to app: mem_limit",
        "not applied: networks, so all services reach each other",
        "no test name starts with eventually_ or finally_, so only assertions, crashes and recovery are checked",
    ]
    container = system.database.services["app"].container
    assert (container.command, container.environment["A"]) == (("serve", "now"), "1")
    assert "--wd=/app" in container.entry


def write_tests(project: Path, *names: str) -> None:
    write(
        project, {"compose.yaml": "services: {app: {build: ., command: x}}"} | {f"tests/{each}": "" for each in names}
    )


def test_the_notes_name_the_tests_of_other_templates(project: Path) -> None:
    write_tests(project, "a/anytime_a", "a/finally_a", "a/helper_h", "b/anytime_b", "tools/deploy")
    notes = system_of("compose.yaml", {}, None).fault_model.note.split("; ")
    assert notes[1:] == ["not run without -o template=b: anytime_b"]


@pytest.mark.parametrize(
    ("names", "message"),
    [
        (("anytime_a", "eventualy_paid"), "eventualy_paid would never run: .* such as eventually_"),
        (("a/anytime_a", "a/finaly_paid"), "finaly_paid would never run: .* such as finally_"),
        (("a/anytime_a", "eventualy_paid"), "eventualy_paid would never run"),
        (("a/anytime_a", "checks/finally_c"), "finally_c would never run, because the template checks has no driver"),
    ],
)
def test_a_test_that_would_never_run_is_refused(names: tuple[str, ...], message: str, project: Path) -> None:
    write_tests(project, *names)
    with pytest.raises(UsageError, match=message):
        system_of("compose.yaml", {}, None)


def test_a_job_starts_before_services_that_may_count_on_it(project: Path) -> None:
    compose = """
        services:
          db: {image: redis}
          api: {build: ., depends_on: [db]}
          migrate: {build: ., depends_on: [db]}
          worker: {build: ., depends_on: {migrate: {condition: service_completed_successfully}}}
    """
    write(project, {"compose.yaml": compose})
    assert list(compose_file.read(Path("compose.yaml"), {}).services) == ["db", "migrate", "api", "worker"]


def test_a_run_depends_on_tests_and_variables(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(project, {"compose.yaml": "services: {app: {build: ., command: 'serve ${MODE}'}}", **DRIVER})
    before = hashes_of("compose.yaml", {})
    monkeypatch.setenv("MODE", "fast")
    write(project, {"tests/parallel_driver_ask": "false"})
    changed = {name for name, digest in hashes_of("compose.yaml", {}).items() if before[name] != digest}
    assert changed == {"parallel_driver_ask", "the command or environment of app"}


def test_a_run_depends_on_programs_that_share_a_name(project: Path) -> None:
    programs = {"tests/a/parallel_driver_ask": "true", "tests/b/parallel_driver_ask": "true"}
    write(project, {"compose.yaml": "services: {app: {build: ., command: serve}}", **programs})
    before = hashes_of("compose.yaml", {})
    write(project, {"tests/a/parallel_driver_ask": "false"})
    changed = {name for name, digest in hashes_of("compose.yaml", {}).items() if before[name] != digest}
    assert changed == {"a/parallel_driver_ask"}


def test_only_the_simulator_starts_the_services(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(project, {"compose.yaml": "services: {app: {build: ., command: x}}", **DRIVER})
    monkeypatch.setattr("splitbrain.systems.running.description.system_of", lambda name: f"the cluster of {name}")
    assert catalogue.system("compose.yaml") == "the cluster of compose.yaml"
    assert repr(Test("compose.yaml", mode="simulated", seed=1)) == (
        "Test(system='compose.yaml', workload='tests', seed=1, mode='simulated')"
    )


@pytest.mark.slow
def test_a_search_can_inject_crash_points_into_services(project: Path) -> None:
    write(project, {"compose.yaml": "services: {app: {build: ., command: x}}", **DRIVER})
    job = Job(test=Test("compose.yaml", mode="simulated", seed=1))
    jobs = SearchJobs([job], project / "runs")
    assert [number for number in range(8) if jobs.planned(replace(job, number=number)).localizes] == [6]


@pytest.mark.usefixtures("without_compose")
def test_later_compose_files_override_earlier_ones(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(project, SEVERAL)
    [web] = compose_file.read(Path("compose.yaml"), {}).services.values()
    assert (web.command, web.ports, web.starts_within, web.grace) == (("debug",), (81,), 96, 0.5)
    assert web.environment == {"A": "it's", "B": "2", "NAME": "shop", "RAW": "'$x'"}
    assert web.volumes == (
        Volume("bind", str(project / "new"), "/data", is_readonly=True),
        Volume("volume", "", "/own"),
    )
    assert web.not_applied == ("extra_hosts", "labels", "network_mode")
    monkeypatch.setenv("COMPOSE_FILE", "compose.yaml:test.yaml")
    assert list(compose_file.read(Path("compose.yaml"), {}).services) == ["mail", "more", "web"]


@pytest.mark.usefixtures("without_compose")
def test_all_obstacles_are_listed_and_services_can_be_left_out(project: Path) -> None:
    compose = """
        services:
          proxy: {image: traefik, gpus: all, volumes: ["./engine.sock:/engine.sock"]}
          mail: {image: mailhog/mailhog}
          app: {image: own, command: x, depends_on: [mail, proxy]}
          worker: {image: "own:latest", build: ., command: y}
    """
    write(project, {"compose.yaml": compose, **DRIVER})
    with pytest.raises(UsageError, match=r"mailhog is not.*gpus.*engine\.sock.*traefik is not.*-o without=mail,proxy$"):
        system_of("compose.yaml", {}, None)
    assert list(system_of("compose.yaml", {"without": "mail,proxy"}, None).database.groups) == ["app", "worker"]
    with pytest.raises(UsageError, match="unknown service male"):
        system_of("compose.yaml", {"without": "male"}, None)


@pytest.mark.slow
@pytest.mark.usefixtures("without_compose")
def test_one_file_serves_the_simulator_and_a_running_cluster(project: Path) -> None:
    keys = {"services": ["db"], "user": "me", "within": "9s", "options": {"reads": "local", "MODE": ["a"]}}
    assert split_extension(keys)[1] == {"services": ["db"], "user": "me", "options": {"reads": "local"}}
    write(project, {"compose.yaml": f"services: {{db: {{image: redis}}}}\nx-splitbrain: {keys}"})
    assert compose_file.read(Path("compose.yaml"), {}).settings == compose_file.Settings(
        within="9s", options={"MODE": ["a"]}
    )
    write(project, {"compose.yaml": "services: {db: {image: redis}}\nx-splitbrain: {withn: 9s}"})
    with pytest.raises(UsageError, match="unknown field `withn`"):
        compose_file.read(Path("compose.yaml"), {})


@pytest.mark.parametrize(("checks", "ends"), [("finally_f", {False}), ("eventually_e", {False, True})])
def test_most_default_schedules_have_request_faults(project: Path, checks: str, ends: set[bool]) -> None:
    write(project, {"compose.yaml": "services: {app: {build: ., command: x}}", f"tests/{checks}": ":", **DRIVER})
    with catalogue.caching_compose_files():
        plans = [plan_of(setup_of(Test("compose.yaml", mode="simulated", seed=seed))) for seed in range(20)]
    for plan in plans:
        validate_schedule(plan.faults, None, "plan")
    assert sum(any(each.family == "requests.delay" for each in plan.faults) for plan in plans) == 16
    assert {plan.outline.ends_with_checks for plan in plans} == ends


@pytest.mark.parametrize(("text", "seconds"), [("1m30s", 90), ("700ms", 0.7), ("0", 0)])
def test_durations_are_those_of_go(project: Path, text: str, seconds: float) -> None:
    write(project, {"compose.yaml": f"services: {{app: {{image: a, stop_grace_period: '{text}'}}}}"})
    assert compose_file.read(project / "compose.yaml", {}).services["app"].grace == seconds


def test_a_duration_needs_a_unit(project: Path) -> None:
    app = {"image": "a", "stop_grace_period": "30"}
    with pytest.raises(UsageError, match="stop_grace_period: '30' is not a valid duration"):
        service_of("app", app, {"services": {"app": app}}, project, {})
