"""The containers of a service in the simulator. The tracer mounts their files (_native/calls/containers.hpp)."""

import os
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Final

from splitbrain.errors import ContractError, UsageError

from ..runtimes.tracer.environment import FIXED, SEARCH_PATHS, of_program
from ..runtimes.tracer.simulation import WORKSPACE
from .image import Image
from .layers import inside
from .mounts import OWN, Mount, file_name, mounts_of
from .service import Service

USUAL_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
IN_IMAGES: Final = {**FIXED, "PATH": USUAL_PATH, "PYTHONDONTWRITEBYTECODE": ""}
"""The official images of Python have no compiled modules. A run may write them, because it begins with a new copy."""
NOBODY: Final = 65534


@dataclass(frozen=True)
class Container:
    """The settings of a service's containers. Each container has a name, such as `api2`.

    `entry` begins each command that runs in one. `server` is the installed program of a stand-in, if it has one.
    """

    command: Sequence[str]
    health: Sequence[str]
    environment: Mapping[str, str]
    mounts: Sequence[Mount]
    entry: Sequence[str]
    server: str
    readonly: Sequence[str] = ()
    """The targets of the mounts that it cannot change."""

    def create(self, name: str, disks: Mapping[str, str]) -> None:
        """Make the files of a container. `disks` has the server on whose disk each named volume lies."""
        listed: list[str] = []
        made: dict[str, Path] = {}
        for mount in self.mounts:
            place = _place(name, mount, disks)
            if mount.kind == "link":
                home = max((each for each in made if PurePosixPath(mount.target).is_relative_to(each)), key=len)
                link = made[home] / os.path.relpath(mount.target, home)
                link.parent.mkdir(parents=True, exist_ok=True)
                link.symlink_to(mount.source)
            elif mount.kind in ("bind", "readonly", "copy", "folder"):
                listed += (mount.kind, mount.name or f"{name} {mount.source}", mount.source, mount.target)
            else:
                _make(mount, place)
                made[mount.target] = place
                listed += ("bind", "", str(place), mount.target)
        for target in self.readonly:  # last, because other mounts may need folders in them
            listed += ("sealed", "", "", target)
        (_home(name) / "mounts").write_text("".join(f"{text}\0" for text in listed))

    def forget(self, name: str) -> None:
        """Empty the folders that lie in memory."""
        for mount in (each for each in self.mounts if each.kind == "memory"):
            for entry in sorted(_place(name, mount, {}).iterdir()):
                with suppress(OSError):  # another mount lies there
                    shutil.rmtree(entry) if entry.is_dir() and not entry.is_symlink() else entry.unlink()

    def words(self, name: str, command: Sequence[str]) -> list[str]:
        """The command that runs this one in the container."""
        return [*self.entry, f"--root={_home(name) / 'mounts'}", "--", *command]

    def server_words(self, name: str) -> list[str]:
        """The command of a server. `env` drops the search paths of this machine that the tracer adds."""
        foreign = sorted({each for names in SEARCH_PATHS.values() for each in names} - set(self.environment))
        return ["/usr/bin/env", *(f"--unset={each}" for each in foreign), *self.words(name, self.command)]

    def variables(self, name: str, binaries: Mapping[str, str]) -> dict[str, str]:
        """The environment of the programs in the container."""
        server = {"SPLITBRAIN_SERVER": binaries[self.server]} if self.server else {}
        return {"HOSTNAME": name, **server, **self.environment}


def container_of(service: Service, image: Image, shared: Sequence[Mount] = ()) -> Container:
    """`shared` are mounts of other containers that it gets too. Raises UsageError for a user that the image lacks."""
    entrypoint = image.entrypoint if service.entrypoint is None else service.entrypoint
    usual = image.command if service.entrypoint is None else ()
    working_dir = os.path.normpath(os.path.join("/", service.working_dir or image.working_dir))
    user, group, home = _account(image, service.user or image.user)
    base = {**IN_IMAGES, "HOME": home} if image.root else of_program(os.environ, ["sh"])
    environment = {**base, **image.environment, **service.environment}
    try:
        mounts = mounts_of(service, image, working_dir, shared)
    except OSError as error:
        raise UsageError(f"volumes: {error.filename} cannot be read: {error.strerror}") from None
    return Container(
        command=(*entrypoint, *(usual if service.command is None else service.command)),
        health=image.health if service.health is None else service.health,
        environment=environment,
        mounts=mounts,
        entry=(_unshare(), "--map-root-user", f"--wd={working_dir}", f"--setuid={user}", f"--setgid={group}"),
        server=image.server,
        readonly=[each.target for each in service.volumes if each.is_readonly],
    )


def mark(name: str, step: str) -> Path:
    """The file that says that a container has taken this step."""
    return _home(name) / step


def _home(name: str) -> Path:
    return WORKSPACE / "containers" / name


def _place(name: str, mount: Mount, disks: Mapping[str, str]) -> Path:
    """The place of a mount's files in the workspace. The directory of a server is its simulated disk."""
    if mount.name == OWN:
        place = file_name(mount.target)
        return WORKSPACE / name / place if mount.kind == "disk" else _home(name) / f"at-{place}"
    return WORKSPACE / disks.get(mount.name, "shared-volumes") / file_name(mount.name)


def _make(mount: Mount, place: Path) -> None:
    place.parent.mkdir(parents=True, exist_ok=True)
    try:
        if mount.kind == "text":
            place.write_text(mount.source)
        elif mount.kind == "file":
            shutil.copy2(mount.source, place)
        elif mount.source and not (place.exists() and any(place.iterdir())):
            shutil.copytree(mount.source, place, symlinks=True, dirs_exist_ok=True)
        else:
            place.mkdir(exist_ok=True)
    except OSError as error:
        raise ContractError(f"the files for {mount.target} cannot be copied: {error}") from None


def _unshare() -> str:
    if found := shutil.which("unshare", path=f"{USUAL_PATH}:{os.environ.get('PATH', '')}"):
        return found
    raise UsageError("unshare not found: install util-linux")


def _account(image: Image, written: str) -> tuple[int, int, str]:
    """The user, the group and the home folder for `USER`, as in `redis`, `1000` or `app:staff`."""
    user, _, group = written.partition(":")
    account = _row(image, "passwd", user or "0") or ["", "", user or "0", "0", "", "/"]
    ids = account[2], (_row(image, "group", group) or ["", "", group])[2] if group else account[3]
    if image.root and not all(map(str.isdecimal, ids)):
        raise UsageError(f"user: the image has no user {written}: use a numeric user ID")
    user_id, group_id = (int(each) if each.isdecimal() else NOBODY for each in ids)
    return user_id, group_id, "".join(account[5:6])


def _row(image: Image, table: str, wanted: str) -> list[str]:
    """The row of /etc/passwd or /etc/group with this name or number; [] if there is none."""
    with suppress(OSError):
        for line in inside(Path(image.root or "/"), f"/etc/{table}").read_text(errors="replace").splitlines():
            if len(row := line.split(":")) > 3 and wanted in (row[0], row[2]):
                return row
    return []
