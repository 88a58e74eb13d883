"""`store`: declares a key-value store by its start command and its requests.

`store` validates its arguments, builds a `StoreAdapter`, and passes it to `external`, the general way to declare a
server. A `Kind` is a type of request, such as "read" or "cas".
"""

import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.units import Duration

from ..admin import ARGUMENTS, steps_of
from ..course_lab import CourseLab
from ..database import SERVER, Adapter, Admin, AdminStep, Group, Program, Site
from ..external.declare import DEFAULT_TOLERANCE, MINORITY, deploy, external, require_start_step
from ..knobs import Choice, Knob, require_knobs
from ..log_patterns import FailOnLog
from ..system import DEFAULT_LIVENESS_NS, NamedWorkload, System, Tolerance
from .adapter import CommandLine, ConvergingStoreAdapter, StoreAdapter, StoreAdapterWithRoles, Text
from .command import split_command
from .fields import CLUSTER_FIELDS, SECRET_FIELDS, SERVER_FIELDS, FieldSettings, fields_in, require_known_fields
from .process import TIMEOUT_NS, LabProcess, Process
from .protocol import Arguments, Kind, StoreProtocol, TcpProtocol

HEAD_START: Final = "5s"
"""The time in which the first server elects itself. Many servers silently drop a join that comes earlier."""
METHODS: Final[Mapping[Kind, str]] = {
    "read": "read",
    "write": "write",
    "append": "append",
    "cas": "cas",
    "create": "create",
    "status": "is_leader",
}
"""The method of a user's client class for each request."""


