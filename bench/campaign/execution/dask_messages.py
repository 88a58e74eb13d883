"""The messages between a campaign and its Dask workers, encoded as MessagePack. Jobs and rows stay JSON.

The *coordinator* is the machine that runs the campaign command. The *bundle* is an archive of the user's code. A
*checkout* is a copy of the project that a worker already has in its working directory.
"""

import io
import os
import shutil
import tarfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import RunDirectoryError

from ...definition.catalogue import is_simulated_compose_file
from ...definition.user_files import file_hash, unbundled_data
from ...runtimes.bundle import Bundle, relocated
from .inventory import Inventory, inventory_of
from .job import Job
from .pool import Limits

BATCH_SECONDS: Final = 2.0
"""The planned duration of a batch of cheap jobs."""
TOPIC: Final = "splitbrain"
"""The Dask event topic on which workers publish a failure before its job ends."""

type Directories = dict[str, bytes]
"""Packed run directories, by their paths on the coordinator."""


class WorkerSetup(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that a worker needs for a campaign, except the bundle itself."""

    campaign: str
    bundle: str  # its digest
    project_root: str
    """The coordinator's folder that corresponds to the top of the bundle."""
    tests: bytes  # a JSON list of jobs
    inventory: Inventory  # the coordinator's code versions, which the worker must match
    limits: Limits
    exports_import_path: bool
    """Whether the user has set PYTHONPATH, which servers inherit."""
    checkout: dict[str, str | None]
    """If the bundle may be incomplete, the hashes of all known files. A worker that has them uses its own copy."""
    needs_checkout: bool
    """Compose files can mount and build any folder, so they always run from the worker's own copy."""


class Reply(msgspec.Struct, frozen=True, kw_only=True):
    """`rows` belong to the first jobs of a batch. The others must be submitted again."""

    worker: str
    rows: list[bytes] = []
    directories: Directories = {}
    needs_bundle: bool = False  # The bundle is not in the worker's cache.
    needs_setup: bool = False  # The worker has restarted, and no longer knows the campaign.
    refusal: str = ""  # why the worker cannot run the tests, if it cannot


def worker_setup(campaign: str, tests: Sequence[Job], bundle: Bundle, limits: Limits) -> WorkerSetup:
    manifest = bundle.manifest
    to_root = os.path.relpath(".", manifest.working_directory)
    # The user's code names these files, but the bundle lacks them.
    data = {os.path.relpath(path): file_hash(path) for job in tests for path in unbundled_data(job.test)}
    bundled = {os.path.relpath(name, manifest.working_directory): digest for name, digest in manifest.files.items()}
    return WorkerSetup(
        campaign=campaign,
        bundle=bundle.digest,
        project_root=os.path.abspath(to_root).rstrip(os.sep),
        tests=relocated(msgspec.json.encode(tests), manifest.relocations),
        inventory=inventory_of(tests),
        limits=limits,
        exports_import_path="PYTHONPATH" in os.environ,
        checkout={**bundled, **data} if data else {},
        needs_checkout=any(is_simulated_compose_file(job.test.system, job.test.mode) for job in tests),
    )


def packed(directory: Path) -> bytes:
    """Return a directory as a tar.gz archive, and delete the directory."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz") as archive:
        archive.add(directory, arcname=".")
    shutil.rmtree(directory, ignore_errors=True)
    return buffer.getvalue()


def unpack(files: bytes, directory: Path) -> None:
    """Replace `directory` with the archive, once that is fully extracted. Raises RunDirectoryError on failure."""
    unfinished = directory.with_name(f".{directory.name}.part")
    try:
        with tarfile.open(fileobj=io.BytesIO(files)) as archive:
            archive.extractall(unfinished, filter="tar")
        shutil.rmtree(directory, ignore_errors=True)  # An incomplete copy may exist.
        unfinished.rename(directory)
    except OSError as error:
        shutil.rmtree(unfinished, ignore_errors=True)
        raise RunDirectoryError(f"{directory}: cannot be written: {error.strerror}") from None
