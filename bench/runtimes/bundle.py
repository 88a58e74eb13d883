"""Packs the system under test into one ZIP file, named by its SHA-256, for Dask workers, SSH hosts and CI artifacts.

Relative paths are preserved, so an adapter finds its programs wherever the bundle is unpacked. For example, a test that
runs in `/home/me/kv/tests` and uses `adapter.py` and `../bin/server` gives the entries `tests/adapter.py` and
`bin/server`. The manifest records `tests` as the working directory.
"""

import hashlib
import io
import os
import re
import stat
import sys
import zipfile
import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.masking import current_mask, unmasked

from ..definition.catalogue import is_simulated_compose_file
from ..definition.included_paths import included_paths
from ..definition.secret_files import is_hidden_data, is_likely_secret
from ..definition.test import Test
from ..definition.user_files import UserFile, hashes, is_in_project, named_paths, project_files_of
from .provenance import MANIFEST, commits_of

FORMAT: Final = 1
MIB: Final = 1 << 20
_MASKED: Final = b"masked"
"""The ZIP comment of a file whose secrets are masked."""
MAX_BYTES: Final = 512 * MIB
"""Bytes before compression. A bundle is held in memory, by Dask's scheduler too."""


class Manifest(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a bundle. Paths are relative to its root, unless stated otherwise."""

    format: int = FORMAT
    files: dict[str, str]
    """The SHA-256 of each file."""
    commits: dict[str, str]  # The Git commits of "splitbrain" and of the "project", where known.
    working_directory: str
    import_path: list[str]
    """The folders that Python must search, relative to the working directory."""
    relocations: dict[str, str]
    """For each option value with an absolute path, the same value with a path relative to the working directory."""
    recorded_hashes: list[dict[str, str]]
    """The `Provenance.files` of its tests, by which a stored run finds its bundle."""


@dataclass(frozen=True)
class Bundle:
    """The bytes of a ZIP file with a manifest."""

    archive: bytes

    @cached_property
    def digest(self) -> str:
        return hashlib.sha256(self.archive).hexdigest()

    @cached_property
    def manifest(self) -> Manifest:
        return read_manifest(io.BytesIO(self.archive))

    @property
    def paths(self) -> set[Path]:
        """The absolute paths of its files, if it was packed in the working directory."""
        names = (os.path.relpath(name, self.manifest.working_directory) for name in self.manifest.files)
        return {Path(os.path.abspath(name)) for name in names}

    def without_secrets(self) -> Bundle:
        """Return the bundle to store. It masks the files that contain a secret, and `unpack` restores them."""
        if not (mask := current_mask()):
            return self
        buffer = io.BytesIO()
        with zipfile.ZipFile(io.BytesIO(self.archive)) as source, zipfile.ZipFile(buffer, "w") as copy:
            if not any(mask.has_secret(source.read(entry)) for entry in source.infolist()):
                return self
            for entry in source.infolist():
                data = source.read(entry)
                if mask.has_secret(data):
                    data, entry.comment = mask.apply(data), _MASKED
                copy.writestr(entry, data, compresslevel=1)
        return Bundle(buffer.getvalue())

    def unpack(self, folder: Path) -> Path:
        """Write the files into an empty folder, and return the working directory among them."""
        with zipfile.ZipFile(io.BytesIO(self.archive)) as archive:
            for entry in archive.infolist():
                # `extract` ignores the Unix mode, which ZIP stores in the upper 16 bits of `external_attr`.
                path = Path(archive.extract(entry, folder))
                if entry.comment == _MASKED:
                    path.write_bytes(unmasked(path.read_bytes()))
                path.chmod((entry.external_attr >> 16) & 0o777)
        working_directory = folder / self.manifest.working_directory
        working_directory.mkdir(parents=True, exist_ok=True)
        return working_directory


def bundle_of(tests: Sequence[Test], extra_files: Iterable[UserFile] = ()) -> Bundle:
    """Pack the project files that these tests use. Raises UsageError if they are too large or cannot be read."""
    for pattern in (pattern for test in tests for pattern in test.include.split(",")):
        if pattern and not any(included_paths(pattern)):
            raise UsageError(f"--include {pattern}: no file matches: paths are relative to the working directory")
    used = {file for test in tests for file in project_files_of(test)}
    used.update(file for file in extra_files if not is_hidden_data(file.path))
    included = {path for test in tests for path in included_paths(test.include) if is_in_project(path)}
    # A file that looks like a secret is packed only if `--include` selects it.
    files = [file for file in used if file.path in included or _is_bundled_by_default(file.path)]
    folders = sorted(filter(Path.is_dir, included))
    paths = sorted({Path(os.path.abspath(file.path)) for file in files})
    root = Path(os.path.commonpath([Path.cwd(), *(path.parent for path in (*paths, *folders))]))
    try:
        _require_within_limit(paths)
        contents = {path.relative_to(root).as_posix(): path.read_bytes() for path in paths}
    except OSError as error:
        raise UsageError(f"{error.filename}: cannot be bundled: {error.strerror}") from None

    manifest = Manifest(
        files={name: hashlib.sha256(data).hexdigest() for name, data in contents.items()},
        commits=commits_of([Path(path) for test in tests for path in named_paths(test)]),
        working_directory=Path.cwd().relative_to(root).as_posix(),
        import_path=_import_path(files),
        relocations=_relocations(tests, paths),
        recorded_hashes=[hashes(test) for test in tests],
    )
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        _add(archive, MANIFEST, msgspec.json.encode(manifest), stat.S_IFREG | 0o644)
        for folder in folders:  # The owner must be able to fill and remove the unpacked folder.
            _add(archive, f"{folder.relative_to(root).as_posix()}/", b"", folder.stat().st_mode | stat.S_IRWXU)
        for name, data in contents.items():
            _add(archive, name, data, (root / name).stat().st_mode)
    return Bundle(buffer.getvalue())


def read_manifest(source: Path | io.BytesIO) -> Manifest:
    """Read a bundle's manifest. Raise UsageError if the source is not a bundle that this version can read."""
    try:
        with zipfile.ZipFile(source) as archive:
            manifest = msgspec.json.decode(archive.read(MANIFEST), type=Manifest)
    except (OSError, EOFError, KeyError, zlib.error, zipfile.BadZipFile, msgspec.DecodeError) as error:
        raise UsageError(f"{source}: the bundle is damaged ({error}): download it again") from None
    if manifest.format > FORMAT:
        raise UsageError(f"{source}: the bundle has format {manifest.format}: upgrade Splitbrain")
    if os.path.isabs(manifest.working_directory) or ".." in Path(manifest.working_directory).parts:
        raise UsageError(f"{source}: its working directory is outside the bundle: download it again")
    return manifest


def relocated(document: bytes, relocations: Mapping[str, str]) -> bytes:
    """Replace whole strings in a JSON document."""
    for old, new in relocations.items():
        document = document.replace(msgspec.json.encode(old), msgspec.json.encode(new))
    return document


def _is_bundled_by_default(path: Path) -> bool:
    return is_in_project(path) and not is_likely_secret(path)


def _add(archive: zipfile.ZipFile, name: str, data: bytes, mode: int) -> None:
    entry = zipfile.ZipInfo(name)  # It has a fixed date, so that equal files give an equal hash.
    entry.external_attr = mode << 16
    archive.writestr(entry, data, zipfile.ZIP_DEFLATED, compresslevel=1)


def _require_within_limit(paths: Sequence[Path]) -> None:
    sizes = {path: path.stat().st_size for path in paths}
    if (total := sum(sizes.values())) > MAX_BYTES:
        largest = max(sizes, key=sizes.__getitem__)
        raise UsageError(
            f"the bundle would be {total / MIB:,.0f} MiB, but the limit is {MAX_BYTES // MIB} MiB: reduce "
            f"{os.path.relpath(largest)} ({sizes[largest] / MIB:,.0f} MiB), or install it on the PATH of each machine"
        )


def _import_path(files: Sequence[UserFile]) -> list[str]:
    """Return the folders to import from. An editable install can use a hook, so some may not be in `sys.path`."""
    # A `UserFile` is a name below an import folder, such as `store/server.py` below `src`.
    modules = [file for file in files if file.name.endswith(".py")]
    bundled_folders = {os.path.abspath(file.folder) for file in modules}
    package_parents = sorted(os.path.abspath(file.folder) for file in modules if "/" in file.name)
    search_order = dict.fromkeys([*map(os.path.abspath, sys.path), *package_parents])
    return [_relative(folder) for folder in search_order if folder in bundled_folders]


def _relocations(tests: Sequence[Test], paths: Sequence[Path]) -> dict[str, str]:
    """Map option values to relative ones: `python3 /home/me/kv/node.py` becomes `python3 ./node.py`."""
    tests = [test for test in tests if not is_simulated_compose_file(test.system, test.mode)]
    values = {value for test in tests for value in (test.system, test.workload, test.upgrade)}
    values |= {command for test in tests for _, command in test.binaries}
    with_folders = {*paths, *(path.parent for path in paths)}  # A lab's solution is named by its folder.
    relocations = {}
    for value in sorted(values):
        relative_value = value
        for path in with_folders:
            if str(path) not in value:
                continue
            # Match the path only between delimiters, so that `/kv/node` does not match in `/kv/node2`.
            whole_path_pattern = rf"""(?<![^\s=:@'"]){re.escape(str(path))}(?![^\s:#'"])"""
            relative_value = f"./{_relative(path)}".join(re.split(whole_path_pattern, relative_value))
        if relative_value != value:
            relocations[value] = relative_value
    return relocations


def _relative(path: str | Path) -> str:
    return Path(os.path.relpath(path)).as_posix()
