"""Prepares the files and command lines of a service's containers, which run in the simulator without Docker.

For the container `api2`, `create` writes its list of mounts to containers/api2/mounts in the run's `WORKSPACE`. A
program then starts as `unshare --root=<that file> -- PROGRAM`. The tracer intercepts the resulting `chroot`, and sets
up the listed mounts (_native/calls/containers.hpp). `Mount` in mounts.py lists the kinds of mount.
"""

import os
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Final

from splitbrain.errors import ContractError, UsageError

from ..runtimes.tracer.environment import FIXED_VARIABLES, SEARCH_PATHS, program_environment
from ..runtimes.tracer.simulation import WORKSPACE
from .image import Image
from .layers import resolve_in_root
from .mounts import PRIVATE, Mount, file_name, mounts_of
from .service import Service

DEFAULT_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
IMAGE_ENVIRONMENT: Final = {**FIXED_VARIABLES, "PATH": DEFAULT_PATH, "PYTHONDONTWRITEBYTECODE": ""}
"""Official Python images contain no bytecode. Writing it is safe, because each run starts from a fresh copy."""
NOBODY_ID: Final = 65534


@dataclass(frozen=True)
class Container:
    """The settings of a service's containers. Each container has a name, such as `api2`.

    `entry` is the command prefix that enters a container. `server` is the installed program that replaces a missing
    image, if any.
    """

    command: Sequence[str]
    health: Sequence[str]
    environment: Mapping[str, str]
    mounts: Sequence[Mount]
    entry: Sequence[str]
    server: str
    readonly: Sequence[str] = ()
    """The targets of read-only mounts."""

    def create(self, name: str, disks: Mapping[str, str]) -> None:
        """Create a container's files and mount list. `disks` maps each named volume to the server that stores it."""
        fields: list[str] = []  # four per mount, for the tracer: kind, name, source and target
        created: dict[str, Path] = {}  # the workspace path of each mount created here, by target
        for mount in self.mounts:
            path = _storage_path(name, mount, disks)
            if mount.kind == "link":  # Create it in the innermost of those mounts that contains it.
                parent_target = max(
                    (target for target in created if PurePosixPath(mount.target).is_relative_to(target)), key=len
                )
                link = created[parent_target] / os.path.relpath(mount.target, parent_target)
                link.parent.mkdir(parents=True, exist_ok=True)
                link.symlink_to(mount.source)
            elif mount.kind in ("bind", "readonly", "copy", "folder"):  # The tracer implements these kinds itself.
                fields += (mount.kind, mount.name or f"{name} {mount.source}", mount.source, mount.target)
            else:
                _create_files(mount, path)
                created[mount.target] = path
                fields += ("bind", "", str(path), mount.target)
        # "sealed" makes a mount read-only. It comes last, because nested mounts must first create their mount points.
        for target in self.readonly:
            fields += ("sealed", "", "", target)
        (_home(name) / "mounts").write_text("".join(f"{text}\0" for text in fields))

    def clear_tmpfs(self, name: str) -> None:
        for mount in self.mounts:
            if mount.kind != "memory":
                continue
            for entry in sorted(_storage_path(name, mount, {}).iterdir()):
                with suppress(OSError):  # The entry may be a mount point.
                    if entry.is_dir() and not entry.is_symlink():
                        shutil.rmtree(entry)
                    else:
                        entry.unlink()

    def stored_file(self, name: str, file: str, disks: Mapping[str, str]) -> Path | None:
        """Return where a container's file is stored, or None if only the container can see it."""
        path = PurePosixPath(os.path.normpath(file))
        mounts = (mount for mount in reversed(self.mounts) if mount.kind != "folder")
        innermost = next((mount for mount in mounts if path.is_relative_to(mount.target)), None)
        if innermost is None or innermost.kind not in ("disk", "empty", "memory", "file"):
            return None
        return _storage_path(name, innermost, disks) / path.relative_to(innermost.target)

    def wrap_command(self, name: str, command: Sequence[str]) -> list[str]:
        """Wrap `command` so that it runs in the container."""
        return [*self.entry, f"--root={_home(name) / 'mounts'}", "--", *command]

    def server_command(self, name: str) -> list[str]:
        """Return the server's command line. `env` removes the host search paths that the tracer adds."""
        host_variables = sorted(
            {variable for names in SEARCH_PATHS.values() for variable in names} - set(self.environment)
        )
        return [
            "/usr/bin/env",
            *(f"--unset={variable}" for variable in host_variables),
            *self.wrap_command(name, self.command),
        ]

    def variables(self, name: str, binaries: Mapping[str, str]) -> dict[str, str]:
        """The environment of the programs in the container."""
        server = {"SPLITBRAIN_SERVER": binaries[self.server]} if self.server else {}
        return {"HOSTNAME": name, **server, **self.environment}


