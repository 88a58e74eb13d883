"""Finds images in archives of `docker save` and in the local engine, and keeps their files in the user's cache.

The engine is Docker or Podman. The cache has a folder per digest, with `config.json` and the root file system `files/`.
"""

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
from typing import Final
lazy from compression.zstd import ZstdError

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND
from splitbrain.systems.running.engine import output_of

from ..runtimes.arch.host import host_image_platform
from .archives import entries_of, is_runnable, normalized_names, open_member
from .image import Image
from .layers import unpack
from .service import health_command, signal_of, tcp_ports

_ARCHIVE_ERRORS: Final = (
    OSError,
    EOFError,
    KeyError,
    tarfile.TarError,
    RecursionError,
    zlib.error,
    msgspec.DecodeError,
)


class _Health(msgspec.Struct, rename="pascal"):
    test: list[str] | None = None
    start_period: int = 0  # nanoseconds


class _Config(msgspec.Struct, rename="pascal"):
    entrypoint: list[str] | None = None
    cmd: list[str] | None = None
    env: list[str] | None = None
    working_dir: str = ""
    user: str = ""
    stop_signal: str = ""
    exposed_ports: dict[str, object] | None = None
    volumes: dict[str, object] | None = None
    healthcheck: _Health | None = None


class _Description(msgspec.Struct):
    architecture: str = ""
    config: _Config | None = None


def find_image(name: str, archives: Sequence[Path]) -> Image | None:
    """The image from the first archive that has it, or else from the engine; None if neither has it.

    Nothing is pulled. Raises UsageError if the image cannot be unpacked.
    """
    for path in archives:
        with _archive_errors(f"the archive {path.name}"):
            known = _digests(path, path.stat().st_mtime_ns)
            if digest := next(filter(None, map(known.get, normalized_names(name))), None):
                return _load_image(_unpack_to_cache(path, digest), f"from the image {name} in {path.name}")
    if found := _find_in_engine(name, os.environ.get("PATH"), os.environ.get("DOCKER_HOST")):
        with _archive_errors(f"the image {name}"):
            return _load_image(_export_to_cache(*found), f"from the image {name}")
    return None


def _cache_folder() -> Path:
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "splitbrain", "images").absolute()
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    return folder


@contextmanager
def _archive_errors(what: str) -> Iterator[None]:
    try:
        yield
    except (*_ARCHIVE_ERRORS, ZstdError, UsageError) as error:
        reason = " ".join(str(error).split())[:200]
        raise UsageError(f"{what} cannot be unpacked: {reason}; create the archive with `docker save`") from None


@lru_cache
def _digests(path: Path, modified: int) -> dict[str, str]:
    """Map an archive's image names to digests. `modified` only serves as a cache key."""
    with tarfile.open(path) as archive:
        tags = [(tag, digest) for digest, entry in entries_of(archive).items() for tag in entry.repo_tags or ()]
    return {name: digest for tag, digest in tags for name in normalized_names(tag)}


def _unpack_to_cache(path: Path, digest: str, has_single_image: bool = False) -> Path:
    """Unpack an image into the cache, and return its folder. The final rename makes concurrent unpacking safe."""
    folder = _cache_folder() / digest
    if not folder.exists():
        with tarfile.open(path) as archive, TemporaryDirectory(dir=folder.parent) as temporary:
            entries = entries_of(archive)
            new = Path(temporary, "image")
            entry = next(iter(entries.values())) if has_single_image else entries[digest]
            (new / "files").mkdir(parents=True)
            (new / "config.json").write_bytes(open_member(archive, entry.config).read())
            for layer in entry.layers:
                unpack(open_member(archive, layer), new / "files")
            with suppress(OSError):  # Another process may have finished first.
                new.rename(folder)
    return folder


@lru_cache
def _find_in_engine(name: str, search_path: str | None, host: str | None) -> tuple[Sequence[str], str] | None:
    """Return the command of the engine that has the image, and the image id. `host` is the value of DOCKER_HOST.

    The result is cached, so that all seeds use the same image.
    """
    options = {"docker": (), "podman": ("--url", host) if host else ()}  # Podman does not read the variable.
    programs = {tool: shutil.which(tool, path=search_path) for tool in options}
    for engine in [(program, *options[tool]) for tool, program in programs.items() if program]:
        with suppress(UsageError):
            output = output_of((*engine, "image", "inspect", "--format={{.Id}}", "--", name)).decode()
            if image_id := re.search(r"[0-9a-f]{64}", output):
                return engine, image_id[0]
    return None


def _export_to_cache(engine: Sequence[str], digest: str) -> Path:
    if (_cache_folder() / digest).exists():
        return _cache_folder() / digest
    with TemporaryDirectory(dir=_cache_folder()) as temporary:
        path = Path(temporary, "image.tar")
        with path.open("wb") as file:  # A confined engine, such as a snap, cannot open files in the cache.
            saved = subprocess.run((*engine, "save", digest), stdout=file, stderr=subprocess.PIPE, text=True)
        if saved.returncode:
            raise UsageError(saved.stderr)
        return _unpack_to_cache(path, digest, has_single_image=True)


def _load_image(folder: Path, origin: str) -> Image:
    described = msgspec.json.decode((folder / "config.json").read_bytes(), type=_Description)
    if not is_runnable(described.architecture):
        raise UsageError(
            f"the image is built for {described.architecture}, but this machine needs {host_image_platform()}"
        )
    config = described.config or _Config()
    return Image(
        origin=origin,
        root=str(folder / "files"),
        digest=folder.name[:16],
        entrypoint=tuple(config.entrypoint or ()),
        command=tuple(config.cmd or ()),
        health=health_command((config.healthcheck or _Health()).test) or (),
        environment=dict(entry.partition("=")[::2] for entry in config.env or ()),
        working_dir=config.working_dir,
        user=config.user,
        stop_signal=signal_of(config.stop_signal),
        starts_within=(config.healthcheck or _Health()).start_period / SECOND,
        ports=tuple(port for spec in config.exposed_ports or () for port in tcp_ports(spec)),
        volumes=tuple(map(os.path.normpath, config.volumes or ())),
    )
