"""Lists the images in an archive, using the `manifest.json` of `docker save` and the OCI `index.json`."""

import hashlib
import re
import tarfile
from collections.abc import Iterator
from typing import IO, Final

import msgspec

from ..runtimes.arch.host import is_host_architecture

NAME_ANNOTATIONS: Final = ("io.containerd.image.name", "org.opencontainers.image.ref.name")
"""The annotations that name an image."""


class ImageEntry(msgspec.Struct, rename="pascal"):
    """An image: the paths of its files in the archive, and its names. A digest is the name `@sha256:…`."""

    config: str
    layers: list[str]
    repo_tags: list[str] | None = None


class _Descriptor(msgspec.Struct):
    digest: str
    annotations: dict[str, str] = {}
    platform: dict[str, object] = {}

    @property
    def path(self) -> str:
        return f"blobs/{self.digest.replace(':', '/')}"


class _Manifest(msgspec.Struct):
    """An image manifest, or an index of other `manifests`."""

    manifests: list[_Descriptor] = []
    config: _Descriptor | None = None
    layers: list[_Descriptor] = []


def entries_of(archive: tarfile.TarFile) -> dict[str, ImageEntry]:
    """Return the images by config digest. Archives from Docker 25 and later list them in both formats."""
    listed: list[ImageEntry] = []
    has_index = _has_member(archive, "index.json")
    if _has_member(archive, "manifest.json") or not has_index:  # If both files are missing, this raises KeyError.
        listed += _read_json(archive, "manifest.json", list[ImageEntry])
    if has_index:
        listed += _read_oci_index(archive, "index.json", [])

    entries: dict[str, ImageEntry] = {}
    for entry in listed:
        digest = hashlib.sha256(open_member(archive, entry.config).read()).hexdigest()
        merged = entries.setdefault(digest, entry)
        merged.repo_tags = [*(merged.repo_tags or ()), *(entry.repo_tags or ())]
    return entries


def normalized_names(name: str) -> list[str]:
    """Return the normalized digest and tag of an image name: `docker.io/library/redis` gives `["redis:latest"]`."""
    name, sign, digest = re.sub(r"^(docker\.io/|localhost/)?(library/)?", "", name).partition("@")
    tagged = [name] if ":" in name.rpartition("/")[2] else []  # An earlier colon precedes a registry's port.
    return [sign + digest, *tagged] if digest else tagged or [f"{name}:latest"]


def is_runnable(architecture: str) -> bool:
    """Return whether this machine can run an image. An image that names no architecture is tried."""
    return not architecture or is_host_architecture(architecture)


def open_member(archive: tarfile.TarFile, name: str) -> IO[bytes]:
    """Open a member of the archive. Raises KeyError if it is missing."""
    file = archive.extractfile(name if name in archive.getnames() else f"./{name}")
    if file is None:
        raise KeyError(name)
    return file


def _has_member(archive: tarfile.TarFile, name: str) -> bool:
    return not {name, f"./{name}"}.isdisjoint(archive.getnames())


def _read_json[T](archive: tarfile.TarFile, name: str, form: type[T]) -> T:
    return msgspec.json.decode(open_member(archive, name).read(), type=form)


def _read_oci_index(archive: tarfile.TarFile, path: str, names: list[str]) -> Iterator[ImageEntry]:
    """Yield the images of an OCI index. It may list attestations and other platforms that the archive omits."""
    manifest = _read_json(archive, path, _Manifest)
    if manifest.config is not None and _has_member(archive, manifest.config.path):
        yield ImageEntry(manifest.config.path, [descriptor.path for descriptor in manifest.layers], names)
    present = [descriptor for descriptor in manifest.manifests if _has_member(archive, descriptor.path)]
    runnable = [each for each in present if is_runnable(str(each.platform.get("architecture", "")))]
    # Another platform's image is listed, so that image_store.py can say why it cannot run.
    for descriptor in runnable or present[:1]:
        annotated_name = [descriptor.annotations[key] for key in NAME_ANNOTATIONS if key in descriptor.annotations][:1]
        yield from _read_oci_index(archive, descriptor.path, [*names, *annotated_name, f"@{descriptor.digest}"])
