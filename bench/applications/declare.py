"""Builds a `System` from a compose file and its test programs.

`_load` finds the image and container of each service, and the *templates*, which are folders of test programs. A
long-running service then becomes a server group, with one server per replica. A service that runs once is a *job*. The
workload is either one template or, with `--workload`, a bundled client for one of the databases.
"""

import hashlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from signal import SIGTERM
from typing import Any, Final

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND, seconds_of
from splitbrain.systems.database import SERVER, Group
from splitbrain.systems.external.declare import external, server_name
from splitbrain.systems.log_patterns import LogPatterns, log_patterns
from splitbrain.systems.running.clients import client_named
from splitbrain.systems.system import System, Tolerance

from ..definition.catalogue import INCLUDED, TESTS
from ..runtimes.adapters.backend import CLIENTS
from .application import Application, DeployedService
from .archives import normalized_names
from .bundled_client import WithBundledClient, client_for
from .compose_file import Project, at_key, read
from .compose_merge import OVERRIDE_FILE_NAMES
from .container import Container, container_of
from .image import Image
from .image_fallbacks import fallback_image, program_of
from .image_store import find_image
from .mounts import bound_below, disks_of
from .service import Service
from .setup_errors import WITHOUT_OPTION
from .templates import (
    EVENTUALLY,
    FINALLY,
    HOST_SERVICE,
    UNDER_FAULTS,
    Template,
    names_with_prefix,
    templates_of,
)
from .workload import workload_of

DEFAULTS: Final = {"rate": 2, "clients": 3, "timeout": 600 * SECOND}
"""Each operation starts a program, so a run has few of them. The timeout only ends a program that hangs."""
TEMPLATE_OPTION: Final = "template"
"""The option that chooses among several templates."""


@dataclass(frozen=True)
class _LoadedProject:
    """A project, with the image and the container of each service, and its templates."""

    project: Project
    images: Mapping[str, Image]
    containers: Mapping[str, Container]
    templates: Mapping[str, Template]


def system_of(name: str, options: Mapping[str, str], workload: str | None) -> System:
    """Return the system of a compose file for these options and this workload. Raises UsageError."""
    # `compose.yaml#cache` chooses the database for a bundled client.
    path, _, choice = name.partition("#")
    with at_key(path):
        loaded = _load(Path(path), options)
        if workload in (None, TESTS) or ":" in workload:  # A name with a colon is a user's `module:attribute`.
            return _with_tests(loaded, options.get(TEMPLATE_OPTION, ""))
        return _with_bundled_client(loaded, workload, choice)


def hashes_of(name: str, options: Mapping[str, str]) -> dict[str, str]:
    """Return short hashes of the test programs, images and service settings, keyed by description."""
    loaded = _load(Path(name.partition("#")[0]), options)
    hashes: dict[str, str] = {}
    # If several templates have a program of one name, only the last one gets that plain name.
    for template_name, template in reversed(list(loaded.templates.items())):
        for program_name, program in template.items():
            key = f"{template_name}/{program_name}" if program_name in hashes else program_name
            hashes[key] = _hash(program.file.read_bytes())
    for name, service in loaded.project.services.items():
        hashes[f"the image of {name}"] = loaded.images[name].digest or "none"
        settings = service.command, service.entrypoint, sorted(service.environment.items())
        hashes[f"the command or environment of {name}"] = _hash(repr(settings).encode())
    return hashes


def _hash(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]


def _load(path: Path, options: Mapping[str, str]) -> _LoadedProject:
    project = read(path, options)
    images, containers = {}, {}
    for name, service in project.services.items():
        with project.setup_errors.collecting(name):
            images[name] = _image_of(service, project)
            containers[name] = container_of(service, images[name])
            if not containers[name].command:
                raise UsageError("neither the service nor its image has a command: add `command`")
    project.setup_errors.raise_if_any()

    if project.settings.tests and not project.tests.is_dir():
        raise UsageError(f"x-splitbrain.tests: {project.settings.tests} is not a directory")
    templates = templates_of(project.tests, containers)

    # The tests next to the compose file get a container too, with host programs and a copy of the project.
    project_folder = str(project.folder)
    mounts = [mount for container in containers.values() for mount in container.mounts]
    host_image = Image(origin="", working_dir=project_folder, copies={project_folder: project_folder})
    host_service = Service(HOST_SERVICE, environment=project.environment)
    containers[HOST_SERVICE] = container_of(host_service, host_image, bound_below(project_folder, mounts))
    return _LoadedProject(project, images, containers, templates)


def _image_of(service: Service, project: Project) -> Image:
    paths = project.settings.images
    archives = [project.folder / path for path in ([paths] if isinstance(paths, str) else paths)]
    names = _names_of_image(service, project)
    if image := next(filter(None, (find_image(name, archives) for name in names)), None):
        return image
    # A service without `build` may name the image that another service builds.
    builders = (other for other in project.services.values() if other.build and _share_image(other, service, project))
    return fallback_image(replace(service, build=service.build or next(builders, service).build))


