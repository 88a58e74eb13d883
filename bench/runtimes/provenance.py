"""Records the versions and commits of the code that ran, so that the same code can replay the run."""

import platform
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from textwrap import shorten

import msgspec

from splitbrain import __version__

PACKAGE = __package__.partition(".")[0]
DEPENDENCIES = (msgspec,)
"""The libraries that take part in a run. The others only show it, or took part in earlier versions."""
MANIFEST = ".splitbrain-bundle.json"
"""The file at the top of a bundle. It names the commit of the files below it."""
KERNEL = 4
"""The version of the simulated kernel. Raise it when a correction changes the run that a seed gives for a service."""


class Provenance(msgspec.Struct, frozen=True, kw_only=True):
    """The code that a run depends on.

    `commits` has the git commit of Splitbrain's sources, and of those of a system from elsewhere, where they are under
    git, with `-dirty` after it if there were uncommitted changes. `programs` has what the programs of a
    database say of their versions. `kernel` is the version of the simulated kernel, 0 for a run without it.
    `files` has a hash of each of the user's own files and programs. `paths` lead from the working directory to those
    that the test names. Older runs have neither. `host` has the properties of the real machine, for a traced run.
    `python_path` is the variable PYTHONPATH, if the system is the user's own. The commit `project` is that of
    the user's adapter. It only says what to check out: `files` decides whether the code has changed.
    """

    splitbrain: str
    python: str
    commits: dict[str, str]
    dependencies: dict[str, str]
    programs: dict[str, str] = {}
    kernel: int = 0
    files: dict[str, str] = {}
    paths: tuple[str, ...] = ()
    host: dict[str, str] = {}
    python_path: str = ""
    inputs: dict[str, str] = {}
    """The hashes of the other project files that simulated programs read, by path from the working directory."""


def provenance(system_module: str, programs: Mapping[str, str], kernel: int = 0) -> Provenance:
    """What a run of a system of that module would depend on here and now, given its programs' versions by name."""
    commits = commits_of(())
    if not system_module.startswith(f"{PACKAGE}.") and (path := _file(system_module)) and (commit := _commit(path)):
        commits["system"] = commit
    return Provenance(
        splitbrain=__version__,
        python=platform.python_version(),
        commits=commits,
        dependencies={each.__name__: each.__version__ for each in DEPENDENCIES},
        programs=dict(programs),
        kernel=kernel,
    )


def commits_of(project_files: Sequence[Path]) -> dict[str, str]:
    """The commits of Splitbrain and of the user's project, as far as they are known."""
    commits = {
        "splitbrain": _commit(Path(__file__).resolve()) or _installed_commit(),
        "project": next(filter(None, (_project_commit(path.resolve()) for path in project_files)), None),
    }
    return {name: commit for name, commit in commits.items() if commit}


def recorded_version(recorded: Provenance) -> str:
    """The version that a user must check out to replay a run."""
    commit = recorded.commits.get("project")
    return "the recorded version" + (f" (commit {_short(commit)})" if commit else "")


def differences(recorded: Provenance, current: Provenance) -> tuple[str, ...]:
    """Why a run of the one need not repeat in the other, in short phrases. Empty: it must."""
    found = []
    if recorded.splitbrain != current.splitbrain:
        found.append(f"splitbrain {recorded.splitbrain}, now {current.splitbrain}")
    if recorded.kernel != current.kernel:
        found.append(f"simulated kernel {recorded.kernel}, now {current.kernel}")
    if _minor(recorded.python) != _minor(current.python):
        found.append(f"Python {_minor(recorded.python)}, now {_minor(current.python)}")
    for name in sorted({*recorded.commits, *current.commits} - {"project"}):
        before, now = recorded.commits.get(name), current.commits.get(name)
        if before != now:
            found.append(f"{name} at commit {_short(before)}, now {_short(now)}")
        elif now and now.endswith("-dirty"):
            found.append(f"{name} at commit {_short(now)}, which may differ")
    for name, version in current.dependencies.items():
        if recorded.dependencies.get(name) != version:
            found.append(f"{name} {recorded.dependencies.get(name)}, now {version}")
    for name, version in recorded.programs.items():
        if current.programs.get(name) != version:
            found.append(f"{name} is {version}, now {current.programs.get(name)}")
    return (*changed_files(recorded.files, current.files), *changed_inputs(recorded), *found)


