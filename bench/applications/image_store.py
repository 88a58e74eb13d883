"""Finds images in archives of `docker save` and in the local engine, and keeps their files in the user's cache."""

import hashlib
import os
import re
import shutil
import subprocess
import tarfile
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO, Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.systems.running.engine import output_of

from .image import Image
from .layers import unpack
from .service import health_command, tcp_ports

_DAMAGE: Final = (OSError, EOFError, KeyError, tarfile.TarError, zlib.error, msgspec.DecodeError)


class _Entry(msgspec.Struct, rename="pascal"):
    """An image in the manifest of an archive."""

    config: str
    layers: list[str]
    repo_tags: list[str] | None = None


class _Health(msgspec.Struct, rename="pascal"):
    test: list[str] | None = None


class _Config(msgspec.Struct, rename="pascal"):
    entrypoint: list[str] | None = None
    cmd: list[str] | None = None
    env: list[str] | None = None
    working_dir: str = ""
    user: str = ""
    exposed_ports: dict[str, object] | None = None
    volumes: dict[str, object] | None = None
    healthcheck: _Health | None = None


class _Description(msgspec.Struct):
    architecture: str = "amd64"
    config: _Config | None = None


def stored(name: str, archives: Sequence[Path]) -> Image | None:
    """The image from the first archive that has it, or else from the engine; None if neither has it.

    Nothing is pulled. Raises UsageError if the image cannot be unpacked.
    """
    for path in archives:
        with _reading(f"the archive {path.name}"):
            if digest := _digests(path, path.stat().st_mtime_ns).get(_full(name)):
                return _image(_unpacked(path, digest), f"from the image {name} in {path.name}")
    if found := _in_engine(name, os.environ.get("PATH"), os.environ.get("DOCKER_HOST")):
        with _reading(f"the image {name}"):
            return _image(_saved(*found), f"from the image {name}")
    return None


def _full(name: str) -> str:
    """The one spelling of a name: `docker.io/library/redis` means `redis:latest`. A digest after a tag is dropped."""
    name = re.sub(r"^(docker\.io/|localhost/)?(library/)?", "", name)
    return name.partition("@")[0] if ":" in name.rpartition("/")[2] else f"{name}:latest"


def _cache() -> Path:
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "splitbrain", "images").absolute()
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    return folder


@contextmanager
def _reading(what: str) -> Iterator[None]:
    try:
        yield
    except (*_DAMAGE, UsageError) as error:
        reason = " ".join(str(error).split())[:200]
        raise UsageError(f"{what} cannot be unpacked: {reason}; `docker save` writes such archives") from None


def _file(archive: tarfile.TarFile, name: str) -> IO[bytes]:
    file = archive.extractfile(name if name in archive.getnames() else f"./{name}")
    if file is None:
        raise KeyError(name)
    return file


def _entries(archive: tarfile.TarFile) -> dict[str, _Entry]:
    """The images of an archive by their digests."""
    entries = msgspec.json.decode(_file(archive, "manifest.json").read(), type=list[_Entry])
    return {hashlib.sha256(_file(archive, each.config).read()).hexdigest(): each for each in entries}


@lru_cache
def _digests(path: Path, modified: int) -> dict[str, str]:
    """The digests of an archive's images by their names. The time is an argument so that a new file is read again."""
    with tarfile.open(path) as archive:
        return {_full(tag): digest for digest, each in _entries(archive).items() for tag in each.repo_tags or ()}


def _unpacked(path: Path, digest: str, is_only: bool = False) -> Path:
    """The folder of an image. Other processes may unpack it at the same time, so it gets its name last."""
    folder = _cache() / digest
    if not folder.exists():
        with tarfile.open(path) as archive, TemporaryDirectory(dir=folder.parent) as temporary:
            entries, new = _entries(archive), Path(temporary, "image")
            entry = next(iter(entries.values())) if is_only else entries[digest]
            (new / "files").mkdir(parents=True)
            (new / "config.json").write_bytes(_file(archive, entry.config).read())
            for layer in entry.layers:
                unpack(_file(archive, layer), new / "files")
            with suppress(OSError):
                new.rename(folder)
    return folder


@lru_cache
def _in_engine(name: str, search_path: str | None, host: str | None) -> tuple[Sequence[str], str] | None:
    """The command of the engine that has the image, and the image's id. `host` is the value of DOCKER_HOST.

    Each engine is asked once, so that all seeds get the same image.
    """
    options = {"docker": (), "podman": ("--url", host) if host else ()}  # Podman does not read the variable.
    programs = {each: shutil.which(each, path=search_path) for each in options}
    for engine in [(program, *options[each]) for each, program in programs.items() if program]:
        with suppress(UsageError):
            answer = output_of((*engine, "image", "inspect", "--format={{.Id}}", "--", name)).decode()
            if found := re.search(r"[0-9a-f]{64}", answer):
                return engine, found[0]
    return None


def _saved(engine: Sequence[str], digest: str) -> Path:
    if (_cache() / digest).exists():
        return _cache() / digest
    with TemporaryDirectory(dir=_cache()) as temporary:
        path = Path(temporary, "image.tar")
        with path.open("wb") as file:  # A confined engine, such as a snap, cannot open files in the cache.
            saved = subprocess.run((*engine, "save", digest), stdout=file, stderr=subprocess.PIPE, text=True)
        if saved.returncode:
            raise UsageError(saved.stderr)
        return _unpacked(path, digest, is_only=True)


def _image(folder: Path, origin: str) -> Image:
    described = msgspec.json.decode((folder / "config.json").read_bytes(), type=_Description)
    if described.architecture != "amd64":
        raise UsageError(f"it is for {described.architecture}, and the simulator runs only amd64")
    config = described.config or _Config()
    return Image(
        origin=origin,
        root=str(folder / "files"),
        digest=folder.name[:16],
        entrypoint=tuple(config.entrypoint or ()),
        command=tuple(config.cmd or ()),
        health=health_command((config.healthcheck or _Health()).test) or (),
        environment=dict(each.partition("=")[::2] for each in config.env or ()),
        working_dir=config.working_dir,
        user=config.user,
        ports=tuple(port for each in config.exposed_ports or () for port in tcp_ports(each)),
        volumes=tuple(map(os.path.normpath, config.volumes or ())),
    )