def _names_of_image(service: Service, project: Project) -> list[str]:
    """Compose names a built image `project-service`, or `project_service` in version 1."""
    return [service.image] if service.image else [f"{project.name}{sign}{service.name}".lower() for sign in "-_"]


def _share_image(builder: Service, service: Service, project: Project) -> bool:
    return normalized_names(service.image) in map(normalized_names, _names_of_image(builder, project))


def _with_tests(loaded: _LoadedProject, template_name: str) -> System:
    templates = loaded.templates
    without_driver = [name for name, template in templates.items() if not names_with_prefix(template, *UNDER_FAULTS)]
    if len(without_driver) == len(templates):
        raise UsageError(
            "no test program drives the services: add an executable file such as tests/parallel_driver_order "
            "(`splitbrain new --kind compose` writes an example), or test a database with --workload"
        )
    if without_driver:
        tests = ", ".join(templates[without_driver[0]])
        raise UsageError(f"{tests} would never run, because the template {without_driver[0]} has no driver: add one")
    template_name = template_name if template_name in templates else next(iter(templates))
    template = templates[template_name]
    options = {**_options_of(loaded), **({TEMPLATE_OPTION: tuple(templates)} if len(templates) > 1 else {})}
    application = _application(loaded, template)
    workloads = (workload_of(template),)
    return _system(
        loaded,
        application,
        _skipped_test_notes(loaded, template_name),
        workloads=workloads,
        options=options,
        defaults=DEFAULTS,
    )


def _with_bundled_client(loaded: _LoadedProject, workload: str, choice: str) -> System:
    # A client for `register` also supports `read_write`, for example, which uses a subset of its operations.
    base_workload = next((name for name, included in INCLUDED.items() if workload in included), workload)
    client, database_services = client_for(base_workload, loaded.project.services, choice)
    base_application = _application(loaded, {})
    bundled = client_named(client)
    database_groups = {base_application.services[name].group for name in database_services}
    groups = {name: replace(group, clients=name in database_groups) for name, group in base_application.groups.items()}
    application = WithBundledClient(**vars(replace(base_application, groups=groups)), client=client)
    options = {**_options_of(loaded), **bundled.option_values()}
    system = _system(
        loaded, application, workloads=bundled.system.workloads, options=options, defaults=bundled.system.defaults
    )
    return replace(system, isolation=bundled.system.isolation)


def _options_of(loaded: _LoadedProject) -> dict[str, tuple[str, ...]]:
    declared = {name: tuple(values) for name, values in loaded.project.settings.options.items() if values}
    left_out = loaded.project.setup_errors.excluded
    return declared | ({WITHOUT_OPTION: (",".join(left_out),)} if left_out else {})


def _system(loaded: _LoadedProject, application: Application, notes: Iterable[str] = (), **rest: Any) -> System:
    return external(
        loaded.project.name,
        "the services of a compose file",
        application,
        note="; ".join((*_limitation_notes(loaded), *notes)),
        liveness=f"{application.check_timeout}s",
        failover=0,  # no failover is expected
        **rest,
    )


def _application(loaded: _LoadedProject, template: Template) -> Application:
    services = {HOST_SERVICE: DeployedService(loaded.containers[HOST_SERVICE], ["tests+"])}
    services |= {name: _deploy(loaded, name) for name in loaded.project.services}
    groups, jobs = _plan_startup(loaded, services)
    if not groups:
        raise UsageError("services: every service is a one-off job, so there is nothing to inject faults into")

    long_running = [service for service in services.values() if service.group]
    disks = disks_of({server: service.container.mounts for service in long_running for server in service.names})
    with at_key("x-splitbrain"):
        check_timeout = seconds_of("within", loaded.project.settings.within)
    programs = {image.server: program_of(image.server) for image in loaded.images.values() if image.server}
    application = Application(services, jobs, disks, template, check_timeout, groups, programs)

    slowest_start = max(
        service.starts_within + loaded.images[name].starts_within for name, service in loaded.project.services.items()
    )
    if slowest_start > seconds_of("starts_within", application.starts_within):
        return replace(application, starts_within=f"{slowest_start:.0f}s")
    return application


def _deploy(loaded: _LoadedProject, name: str) -> DeployedService:
    services = loaded.project.services
    service = services[name]
    container = loaded.containers[name]
    numbers = range(1, service.replicas + 1)
    if service.runs_once:
        names = [f"{name}+{number}" for number in numbers]  # No server's name contains a `+`.
        return DeployedService(
            container, names, is_retried=service.restart != "no", may_be_killed="kill" in service.faults
        )

    # Choose the ports that show readiness. A worker may never open the ports that its image exposes, so use those only
    # for a known server program, or for a prebuilt image on which another service depends.
    image = loaded.images[name]
    is_dependency = any(name in other.dependencies for other in services.values())
    is_server = image.server or (is_dependency and service.build is None)
    ports = service.ports or (image.ports if is_server else ())
    group = _group_name(name, services)
    names = [server_name(group, number) for number in numbers]
    return DeployedService(container, names, ports, group, log_patterns=_log_patterns(loaded, name))