def store(
    command: CommandLine | Mapping[str, CommandLine],
    *,
    client: StoreProtocol | type,
    port: int = 0,
    servers: int = 3,
    peer: str = "{endpoint}",
    separator: str = ",",
    fields: Mapping[str, Callable[[Site], object]] = {},
    env: Mapping[str, Text] = {},
    files: Mapping[str, Text] = {},
    bootstrap: Text = "",
    join: Text = "",
    set_up: Callable[[Site], object] | None = None,
    after_start: Callable[[Site], object] | None = None,
    fail_on_log: FailOnLog = (),
    ignore_in_log: Sequence[str] = (),
    unprivileged: bool = False,
    admin: Mapping[str, AdminStep | tuple[AdminStep, AdminStep] | Admin] = {},
    groups: Mapping[str, Group] = {},
    localhost_ports: Sequence[int] | Mapping[str, Sequence[int]] = (),
    writes_to: str = "",
    durable: bool = True,
    name: str = "",
    workloads: Sequence[str | NamedWorkload] = (),
    options: Mapping[str, tuple[str, ...]] = {},
    knobs: Mapping[str, Knob | Choice] = {},
    tolerance: Tolerance = DEFAULT_TOLERANCE,
    liveness: Duration | None = DEFAULT_LIVENESS_NS,
    failover: Duration | None = None,
    starts_within: Duration | None = None,
    defaults: Mapping[str, int] = {},
    mode: str = "simulated",
    lab: CourseLab | None = None,
) -> System:
    """Declare a key-value store by its start command and its requests. Raises UsageError for a malformed declaration.

    >>> system = store(  # after `splitbrain new . --kind store`
    ...     "python3 kvserver.py {address} {port} primary 100 {cluster}",
    ...     port=8080,
    ...     client=Http(
    ...         write="PUT /kv/{key} {value}",
    ...         read="GET /kv/{key}",
    ...         not_leader=409,
    ...     ),
    ... )
    >>> run(system, faults="none", operations=10).grade
    'valid'

    For the fields in strings, see docs/reference/stores.md#placeholders. Instead of a string, you can pass a function
    that takes the server's `Site` and returns the finished text.

    Args:
        command: The command that starts a server in its own empty directory, or one for each group: see
            docs/reference/stores.md#commands.
        client: An `Http`, `Redis`, `Lines`, `Command` or `Process` object, or your own client class.
        port: The client port, which is the same at each server's address.
        servers: As for `external`.
        peer: The format of each server in `{peers}`, `{cluster}` and `{first}`.
        separator: The text between those servers.
        fields: Your own fields, each a function of the server's `Site`.
        env: The servers' environment variables.
        files: Files to create in each server's directory: their contents by name. A name ending in `/` is a folder.
        bootstrap: Extra arguments for the first start of the first server.
        join: Extra arguments for the first start of the other servers, which then start one by one, and of a server
            that joins again.
        set_up: Called with the first server's `Site` once all servers listen, and again if it raises OSError, Refused
            or Unknown. It may return `site.secrets`: see docs/reference/stores.md#start-steps.
        after_start: Called with each server's `Site` after `set_up` and each restart, until it succeeds.
        fail_on_log: Regular expressions for further log lines that fail the run: see
            docs/reference/results.md#add-patterns.
        ignore_in_log: Regular expressions for logged reports that do not fail the run.
        unprivileged: True to run the servers as a non-root user.
        admin: Operations to inject as faults, by name: a request, a function of the server's `Site`, a pair whose
            second step undoes the first, or an `Admin`.
        groups: The kinds of servers, in their start order.
        localhost_ports: For docs/reference/adapters.md#peers-at-localhost. Without `port`, a server's first port is for
            clients.
        writes_to: The server or group that gets all writes, if the others do not reject them. Reads still go to all.
        durable: False if the store keeps nothing on disk. Its servers are then not killed, and an exit ends the run.
        name: The name in reports. By default, that of the calling file.
        workloads: The first is the default. These follow: `register` with `cas`, `kv` with `append`, and `read_write`.
        options: As for `external`. Each is also a field.
        knobs: As for `external`. Each is also a field.
        tolerance: As for `external`.
        liveness: As for `external`.
        failover: As for `external`.
        starts_within: The servers' time to start (by default 120 s), and then to accept a write (30 s).
        defaults: As for `external`. With a `Process` client, `timeout` is 10 s.
        mode: As for `external`.
        lab: Only for the course kits.
    """
    source = Path(sys._getframe(1).f_globals.get("__file__", "store.py")).resolve()  # The caller's file.
    mappings = {"fields": fields, "env": env, "files": files, "admin": admin, "groups": groups, "options": options}
    for argument, value in mappings.items():
        if not isinstance(value, Mapping):
            raise UsageError(f"store(): {argument} is {value!r:.80}: pass a dictionary")
    if not isinstance(lab, CourseLab | None):
        raise UsageError(f"store(): lab is {lab!r:.80}: pass a CourseLab, or leave it out")
    require_start_step("store(): set_up", set_up)
    require_start_step("store(): after_start", after_start)
    if type(unprivileged) is not bool:
        raise UsageError(f"store(): unprivileged is {unprivileged!r:.80}: pass True or False")
    if lab is not None and isinstance(client, Process):
        client = LabProcess(**vars(client), lab=lab)
    kinds = _request_kinds(client)
    adapter_class = StoreAdapterWithRoles if "status" in kinds else StoreAdapter
    if isinstance(client, StoreProtocol) and client.converge:
        adapter_class = ConvergingStoreAdapter
    adapter = adapter_class(
        command=_commands_by_group(command, groups),
        client=client,
        kinds=kinds,
        settings=FieldSettings(source.parent, peer, separator, fields),
        env=env,
        files=files,
        bootstrap=bootstrap,
        join=join,
        writes_to=writes_to,
        set_up_function=set_up,
        admin=admin,
    )
    adapter._after_start_step = after_start
    adapter.groups = groups
    if "leave" in kinds and not (join or "join" in kinds):
        raise UsageError("store(): a server that leaves must join again: pass `join` to the client or to store()")
    require_knobs(knobs)
    _require_valid_templates(adapter, [*options, *knobs], groups)
    _require_port(port, groups, bool(localhost_ports))
    _require_usable_knobs(adapter, knobs, groups)
    if writes_to and writes_to not in (known := [*groups, *deploy(servers, None, groups).servers]):
        raise UsageError(f"store(): writes_to is {writes_to!r:.80}: choose from {', '.join(known)}")
    adapter._announces_roles = lab is not None and lab.reports_roles
    adapter._rejects_as_follower = lab is None and isinstance(client, StoreProtocol) and client.not_leader != ()
    adapter._changes_members = "leave" in kinds
    adapter._reports_nonvoters = isinstance(client, StoreProtocol) and client.nonvoter != ()
    adapter.ports = (port,) if port else ()
    adapter.fail_on_log, adapter.ignore_in_log = fail_on_log, ignore_in_log
    adapter._is_durable = durable
    adapter.unprivileged = unprivileged
    adapter.localhost_ports = localhost_ports
    adapter.groups = _starting_in_turn(groups) if join or "join" in kinds else groups
    adapter.programs = _programs(adapter.command.values(), source.parent)
    adapter.starts_within = starts_within or Adapter.starts_within
    if lab is not None and tolerance is DEFAULT_TOLERANCE:
        tolerance = MINORITY
    system = external(
        name or source.stem,
        "a key-value store",
        adapter,
        note="" if durable else "the store keeps nothing on disk, so servers are not restarted",
        workloads=_workloads(workloads, kinds),
        options=options,
        knobs=knobs,
        tolerance=tolerance if durable else replace(tolerance, kill=0, power=0, disk_errors=False),
        liveness=liveness,
        failover=failover,
        servers=servers,
        defaults={"timeout": TIMEOUT_NS, **defaults} if isinstance(client, Process) else defaults,
        mode=mode,
    )
    # `external` treats a lone primary or gateway as part of an application, whose runs rarely have partitions.
    return replace(system, fault_model=replace(system.fault_model, application=False), lab=lab)