def host_changes(recorded: Provenance, current: Provenance) -> list[str]:
    """Short phrases on how the machines differ. Most such changes leave a run as it is."""
    found = []
    host = recorded.host
    if host and "isolation" in current.host:
        host = {"isolation": "namespaces"} | host  # Releases up to 0.8 had no other.
    for name in (host | current.host) if host else ():
        before, now = host.get(name, "none"), current.host.get(name, "none")
        if before == now:
            continue
        if name.endswith("features"):
            old, new = set(before.split()), set(now.split())
            before, now = (
                f"with {shorten(' '.join(sorted(only)), 60) or 'no others'}" for only in (old - new, new - old)
            )
        found.append(f"{name} {before}, now {now}")
    return found


def changed_inputs(recorded: Provenance) -> list[str]:
    """Compare a run's inputs with the files on disk. The inputs of a future run are not known in advance."""
    from ..definition.input_files import current_hashes  # A run that is not saved does not need it.

    return changed_files(recorded.inputs, current_hashes(recorded.inputs))


def changed_files(recorded: Mapping[str, str], current: Mapping[str, str]) -> list[str]:
    """A phrase for each of the user's files whose hash is not the recorded one."""
    changed = (name for name, digest in recorded.items() if current.get(name) != digest)
    return [f"{name} {'has changed' if name in current else 'is missing'}" for name in changed]


def _minor(version: str) -> str:
    return ".".join(version.split(".")[:2])


def _short(commit: str | None) -> str:
    if commit is None:
        return "none"
    digits, _, dirty = commit.partition("-")
    return digits[:10] + (" with uncommitted changes" if dirty else "")


def _file(module: str) -> Path | None:
    path = getattr(sys.modules.get(module), "__file__", None)
    return None if path is None else Path(path).resolve()


@cache
def _commit(path: Path) -> str | None:
    """The commit of a file that git keeps; None without git, or for an installed file inside somebody's repository."""
    if manifest := _manifest_above(path):
        return msgspec.json.decode(manifest.read_bytes(), type=_Manifest).commits.get("project")
    if _git(path, "ls-files", "--error-unmatch", "--", path.name) is None:
        return None
    return _head(path)


@cache
def _project_commit(path: Path) -> str | None:
    """A built program is not tracked, but usually lies in the repository of its sources."""
    return _commit(path) if _manifest_above(path) else _head(path)


@cache
def _installed_commit() -> str | None:
    """The commit of Splitbrain if it was installed from a git URL (PEP 610)."""
    record = Path(__file__).parents[3] / f"{PACKAGE}-{__version__}.dist-info" / "direct_url.json"
    with suppress(OSError, KeyError, msgspec.DecodeError):
        return str(msgspec.json.decode(record.read_bytes())["vcs_info"]["commit_id"])
    return None


class _Manifest(msgspec.Struct):
    commits: dict[str, str]


def _manifest_above(path: Path) -> Path | None:
    return next((folder / MANIFEST for folder in path.parents if (folder / MANIFEST).is_file()), None)


def _head(path: Path) -> str | None:
    commit = _git(path, "rev-parse", "--verify", "HEAD")
    return commit and commit + ("-dirty" if _git(path, "status", "--porcelain", "--untracked-files=no") else "")


def _git(path: Path, *arguments: str) -> str | None:
    """What git says, None if it fails. It writes nothing: a run must not lock the repository against its user."""
    command = ["git", "--no-optional-locks", "-C", str(path.parent), *arguments]
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=10)
    except (OSError, subprocess.SubprocessError):
        return None
    return done.stdout.strip()
