"""Finds packages, dependencies and native code, and writes the package description. All else is in pyproject.toml.

The six top-level folders are the subpackages of `splitbrain`.
"""

import os
import re
import shlex
import subprocess
import sys
import sysconfig
from functools import cache
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.errors import BaseError, CCompilerError

ROOT = Path(__file__).resolve().parent
LAYERS = ("histories", "checkers", "systems", "nemesis", "reports", "bench")
IS_FREE_THREADED = bool(sysconfig.get_config_var("Py_GIL_DISABLED"))
"""Free-threaded Python has no limited API."""
MAX_COMPILERS = 4
"""Each compiler process needs about half a gigabyte of memory."""
REBUILD = (
    "to rebuild, repeat the installation with `--force-reinstall --no-cache-dir` (pip) or `--reinstall --no-cache` (uv)"
)
"""Installers cache the wheel of a failed build, and would install it again."""
DATA = [
    "README.md",
    "TEACHING.md",
    "*.c",
    "*.h",
    "entry_points/*",
    "static/*",
    "static/viewer/*",
    "templates/*",
    "templates/*/*.py",
    "templates/c/*.c",
    "templates/compose/*.*",
    "templates/compose/tests/*",
    "templates/kits/**/*.go",
    "templates/kits/**/*.java",
    "templates/kits/**/*.py",
    "templates/labs/*.md",
    "templates/labs/*/*.*",
]


def package(folder: Path) -> str:
    """The name under which a folder is installed."""
    return ".".join(("splitbrain", *folder.relative_to(ROOT).parts))


def dependencies() -> list[str]:
    """Read requirements.txt. iced-x86 and psycopg-binary have no wheels for free-threaded Python."""
    lines = (ROOT / "requirements.txt").read_text("utf-8").splitlines()
    required = [line for line in lines if not line.startswith("#")]
    if IS_FREE_THREADED:
        return [line.replace("psycopg[binary]", "psycopg") for line in required if not line.startswith("iced-x86")]
    return required


@cache
def headers(source: Path) -> set[Path]:
    """Return the files that a C++ source includes, directly or indirectly."""
    names = re.findall(r'^#include "(.+)"', source.read_text("utf-8"), re.MULTILINE)
    found = {(source.parent / name).resolve() for name in names}
    return found.union(*map(headers, found))


def extension(stub: Path) -> Extension:
    """Return the native module of a type stub. Its source is `binding.cpp` in the same folder.

    Without a C++ compiler the installation still succeeds, and the module's Python equivalent is used.
    """
    source = stub.with_name("binding.cpp")
    return Extension(
        f"{package(stub.parent)}.{stub.stem}",
        sources=[source.relative_to(ROOT).as_posix()],
        depends=sorted(header.relative_to(ROOT).as_posix() for header in headers(source)),
        language="c++",
        # -g0 saves a third of the time.
        extra_compile_args=["-std=c++17", "-O2", "-g0", "-fvisibility=hidden", "-pthread"],
        extra_link_args=["-pthread"],  # Before glibc 2.34, threads are in a separate library.
        optional=True,
        py_limited_api=not IS_FREE_THREADED,
    )


class NativeBuild(build_ext):
    """Compiles on all cores. An editable installation that is repeated compiles only the modules that have changed."""

    def finalize_options(self) -> None:
        super().finalize_options()
        self.parallel = self.parallel or min(os.cpu_count() or 1, MAX_COMPILERS)
        self.extensions.sort(key=size, reverse=True)  # so that no core waits for a large module at the end
        if self.editable_mode:  # Otherwise pip gives a new, empty folder each time.
            self.build_lib = str(ROOT / "build" / "editable")

    def build_extension(self, module: Extension) -> None:
        """Build a module. On failure, write the reason to NAME.failure, because pip hides the build output."""
        folder = Path(module.sources[0] if self.editable_mode else self.get_ext_fullpath(module.name)).parent
        reason = folder / f"{module.name.rpartition('.')[2]}.failure"
        reason.unlink(missing_ok=True)
        try:
            super().build_extension(module)
        except (BaseError, CCompilerError) as error:
            folder.mkdir(parents=True, exist_ok=True)
            diagnosis = self.diagnosis(module) or f"the build failed: {error}"
            reason.write_text(f"{diagnosis}; {REBUILD}", "utf-8")
            raise

    def diagnosis(self, module: Extension) -> str | None:
        """Return the compiler's first error. This reruns the compiler, because setuptools discards its output."""
        compiler = shlex.split(os.environ.get("CXX") or sysconfig.get_config_var("CXX") or "c++")
        options = [*shlex.split(os.environ.get("CPPFLAGS", "")), *shlex.split(os.environ.get("CXXFLAGS", ""))]
        options += [*module.extra_compile_args, *(f"-I{folder}" for folder in self.include_dirs), "-fsyntax-only"]
        try:
            errors = subprocess.run(
                [*compiler, *options, *module.sources],
                env=os.environ | {"LC_ALL": "C"},
                capture_output=True,
                text=True,
                errors="replace",
            ).stderr
        except FileNotFoundError:
            return f"the C++ compiler `{compiler[0]}` was not found: install one"
        return next((f"compilation failed: {line}" for line in errors.splitlines() if "error:" in line), None)


def size(module: Extension) -> int:
    """The bytes of a module's sources."""
    return sum((ROOT / name).stat().st_size for name in (*module.sources, *module.depends))


folders = [init.parent for layer in LAYERS for init in sorted((ROOT / layer).rglob("__init__.py"))]
packages = {
    "splitbrain": "splitbrain",
    "splitbrain.support": "splitbrain/support",
    "splitbrain.support.masking": "splitbrain/support/masking",
}
packages |= {package(path): path.relative_to(ROOT).as_posix() for path in folders}

# Through the links in src/ an editable installation is a plain path, which type checkers and editors follow. All other
# packages are built from the folders themselves, because an archive of sources has no links. A checkout on Windows has
# none either.
editable = "editable_wheel" in sys.argv and (ROOT / "src" / "splitbrain" / "checkers").is_dir()

# The README's relative links do not work on a package index. Set their base URL when publishing:
# SPLITBRAIN_REPOSITORY=https://github.com/OWNER/NAME python -m build. Otherwise the links become plain text.
repository = os.environ.get("SPLITBRAIN_REPOSITORY", "").rstrip("/")
pages = {"Documentation": "README.md", "Changelog": "CHANGELOG.md"}


def absolute_link(link: re.Match[str]) -> str:
    """Rewrite a relative link of the README, so that it works on another site."""
    image, label, target = link.groups()
    if not repository:
        return "" if image else label
    return f"{image}[{label}]({repository}/{'raw' if image else 'blob'}/HEAD/{target})"


readme = re.sub(r"(!?)\[([^]]*)\]\((?![a-z]+:|#)([^)]+)\)", absolute_link, (ROOT / "README.md").read_text("utf-8"))

setup(
    long_description=readme,
    long_description_content_type="text/markdown",
    project_urls={"Source": repository, **{name: f"{repository}/blob/HEAD/{page}" for name, page in pages.items()}}
    if repository
    else {},
    install_requires=dependencies(),
    options={} if IS_FREE_THREADED else {"bdist_wheel": {"py_limited_api": "cp315"}},
    packages=list(packages),
    package_dir={"": "src"} if editable else packages,
    include_package_data=False,
    package_data=dict.fromkeys(packages, DATA) | {"splitbrain": ["py.typed"]},
    cmdclass={"build_ext": NativeBuild},
    ext_modules=[extension(stub) for layer in LAYERS for stub in sorted((ROOT / layer).rglob("_native/_*.pyi"))],
)