def _log_patterns(loaded: _LoadedProject, name: str) -> LogPatterns:
    """Return the patterns of a service, together with those for all services."""
    own, settings = loaded.project.services[name].log_patterns, loaded.project.settings
    for file in own.files:
        if loaded.containers[name].stored_file(name, file.name, {}) is None:
            raise UsageError(
                f"services.{name}: x-splitbrain.fail_on_log: {file.name} cannot be read: use an absolute path, and "
                "mount a volume at its folder"
            )
    advice = f"add to the service {name}: x-splitbrain: {{ignore_in_log: ['PATTERN']}}"
    return own + log_patterns(settings.fail_on_log, settings.ignore_in_log, "x-splitbrain.", advice)


def _plan_startup(
    loaded: _LoadedProject, deployed: Mapping[str, DeployedService]
) -> tuple[dict[str, Group], dict[str, list[str]]]:
    """Return the server groups in start order, and the jobs that run before each ("" means after the last group).

    Take the services db, cache, migrate (a job) and api, in that order. db and cache start together, unless cache
    depends on db. api `waits` for both, and the jobs are {"": [], "db": [], "cache": [], "api": ["migrate"]}.
    """
    groups: dict[str, Group] = {}
    jobs: dict[str, list[str]] = {}
    pending_jobs: list[str] = []
    batch: list[str] = []  # the services that start together
    for name, service in loaded.project.services.items():
        if service.runs_once:
            pending_jobs.append(name)
            continue
        waits = bool(pending_jobs) or any(other in service.dependencies for other in batch)
        batch = [name] if waits else [*batch, name]
        group = deployed[name].group
        groups[group] = _group(service, loaded.images[name], waits, loaded.project.settings.expiry)
        jobs[group] = pending_jobs
        pending_jobs = []
    return groups, {"": pending_jobs, **jobs}


def _group_name(service: str, services: Collection[str]) -> str:
    """Return the service name, prefixed with `the-` if it is not a valid group name."""
    if not re.fullmatch(r"[\w.-]+", service, re.ASCII):
        raise UsageError(f"services: {service!r} is not a valid service name: use letters, digits and dashes")
    name = service if re.match(r"[A-Za-z].", service) and service not in (SERVER, CLIENTS) else f"the-{service}"
    if name != service and name in services:
        raise UsageError(f"services: {service} is called {name} in the simulator: rename one of the two")
    return name


def _group(service: Service, image: Image, waits: bool, default_expiry: bool | None) -> Group:
    # How many replicas each fault type may hit at once: all of them, or none.
    kill, pause, power = (service.replicas if fault in service.faults else 0 for fault in ("kill", "pause", "power"))
    tolerance = Tolerance(
        kill=kill,
        pause=pause,
        cut="partition" in service.faults,
        power=power,
        zeros=service.zeros,
        watchdog=service.watchdog,
        expiry=default_expiry if service.expiry is None else service.expiry,
        deploy="deploy" in service.faults,
    )
    return Group(
        service.replicas,
        tolerance=tolerance,
        clients=False,
        restart=service.restart,
        hosts=service.hosts,
        waits=waits,
        hostname=service.hostname,
        stop_signal=service.stop_signal or image.stop_signal or SIGTERM,
        grace=f"{service.grace:.3f}s",
    )


def _limitation_notes(loaded: _LoadedProject) -> Iterator[str]:
    """Yield notes on how the run differs from `docker compose up`."""
    services = loaded.project.services
    by_origin: dict[str, list[str]] = {}
    for name, image in loaded.images.items():
        by_origin.setdefault(image.origin, []).append(name)
    for origin, names in by_origin.items():
        verb = "runs" if len(names) == 1 else "run"
        yield f"{', '.join(names)} {verb} {origin}"

    yield from (
        f"not applied to {name}: {', '.join(service.not_applied)}"
        for name, service in services.items()
        if service.not_applied
    )
    if len({frozenset(service.networks) for service in services.values()}) > 1:
        yield "not applied: networks, so all services reach each other"

    if len(files := loaded.project.files) > 1:
        yield f"merged compose files: {', '.join(file.name for file in files)}"
    for file in (loaded.project.folder / name for name in OVERRIDE_FILE_NAMES):
        if file.is_file() and file not in files:
            yield f"{file.name} is ignored: list the files in COMPOSE_FILE"
    if left_out := loaded.project.setup_errors.excluded:
        yield f"excluded services: {', '.join(left_out)}"


def _skipped_test_notes(loaded: _LoadedProject, chosen: str) -> Iterator[str]:
    """Yield notes on tests that the user may expect to run, but that do not."""
    for name, template in loaded.templates.items():
        if name != chosen:
            yield f"not run without -o {TEMPLATE_OPTION}={name}: {', '.join(template)}"
    if not names_with_prefix(loaded.templates[chosen], EVENTUALLY, FINALLY):
        yield (
            f"no test name starts with {EVENTUALLY} or {FINALLY}, so only assertions, crashes and recovery are checked"
        )
