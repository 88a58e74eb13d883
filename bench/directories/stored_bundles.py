"""The bundles that campaigns keep with their failures, as `runs/bundles/<SHA-256>.zip`.

A run finds its bundle by the file hashes in its `test.json`, so copies, replays and shrunk runs find it too.
"""

import shutil
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.support import output_file

from ..worlds.bundle import Bundle, Manifest, read_manifest
from ..worlds.provenance import Provenance
from .directory import explained
from .kept_runs import decoded
from .names import TEST

BUNDLES: Final = "bundles"
_PATTERN: Final = f"{BUNDLES}/{'[0-9a-f]' * 64}.zip"


class _Recorded(msgspec.Struct):
    """A `test.json` without its test, whose decoding would import the local adapter."""

    provenance: Provenance


def store_bundle(runs: Path, bundle: Bundle) -> None:
    """Raises RunDirectoryError if it cannot be written."""
    path = runs / BUNDLES / f"{bundle.digest}.zip"
    with explained(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        output_file.write(path, [bundle.archive])


def find_bundle(run: Path) -> Path | None:
    """The stored bundle with the files of this run, preferably of the same commit."""
    if (recorded := decoded(run / TEST, _Recorded)) is None:
        return None
    manifests = {path: each for folder in run.resolve().parents for path, each in _manifests(folder).items()}
    return _best(manifests, recorded.provenance)


def unpack_bundle(path: Path) -> tuple[Path, Manifest]:
    """Unpack a bundle beside itself, and return its working directory. Raises RunDirectoryError if it is damaged."""
    with explained(_unpacked(path)):
        bundle = Bundle(path.read_bytes())
        if bundle.digest != path.stem:
            raise RunDirectoryError(f"{path}: the content does not match the hash in its name: download it again")
        shutil.rmtree(_unpacked(path), ignore_errors=True)
        return bundle.unpack(_unpacked(path)), bundle.manifest


def prune_bundles(runs: Path) -> None:
    """Remove the bundles that no stored run needs."""
    if not (manifests := _manifests(runs)):
        return
    stored = filter(None, (decoded(path, _Recorded) for path in runs.rglob(TEST)))
    for path in manifests.keys() - {_best(manifests, each.provenance) for each in stored}:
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
    matching = [path for path, each in manifests.items() if recorded.files and recorded.files in each.recorded_hashes]
    commits = recorded.commits.values()
    return max(matching, key=lambda path: manifests[path].commits.get("project") in commits, default=None)


def _unpacked(path: Path) -> Path:
    return path.with_name(path.stem[:12])
