"""Finds where a container's server stores its data, and whether killing it could destroy the user's data.

    container command                risk
    redis-server --appendonly yes    none, provided that the caller finds its log on a disk
    redis-server --save ""           certain: the keys are only in memory
    ./start.sh                       possible: a script might empty a folder or create a new cluster at each start

`storage_of` finds the server program, and calls that database's function with the command's `words` from the program
on. `engine.ask` runs a Docker or Podman command. `flags_of` parses flags into a dictionary, and gives each two dashes,
so `-D` appears as `--D`. `values_of` adds the environment variables.
"""

import posixpath
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final

from splitbrain.errors import UsageError

from ..cluster import Risk
from .engine import Container, Engine
from .images import flags_of, values_of

IN_MEMORY: Final = "is started without persistence, so a kill would erase its keys"
_OFFICIAL: Final = re.compile(
    r"(docker\.io/)?(library/|valkey/)?(redis|valkey|postgres|mariadb|mongo|nats|rabbitmq|zookeeper)([:@].*)?"
)
"""The images whose entry point creates data only where there is none, and then runs its arguments."""
_NEW_GALERA: Final = re.compile(
    r"wsrep[-_]new[-_]cluster|wsrep[-_]cluster[-_]address=gcomm://(\s|$)|MARIADB_GALERA_CLUSTER_BOOTSTRAP=yes"
)
_ROLE_SETTINGS: Final = "global/2964"
"""PostgreSQL's table of the settings of roles and databases, pg_db_role_setting."""


@dataclass(frozen=True)
class Storage:
    """A server's known data folders, and the risk that a kill poses even if they are on disk.

    `witnesses` are paths that the server has certainly created. If one is not found on disk, its data may be in memory.
    """

    folders: Sequence[str] = ()
    risk: Risk | None = None
    witnesses: Sequence[str] = ()


def storage_of(engine: Engine, server: Container) -> Storage:
    """Find a known server program in the container's command, and apply its function from `_SERVERS`."""
    words = _without_entry_point(server)
    index = next((index for index, word in enumerate(words) if PurePosixPath(word).name in _SERVERS), None)
    storage = Storage() if index is None else _SERVERS[PurePosixPath(words[index]).name](engine, server, words[index:])
    settings = " ".join((*server.command, *map("=".join, server.variables.items())))
    # A script with a condition may run a dangerous command only at its first start, so that risk is not certain.
    is_conditional = re.search(r"\b(if|case) |\|\|", " ".join(server.command))
    if _NEW_GALERA.search(settings) and not is_conditional:
        return Storage(storage.folders, _founds_galera())
    # At index 0 the server is started directly. Behind a script, only a certain, unconditional risk still holds.
    if index == 0 or (storage.risk and storage.risk.is_certain and not is_conditional):
        return storage
    starter = PurePosixPath(server.command[0]).name
    return Storage(storage.folders, Risk(f"is started by {starter}, which may not keep the data when it runs again"))


def _without_entry_point(server: Container) -> list[str]:
    """Return the container's command, without an official entry point or an `sh -c` around a single command."""
    words = server.command
    script, official = PurePosixPath(words[0]).name, _OFFICIAL.fullmatch(server.config.get("Image", ""))
    # A mount may hide the image's script behind the user's own.
    is_replaced = any(each["Destination"].endswith((script, "/bin")) for each in server.mounts)
    if official and script == "docker-entrypoint.sh" and not is_replaced:
        words = words[1:]
        if not words or words[0].startswith("-") or words[0].endswith(".conf"):  # the script adds the program
            programs = {"redis": "redis-server", "valkey": "valkey-server", "nats": "nats-server"}
            programs |= {"mariadb": "mariadbd", "mongo": "mongod"}
            words = [programs.get(official[3], official[3]), *words]  # Group 3 is the image's name.
    if len(words) == 3 and PurePosixPath(words[0]).name in ("sh", "bash") and re.fullmatch(r"-\w*c", words[1]):
        text = words[2].replace("\\\n", " ").strip()
        with suppress(ValueError):
            inner = shlex.split(text)
            is_single_command = not re.search(
                r"[;&|\n`]|\$\((?!cat )", text
            )  # `$(cat FILE)` only reads, so it is allowed.
            # Drop a leading `exec`. A longer script keeps its shell as first word, so that it is not a direct start.
            return inner[inner[:1] == ["exec"] :] if is_single_command else [words[0], *inner]
    return words