def container_of(service: Service, image: Image, shared: Sequence[Mount] = ()) -> Container:
    """Combine a service with its image and the `shared` mounts of other containers.

    Raises UsageError for an unknown user or an unreadable volume.
    """
    entrypoint = image.entrypoint if service.entrypoint is None else service.entrypoint
    # As in Docker, overriding the entry point also discards the image's command.
    default_command = image.command if service.entrypoint is None else ()
    working_dir = os.path.normpath(os.path.join("/", service.working_dir or image.working_dir))
    user, group, home = _account(image, service.user or image.user)
    # An image without `root` is a fallback that runs the host's programs.
    base = {**IMAGE_ENVIRONMENT, "HOME": home} if image.root else program_environment(os.environ, ["sh"])
    environment = {**base, **image.environment, **service.environment}

    try:
        mounts = mounts_of(service, image, working_dir, shared)
    except OSError as error:
        raise UsageError(f"volumes: {error.filename} cannot be read: {error.strerror}") from None
    return Container(
        command=(*entrypoint, *(default_command if service.command is None else service.command)),
        health=image.health if service.health is None else service.health,
        environment=environment,
        mounts=mounts,
        entry=(_find_unshare(), "--map-root-user", f"--wd={working_dir}", f"--setuid={user}", f"--setgid={group}"),
        server=image.server,
        readonly=[volume.target for volume in service.volumes if volume.is_readonly],
    )


def marker_file(name: str, step: str) -> Path:
    """Return the marker file that records that a container has completed `step`."""
    return _home(name) / step


def _home(name: str) -> Path:
    return WORKSPACE / "containers" / name


def _storage_path(name: str, mount: Mount, disks: Mapping[str, str]) -> Path:
    """Return where a mount's files are stored. `WORKSPACE / server` is the simulated disk of that server.

    A named volume that belongs to no single server goes to `shared-volumes`.
    """
    if mount.name == PRIVATE:
        basename = file_name(mount.target)
        return WORKSPACE / name / basename if mount.kind == "disk" else _home(name) / f"at-{basename}"
    return WORKSPACE / disks.get(mount.name, "shared-volumes") / file_name(mount.name)


def _create_files(mount: Mount, path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        if mount.kind == "text":
            path.write_text(mount.source)
        elif mount.kind == "file":
            shutil.copy2(mount.source, path)
        elif mount.source and not (path.exists() and any(path.iterdir())):  # A shared volume is filled only once.
            shutil.copytree(mount.source, path, symlinks=True, dirs_exist_ok=True)
        else:
            path.mkdir(exist_ok=True)
    except OSError as error:
        raise ContractError(f"the files for {mount.target} cannot be copied: {error}") from None


def _find_unshare() -> str:
    if found := shutil.which("unshare", path=f"{DEFAULT_PATH}:{os.environ.get('PATH', '')}"):
        return found
    raise UsageError("unshare not found: install util-linux")


def _account(image: Image, spec: str) -> tuple[int, int, str]:
    """Resolve a `USER` value such as `redis`, `1000` or `app:staff` to (uid, gid, home folder)."""
    user, _, group = spec.partition(":")
    uid, gid, home = user or "0", "0", "/"
    if entry := _account_entry(image, "passwd", uid):  # name:password:uid:gid:comment:home:shell
        uid, gid = entry[2:4]
        home = entry[5] if len(entry) > 5 else ""
    if group:
        entry = _account_entry(image, "group", group)  # name:password:gid:members
        gid = entry[2] if entry else group

    if image.root and not (uid.isdecimal() and gid.isdecimal()):
        raise UsageError(f"user: the image has no user {spec}: use a numeric user ID")
    user_id, group_id = (int(text) if text.isdecimal() else NOBODY_ID for text in (uid, gid))
    return user_id, group_id, home


def _account_entry(image: Image, table: str, name_or_id: str) -> list[str]:
    """The row of /etc/passwd or /etc/group with this name or number; [] if there is none."""
    with suppress(OSError):
        for line in resolve_in_root(Path(image.root or "/"), f"/etc/{table}").read_text(errors="replace").splitlines():
            if len(row := line.split(":")) > 3 and name_or_id in (row[0], row[2]):
                return row
    return []