def _request_kinds(client: object) -> list[Kind]:
    if isinstance(client, StoreProtocol):
        return [*client.templates]
    kinds = [kind for kind, method in METHODS.items() if callable(getattr(client, method, None))]
    if not (isinstance(client, type) and "read" in kinds and "write" in kinds):
        raise UsageError(
            f"store(): client is {client!r:.80}: pass Http(…), Redis(…), Lines(…), Command(…), Process(…), or a class "
            "with the methods read(key) and write(key, value)"
        )
    return kinds


def _workloads(requested: Sequence[str | NamedWorkload], kinds: Sequence[Kind]) -> list[str | NamedWorkload]:
    first = [requested] if isinstance(requested, str) else [*requested]
    needs = {"register": "cas", "kv": "append", "read_write": "write"}
    return [*first, *(workload for workload, kind in needs.items() if kind in kinds and workload not in first)]


def _commands_by_group(
    command: CommandLine | Mapping[str, CommandLine], groups: Mapping[str, Group]
) -> Mapping[str, CommandLine]:
    if not isinstance(command, Mapping):
        return dict.fromkeys(groups or [SERVER], command)
    # A group with a `database` is started by that adapter, and needs no command.
    started = {name for name, group in groups.items() if getattr(group, "database", None) is None}
    if not command or command.keys() != started:
        raise UsageError(f"store(): command has {[*command]} and groups has {[*groups]}: use the same names in both")
    return command


def _starting_in_turn(groups: Mapping[str, Group]) -> dict[str, Group]:
    return {
        name: replace(group, one_by_one=True, head_start=group.head_start or HEAD_START)
        for name, group in (groups or {SERVER: Group()}).items()
    }


def _programs(commands: Iterable[CommandLine], here: Path) -> dict[str, Program]:
    """Return the programs that `--binary` can replace. Skip version queries, which might start a server."""
    paths = sorted({split_command(each, here)[0] for each in commands if isinstance(each, str)})
    names = [Path(path).name for path in paths]
    programs = {}
    for name, path in zip(names, paths, strict=True):
        if "{" in path or names.count(name) > 1:  # The path depends on a field, or the name is ambiguous.
            continue
        if path == name:
            programs[name] = Program(f"install it, write ./{name} for a program next to the declaration", version=())
        else:
            programs[name] = Program(f"build {path}", places=(path,), version=(), on_path=False)
    return programs


def _require_port(port: object, groups: Mapping[str, Group], has_localhost_ports: bool) -> None:
    if type(port) is not int or not 0 <= port < 1 << 16:
        raise UsageError(f"store(): port is {port!r:.80}: pass a number; if it differs by server, pass localhost_ports")
    for name, group in groups.items():
        if not isinstance(group, Group):
            raise UsageError(f"store(): the group {name} is {group!r:.80}: pass a Group, as in Group(2)")
    each_group_has_one = groups and all(group.port or not group.clients for group in groups.values())
    if not (port or has_localhost_ports or each_group_has_one):
        raise UsageError("store(): pass `port`, the port at which a server listens for clients")


