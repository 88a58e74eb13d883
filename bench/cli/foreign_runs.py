"""Keeps the commands that inspect a run from executing someone else's code.

A run directory names the modules and programs that it tested, and may come from anyone. The run is *foreign* if a rerun
would need code that is neither in the current project nor installed.

A test's `options` need no check here: before a run starts, it rejects any value that its system does not declare.
"""

import os
import shlex
import shutil
import sys
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from splitbrain.systems.running.names import is_cluster, is_url

from ..definition import catalogue
from ..definition.project import project_root
from ..definition.user_files import is_in_project
from ..storage.file_names import SHRUNK_DIR, TEST
from ..storage.run_directory import read_recorded
from .recorded_runs import original_directory


def inspecting(directory: Path) -> AbstractContextManager[None]:
    """Return a context for inspecting a run. If the run is foreign, `catalogue.may_load()` is false within it."""
    return catalogue.without_loading() if is_foreign(directory) else nullcontext()


def is_foreign(directory: Path) -> bool:
    """Decide without importing the run's code. Raises RunDirectoryError if its test cannot be read."""
    shrunk = directory / SHRUNK_DIR
    return _names_foreign_code(directory) or ((shrunk / TEST).exists() and _names_foreign_code(shrunk))


def _names_foreign_code(directory: Path) -> bool:
    recorded = read_recorded(directory)
    test = recorded.test
    provenance = recorded.provenance

    # `provenance.paths` lists the files that the test names, relative to the folder in which it ran.
    base = Path(original_directory(provenance.paths, directory) or Path.cwd())
    if not Path.cwd().is_relative_to(base):  # For example, another project that was unpacked inside this one.
        return True

    project = _Project(Path(project_root()), base)
    modules = [path for path in provenance.paths if path.endswith(".py")]
    # A rerun restores the recorded PYTHONPATH, unless the variable is set.
    restored_folders = [] if "PYTHONPATH" in os.environ else provenance.python_path.split(os.pathsep)
    commands = [command for _, command in test.binaries]
    # `upgrade` is `[NAME=]OLD:NEW`.
    commands += filter(None, test.upgrade.rpartition("=")[2].split(":"))
    return not (
        all(map(project.has_definition, (test.system, test.workload)))
        and all(map(project.has_code_at, modules))
        and all(project.contains(os.path.abspath(folder)) for folder in restored_folders)
        and all(map(project.has_command, commands))
    )


@dataclass(frozen=True)
class _Project:
    """The current project and the installed packages. The run's relative paths start at `base`."""

    root: Path
    base: Path

    def contains(self, path: str) -> bool:
        """Resolve a relative path from both `base` and the working directory, because a rerun may use either."""
        candidates = [self.base / path, Path(path)]
        return all(candidate.resolve().is_relative_to(self.root) for candidate in candidates)

    def has_definition(self, name: str) -> bool:
        """Check the name of a system or workload, such as `raft`, `kv:system` or `tests/kv.py:system`."""
        # A lab solution, such as `raft@my/folder`. A part that is absent defaults to ".".
        if solution := catalogue.SOLUTION.fullmatch(name):
            _, lab_folder, _, solution_folder = solution.groups(".")
            return self.contains(lab_folder) and self.contains(solution_folder)
        if is_cluster(name):
            return not is_url(name) and self.contains(name.partition("#")[0])
        if catalogue.is_system_package(name):
            return self.has_code_at(name)
        module = name if name.endswith(".py") else name.rpartition(":")[0]
        if module.endswith(".py"):
            return self.has_code_at(module)
        # A name without a module is bundled or installed.
        return not module or self.has_code_at(f"{module}.py")

    def has_code_at(self, path: str) -> bool:
        file = (self.base / path).resolve()
        is_on_import_path = any(file.is_relative_to(Path(folder).resolve()) for folder in sys.path)
        return self.contains(path) or is_on_import_path

    def has_command(self, command: str) -> bool:
        """Accept `./node --fast`, `etcd` and `python3 node.py`, but not `sh -c ...`, whose code is in the run."""
        try:
            program, *arguments = [command] if os.path.isfile(self.base / command) else shlex.split(command)
        except ValueError:
            return False
        if self._has_file(program):
            return True
        executable = shutil.which(program)
        if executable is None or is_in_project(Path(os.path.abspath(executable))):
            return False
        return not arguments or self._has_file(arguments[0])

    def _has_file(self, path: str) -> bool:
        return os.path.isfile(self.base / path) and self.has_code_at(path)