def _redis(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    if "--sentinel" in words:
        return Storage()
    config_file = words[1] if len(words) > 1 and not words[1].startswith("-") else ""
    config_text = engine.text(server, _path(server, config_file)) if config_file else ""
    settings = {}
    for line in (
        *config_text.splitlines(),
        *" ".join(words).split(" --")[1:],
    ):  # Each flag acts as an extra line of the file.
        name, _, value = line.strip().partition(" ")
        settings[name.lower()] = value.strip("\"' \t")
    folders = [_path(server, settings.get("dir", ""))]
    if settings.get("appendonly") == "yes":
        log = f"{folders[0]}/{settings.get('appenddirname', 'appendonlydir')}"
        if not engine.has_on_disk(server, log):  # before Redis 7 it is one file
            log = f"{folders[0]}/{settings.get('appendfilename', 'appendonly.aof')}"
        return Storage(folders, witnesses=[log])
    has_read_all_settings = "include" not in settings and (config_text or not config_file)
    if has_read_all_settings and (settings.get("save"), settings.get("appendonly", "no")) == ("", "no"):
        return Storage(folders, Risk(IN_MEMORY, is_certain=True))
    return Storage(folders, Risk("is not started with `appendonly yes`, so a kill may lose its newest keys"))


def _etcd(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    values = values_of(server)

    def setting(name: str) -> str | None:
        return values.get(f"--{name}", values.get(f"ETCD_{name.upper().replace('-', '_')}"))

    data = _path(server, setting("data-dir") or f"{setting('name') or 'default'}.etcd")
    folders = [data, _path(server, setting("wal-dir") or f"{data}/member/wal")]
    if setting("force-new-cluster") not in (None, "false"):
        return Storage(folders, Risk("has --force-new-cluster, so it would leave its cluster after a kill", True))
    if setting("config-file"):
        return Storage(folders, Risk("is configured by a file, so its data directory is unknown"))
    return Storage(folders, witnesses=[f"{data}/member/snap", folders[1]])


def _postgres(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    values = values_of(server)
    folder = _path(server, values.get("--data_directory") or values.get("--D") or values.get("PGDATA", ""))
    try:  # Each unlogged table has an `_init` file, which replaces it after a crash.
        unlogged = engine.ask(
            "exec", server.id, "find", "-L", f"{folder}/base", f"{folder}/pg_tblspc", "-name", "*_init"
        )
    except UsageError:
        return Storage([folder], Risk("may have unlogged tables, which a kill would empty"))
    if unlogged:
        return Storage([folder], Risk("has unlogged tables, which a kill would empty", is_certain=True))
    witnesses = [f"{folder}/PG_VERSION", f"{folder}/pg_wal/archive_status"]
    return Storage([folder], _early_commits(engine, server, words[0], folder), witnesses)


def _early_commits(engine: Engine, server: Container, program: str, folder: str) -> Risk | None:
    """Return a risk if `synchronous_commit` is unknown, or is turned off by a flag, a file or a role's settings."""
    flags = {name[2:].replace("-", "_"): value for name, value in values_of(server).items() if name.startswith("--")}
    files = ["-D", _path(server, flags.get("D", folder))]
    files += [f"--config_file={flags['config_file']}"] if "config_file" in flags else []
    try:
        file_setting = engine.ask("exec", server.id, program, "-C", "synchronous_commit", *files)
        role_settings = engine.ask("exec", server.id, "cat", f"{folder}/{_ROLE_SETTINGS}")
    except UsageError:
        return Risk("does not report its synchronous_commit setting, so a kill may lose its newest commits")
    setting = flags.get("synchronous_commit", file_setting.decode(errors="replace").strip())
    if re.search(rb"(?i)synchronous_commit=(off|false|no|0)", f"synchronous_commit={setting}".encode() + role_settings):
        return Risk("has synchronous_commit=off, so a kill may lose its newest commits")
    return None


def _mariadb(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    files = [word for word in words if word.startswith("--defaults-")]
    try:
        file_options = (
            engine.ask("exec", server.id, words[0], *files, "--print-defaults").decode(errors="replace").split()
        )
    except UsageError:
        return Storage((), Risk("does not report its settings, so it may not start again after a kill"))
    options = [*file_options, *words]
    folders = [flags_of(options).get("--datadir", "/var/lib/mysql")]
    if _NEW_GALERA.search(" ".join(options)):
        return Storage(folders, _founds_galera())
    return Storage(folders, Risk("may have MEMORY or MyISAM tables, which a kill would damage"))


def _mongodb(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    flags = flags_of(words)
    folders = [_path(server, flags.get("--dbpath", "/data/db"))]
    if flags.get("--storageEngine") == "inMemory":
        return Storage(folders, Risk(IN_MEMORY, is_certain=True))
    if flags.keys() & {"--config", "--f", "--nojournal"}:
        return Storage(folders, Risk("is not known to keep a journal on a disk"))
    return Storage(folders, witnesses=[f"{folders[0]}/WiredTiger"])


def _nats(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    flags = flags_of(words)
    folder = flags.get("--sd") or flags.get("--store_dir")
    if not folder and not any(re.match(r"--?c(onfig)?(=|$)", word) for word in words):
        folder = server.variables.get("TMPDIR", "/tmp")
    return Storage([_path(server, folder or "")], Risk("may have streams in memory, which a kill would erase"))


def _rabbitmq(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    return Storage((), Risk("may have transient queues or messages, which a kill would erase"))


def _zookeeper(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    folders = [server.variables.get("ZOO_DATA_DIR", "/data"), server.variables.get("ZOO_DATA_LOG_DIR", "/datalog")]
    return Storage(folders, witnesses=[f"{folder}/version-2" for folder in folders])


def _sentinel(engine: Engine, server: Container, words: Sequence[str]) -> Storage:
    return Storage()


def _founds_galera() -> Risk:
    return Risk("starts a new Galera cluster, so it would never join the others again after a kill", is_certain=True)


def _path(server: Container, name: str) -> str:
    return posixpath.normpath(posixpath.join(server.config["WorkingDir"] or "/", name))


_SERVERS: Final[Mapping[str, Callable[[Engine, Container, Sequence[str]], Storage]]] = {
    "redis-server": _redis,
    "valkey-server": _redis,
    "redis-sentinel": _sentinel,
    "valkey-sentinel": _sentinel,
    "etcd": _etcd,
    "postgres": _postgres,
    "mariadbd": _mariadb,
    "mysqld": _mariadb,
    "mongod": _mongodb,
    "nats-server": _nats,
    "rabbitmq-server": _rabbitmq,
    "zkServer.sh": _zookeeper,
}
