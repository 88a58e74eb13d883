"""The module search path of this process, and of the Python processes that it starts.

The project's folders come first in `sys.path`, as they do for a script. A project's `queue.py` would therefore replace
the standard module, which Splitbrain may import much later. Searching the project last is no solution: it would hide a
harmless `mailbox.py`, and prefer an installed copy of the project to the working copy. So only the names that
Splitbrain needs are *reserved*, and an import hook takes them from the standard library or the installed packages.

The hook is not active until `splitbrain` is imported. A child process therefore starts without the folders that
contain a reserved name, and then gets the complete path from a second variable.

This module loads before the hook too, so it must not import others, not even `typing`.
"""

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder

PYTHON = (sys.executable, "-P")
"""The command for a child process, which also needs `child_variables`. `-P` omits its working directory."""
PATH_VARIABLE = "SPLITBRAIN_MODULE_PATH"
LIBRARIES_VARIABLE = "SPLITBRAIN_LIBRARIES"
"""On an SSH host, the folder of uploaded dependencies. In PYTHONPATH, they would replace a Python server's own."""

_UNUSED_STANDARD_MODULES = {
    *("aifc", "antigravity", "asynchat", "asyncore", "audioop", "cgi", "cgitb", "chunk", "crypt", "dbm", "distutils"),
    *("doctest", "fileinput", "ftplib", "getopt", "imaplib", "imghdr", "imp", "mailbox", "mailcap", "nis", "nntplib"),
    *("optparse", "pipes", "poplib", "profile", "pstats", "sched", "shelve", "smtpd", "smtplib", "symtable", "syslog"),
    *("telnetlib", "this", "tkinter", "trace", "turtle", "uu", "venv", "wave", "wsgiref", "xdrlib", "xmlrpc"),
}
STANDARD_MODULES = sys.stdlib_module_names - _UNUSED_STANDARD_MODULES
DEPENDENCIES = {
    *("click", "cloudpickle", "coverage", "dateutil", "elftools", "greenlet", "h11", "jinja2"),
    *("markupsafe", "msgspec", "networkx", "numpy", "pandas", "pygments", "rich", "sqlglot", "tblib", "yaml"),
}
"""Database drivers are not reserved, because a project may be the driver, or declare its store in `redis.py`."""
RESERVED = STANDARD_MODULES | DEPENDENCIES | {"splitbrain"}

_OWN_FOLDER = os.path.abspath(os.path.join(__file__, "..", "..", ".."))
_inherited_folders: list[str] = []


def initialize() -> None:
    """Restore the parent's search path in a child process, and add the import hook if it is needed."""
    if inherited := os.environ.pop(PATH_VARIABLE, ""):
        _inherited_folders[:] = inherited.split(os.pathsep)
        sys.path[:] = dict.fromkeys([*_inherited_folders, *sys.path])
        # The user's programs that this process starts may need the omitted folders.
        startup_folders = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
        os.environ["PYTHONPATH"] = os.pathsep.join(dict.fromkeys([*startup_folders, *_inherited_folders]))
    if libraries := os.environ.get(LIBRARIES_VARIABLE):
        # Only Splitbrain's own child processes are known to run the Python that these were checked with.
        sys.path.insert(0 if inherited else len(sys.path), libraries)
    # A hook slows down each import, so add it only if a name is hidden.
    if any(hidden_modules(folder).keys() - sys.modules.keys() for folder in sys.path if isinstance(folder, str)):
        add_import_hook()


def add_import_hook() -> None:
    """Protect the reserved names from now on. This is idempotent."""
    if not any(isinstance(finder, _ReservedNameFinder) for finder in sys.meta_path):
        position = sys.meta_path.index(PathFinder) if PathFinder in sys.meta_path else 0
        sys.meta_path.insert(position, _ReservedNameFinder())


def is_child_process() -> bool:
    return bool(_inherited_folders)


def prepend_import_path(*folders: str) -> None:
    """Search these project folders first, except for reserved names."""
    add_import_hook()
    sys.path[:0] = folders


def add_project_folder(folder: str, *, last: bool = False) -> None:
    """Search a folder, unless it is already searched. "" is the working directory."""
    add_import_hook()
    if folder not in sys.path and os.path.abspath(folder) not in _inherited_folders:
        sys.path.insert(len(sys.path) if last else 0, folder)


def child_variables(*first_folders: str) -> dict[str, str]:
    """Return the environment variables that give a child process this search path, after `first_folders`."""
    folders = [os.path.abspath(folder) for folder in (*first_folders, *sys.path)]
    startup_folders = (folder for folder in folders if folder == _OWN_FOLDER or not hidden_modules(folder))
    return {"PYTHONPATH": os.pathsep.join(startup_folders), PATH_VARIABLE: os.pathsep.join(folders)}


def hidden_modules(folder: str) -> dict[str, str]:
    """Map the reserved names that a project folder defines to their files."""
    if is_library_folder(folder):
        return {}
    names = RESERVED.intersection(entry.partition(".")[0] for entry in _entries(folder))
    specs = (PathFinder.find_spec(name, [folder]) for name in sorted(names) if not _provides(folder, name))
    return {spec.name: spec.origin for spec in specs if spec and spec.origin}  # A plain folder has no origin.


def is_library_folder(folder: str) -> bool:
    return _is_standard_library(folder) or os.path.basename(folder) in ("site-packages", "dist-packages")


class _ReservedNameFinder:
    """Skips the project's folders for a reserved name. An application that merely uses Splitbrain keeps its modules."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in RESERVED or not (is_child_process() or _is_called_by_splitbrain()):
            return None
        folders = [folder for folder in sys.path if isinstance(folder, str) and _provides(folder, name)]
        spec = PathFinder.find_spec(name, folders)
        return spec if spec and spec.origin else None


def _is_called_by_splitbrain() -> bool:
    frame = sys._getframe()
    while frame.f_back is not None:
        frame = frame.f_back
        module = getattr(frame.f_globals.get("__spec__"), "name", "")  # `__name__` may be "__main__".
        if module.partition(".")[0] == "splitbrain" and module != __name__:
            return True
    return False


def _provides(folder: str, name: str) -> bool:
    """Return whether a reserved module may come from this folder."""
    if name in STANDARD_MODULES:
        return _is_standard_library(folder)
    if is_library_folder(folder) or os.path.abspath(folder) == _OWN_FOLDER:
        return True
    return any(entry.endswith(".dist-info") for entry in _entries(folder))  # as after `pip install --target`


def _is_standard_library(folder: str) -> bool:
    return folder == os.path.dirname(os.__file__) or os.path.basename(folder) in ("lib-dynload", "DLLs")


def _entries(folder: str) -> list[str]:
    try:
        return os.listdir(folder or ".")
    except OSError:
        return []
