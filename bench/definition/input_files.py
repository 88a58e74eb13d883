"""Selects and hashes the project files that simulated programs have read.

`user_files.py` sees only the files that Python source names. A run also depends on its *inputs*: for example, a module
that `server.js` requires, or the program that a shell script starts. Only the simulator can observe these.
"""

import os
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from .catalogue import is_simulated_compose_file
from .project import project_root
from .test import Test
from .user_files import is_in_project, named_paths, project_files_of, short_hash


def input_hashes(test: Test, files_read: Sequence[str]) -> dict[str, str]:
    """Return the hash of each input, by its path from the working directory."""
    if not files_read or is_simulated_compose_file(test.system, test.mode):  # Compose files have their own hashes.
        return {}
    # An adapter or program outside the project may have inputs in its own folder.
    roots = [Path(project_root()), *(Path(os.path.abspath(path)).parent for path in named_paths(test))]
    # Leave out the files that `user_files.py` already hashes.
    paths = {Path(os.path.normpath(name)) for name in files_read} - {file.path for file in project_files_of(test)}
    inputs = {}
    for path in sorted(paths):
        if any(_is_project_file(path, root) for root in roots) and (digest := short_hash(path)):
            inputs[os.path.relpath(path)] = digest
    return inputs


def current_hashes(inputs: Mapping[str, str]) -> dict[str, str]:
    """Hash recorded inputs again. Missing files are omitted."""
    return {path: digest for path in inputs if (digest := short_hash(Path(path)))}


def _is_project_file(path: Path, root: Path) -> bool:
    if root not in path.parents or not is_in_project(path):
        return False
    # A project can contain its virtual environment, and a home folder contains toolchains such as `.nvm`.
    splitbrain_package = Path(__file__).parents[2]
    installations = [Path(sys.prefix), Path(sys.base_prefix), splitbrain_package]
    if any(path.is_relative_to(folder) and not root.is_relative_to(folder) for folder in installations):
        return False
    return not (str(root) == os.path.expanduser("~") and path.relative_to(root).parts[0].startswith("."))
