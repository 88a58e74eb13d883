"""The bundles that campaigns keep with their failures, as `runs/bundles/<SHA-256>.zip`.

A run finds its bundle by the file hashes in its `test.json`, so copies, replays and shrunk runs find it too.

A *bundle* is an archive of the user's files that a test needs. A run's `Provenance` has the hashes of its code
(`files`), and of the other project files that its programs read (`inputs`).
"""

import posixpath
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.support import output_file

from ..runtimes.bundle import Bundle, Manifest, read_manifest
from ..runtimes.provenance import Provenance
from .file_names import TEST
from .run_directory import wrap_os_errors
from .saved_runs import decoded, has_passed

BUNDLES: Final = "bundles"
_PATTERN: Final = f"{BUNDLES}/{'[0-9a-f]' * 64}.zip"


class _Recorded(msgspec.Struct):
    """The part of `test.json` that identifies its bundle."""

    provenance: Provenance


def store_bundle(runs: Path, bundle: Bundle) -> None:
    """Raises RunDirectoryError if it cannot be written."""
    stored = bundle.without_secrets()
    path = runs / BUNDLES / f"{stored.digest}.zip"
    with wrap_os_errors(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        output_file.write_archive(path, [stored.archive])


def find_bundle(run: Path) -> Path | None:
    """The stored bundle with the files of this run, preferably of the same commit."""
    if (recorded := decoded(run / TEST, _Recorded)) is None:
        return None
    manifests = {path: manifest for folder in run.resolve().parents for path, manifest in _manifests(folder).items()}
    return _best(manifests, recorded.provenance)


def require_readable_bundles(run: Path) -> None:
    """Raise UsageError if a bundle that may belong to this run is damaged, or from a later release."""
    for folder in run.resolve().parents:
        for path in sorted(folder.glob(_PATTERN)):
            read_manifest(path)


def unpack_bundle(path: Path) -> tuple[Path, Manifest]:
    """Unpack a bundle beside itself, and return its working directory. Raises RunDirectoryError if it is damaged."""
    with wrap_os_errors(_unpacked(path)):
        bundle = Bundle(path.read_bytes())
        if bundle.digest != path.stem:
            raise RunDirectoryError(f"{path}: the bundle is damaged (it does not match its hash): download it again")
        shutil.rmtree(_unpacked(path), ignore_errors=True)
        return bundle.unpack(_unpacked(path)), bundle.manifest


def prune_bundles(runs: Path) -> None:
    """Remove the bundles that no stored run needs. A run that passed needs none."""
    if not (manifests := _manifests(runs)):
        return
    tests = (path for path in runs.rglob(TEST) if not has_passed(path.parent))
    stored = filter(None, (decoded(path, _Recorded) for path in tests))
    for path in manifests.keys() - {_best(manifests, run.provenance) for run in stored}:
        shutil.rmtree(_unpacked(path), ignore_errors=True)
        with suppress(OSError):
            path.unlink()


def _manifests(runs: Path) -> dict[Path, Manifest]:
    found = {}
    for path in sorted(runs.glob(_PATTERN)):
        with suppress(UsageError):
            found[path] = read_manifest(path)
    return found


def _best(manifests: dict[Path, Manifest], recorded: Provenance) -> Path | None:
    """Return the bundle of the recorded code that has the most of the run's inputs."""
    ranks = {}
    for path, manifest in manifests.items():
        inputs = _bundled_inputs(manifest, recorded)
        # A run records only a prefix of each hash.
        has_same_inputs = all(digest.startswith(recorded.inputs[name]) for name, digest in inputs.items())
        if recorded.files and recorded.files in manifest.recorded_hashes and has_same_inputs:
            has_same_commit = manifest.commits.get("project") in recorded.commits.values()
            ranks[path] = len(inputs), has_same_commit, len(manifest.files)
    return max(ranks, key=ranks.__getitem__, default=None)


def _bundled_inputs(manifest: Manifest, recorded: Provenance) -> dict[str, str]:
    """Return the bundle's SHA-256 for each of the run's inputs that it contains."""
    entries = {name: posixpath.normpath(f"{manifest.working_directory}/{name}") for name in recorded.inputs}
    return {name: manifest.files[entry] for name, entry in entries.items() if entry in manifest.files}


def _unpacked(path: Path) -> Path:
    return path.with_name(path.stem[:12])