def _require_usable_knobs(adapter: StoreAdapter, knobs: Iterable[str], groups: Mapping[str, Group]) -> None:
    other_fields = (*SERVER_FIELDS, *CLUSTER_FIELDS, *Arguments._fields, "join", "client", *adapter.settings.custom)
    # A function, a client class or a group's own adapter can read any knob from `Site.options`.
    has_code = any(map(callable, _templates_of(adapter))) or any(group.database for group in groups.values())
    for name in knobs:
        if name in other_fields or name in groups:
            raise UsageError(f"store(): the knob {name} has the name of another field: rename it")
        texts = (template for template in _templates_of(adapter) if isinstance(template, str))
        if not has_code and all({name, f"first.{name}"}.isdisjoint(fields_in(text)) for text in texts):
            raise UsageError(f"store(): nothing uses the knob {name}: put {{{name}}} in command, env or files")


def _templates_of(adapter: StoreAdapter) -> list[object]:
    """Return the store's template strings, and the user's functions and classes that receive a `Site`."""
    client, settings = adapter.client, adapter.settings
    templates: list[object] = [settings.peer, adapter.bootstrap, adapter.join, *adapter.files]
    templates += (adapter.set_up_function, adapter._after_start_step)
    for mapping in (adapter.command, adapter.env, adapter.files, settings.custom):
        templates += mapping.values()
    templates += steps_of(adapter)
    if not isinstance(client, StoreProtocol):
        return [*templates, client]
    if isinstance(client, Process):
        templates.append(client.command)
    return [*templates, *client.templates.values(), *getattr(client, "headers", {}).values()]


def _require_valid_templates(adapter: StoreAdapter, options: Iterable[str], groups: Iterable[str]) -> None:
    settings = adapter.settings
    for name, function in settings.custom.items():
        if not callable(function):
            raise UsageError(f"store(): the field {name} is {function!r:.80}: pass a function, as in lambda site: …")
    if not isinstance(settings.peer, str):
        raise UsageError("store(): peer must be a string: compute its parts with `fields`")
    peer_fields = (*SERVER_FIELDS, *settings.custom, *options)
    server_fields = (*peer_fields, *CLUSTER_FIELDS, *groups)
    require_known_fields("peer", settings.peer, peer_fields)
    require_known_fields("bootstrap", adapter.bootstrap, server_fields)
    require_known_fields("join", adapter.join, server_fields)
    for command in adapter.command.values():
        require_known_fields("command", command, (*server_fields, "join"))
    for name, text in adapter.env.items():
        require_known_fields(f"env[{name!r}]", text, (*server_fields, "join"))
    # These two are absolute paths, and a file's name must be relative.
    file_name_fields = [field for field in peer_fields if field not in ("here", "directory")]
    for name, text in adapter.files.items():
        require_known_fields("a name in files", name, file_name_fields)
        require_known_fields(f"files[{name!r}]", text, server_fields)
        if Path(name).is_absolute() or ".." in Path(name).parts:
            raise UsageError(f"store(): the file {name} is outside the server's directory: pass a relative path")
    _require_valid_client_templates(adapter, server_fields)


def _require_valid_client_templates(adapter: StoreAdapter, server_fields: Sequence[str]) -> None:
    client_fields = (*server_fields, SECRET_FIELDS) if adapter.set_up_function else server_fields
    for request in (step for step in steps_of(adapter) if isinstance(step, str)):
        if not isinstance(adapter.client, StoreProtocol):
            raise UsageError(f"store(): a client class cannot send {request!r:.80}: pass a function in `admin`")
        adapter.client.require_valid_request(request)
        require_known_fields("admin", request, (*client_fields, *ARGUMENTS))
    if isinstance(adapter.client, Process):
        require_known_fields("the client's command", adapter.client.command, (*client_fields, "client"))
        split_command(adapter.client.command, adapter.settings.here)
    if isinstance(adapter.client, StoreProtocol):
        headers = getattr(adapter.client, "headers", {})
        for name, template in (*adapter.client.templates.items(), *headers.items()):
            fields = server_fields if name == "join" else client_fields  # A join precedes `set_up`.
            require_known_fields(name, template, (*Arguments._fields, *fields))
    if isinstance(adapter.client, TcpProtocol) and adapter.client.tls:
        for name, template in adapter.client.tls._templates.items():
            require_known_fields(name, template, client_fields)
