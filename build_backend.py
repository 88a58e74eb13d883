"""The build backend (PEP 517): that of setuptools, with a compiler for the native modules.

If the machine has no usable compiler, the backend asks the installer for the package ziglang, which contains Clang.
"""

import os
import re
import shlex
import subprocess
import sysconfig
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

from setuptools import Extension
from setuptools.build_meta import *  # noqa: F403 (the hooks that this module does not replace)
from setuptools.command.build_ext import build_ext
from setuptools.errors import CompileError
from setuptools.modified import newer_group

ROOT = Path(__file__).resolve().parent
IS_FREE_THREADED = bool(sysconfig.get_config_var("Py_GIL_DISABLED"))
"""Free-threaded Python has no limited API."""
MAX_COMPILERS = 4
"""Each compiler process needs about half a gigabyte of memory."""
PLATFORM = sysconfig.get_platform()
"""The platform to build for, such as `win-amd64`."""
HAS_TRACER = PLATFORM in ("linux-x86_64", "linux-aarch64")
ZIG = "ziglang"
"""The package with the compiler for machines that have none. `CXX=ziglang` selects it on any machine."""
OPTIONS = [
    "-std=c++17",
    "-O2",  # It also turns off zig's UndefinedBehaviorSanitizer, so the linker needs it too.
    "-g0",  # saves a third of the time
    "-DNDEBUG",
    "-fno-strict-overflow",
    "-fPIC",
    "-fvisibility=hidden",
    "-pthread",  # Before glibc 2.34, threads are in a separate library.
]
TEST_PROGRAM = """
#include <optional>
#include <thread>
int main() { std::thread([] { std::optional<__int128> number; }).join(); }
"""
ADVICE = f"""The build needs Python's headers (Debian: python3-dev; Fedora: python3-devel) and a C++17 compiler.
Install GCC or Clang, or set CXX={ZIG} to use the compiler of the package {ZIG}.
The installer downloads that package, unless build isolation is off."""


def get_requires_for_build_wheel(config_settings: object = None) -> list[str]:
    return [f"{ZIG}>=0.17.1"] if find_compiler() == [ZIG] else []


get_requires_for_build_editable = get_requires_for_build_wheel


def extension(name: str, source: Path) -> Extension:
    return Extension(
        name,
        sources=[source.relative_to(ROOT).as_posix()],
        depends=sorted(header.relative_to(ROOT).as_posix() for header in headers(source)),
        py_limited_api=not IS_FREE_THREADED,
    )


class NativeBuild(build_ext):
    """Compiles on all cores. An editable installation that is repeated compiles only the modules that have changed.

    It runs the compiler itself, because setuptools passes options that only suit the compiler that built Python.
    """

    def finalize_options(self) -> None:
        super().finalize_options()
        self.parallel = self.parallel or min(os.cpu_count() or 1, MAX_COMPILERS)
        self.extensions.sort(key=size, reverse=True)  # so that no core waits for a large module at the end
        if self.editable_mode:  # Otherwise pip gives a new, empty folder each time.
            self.build_lib = str(ROOT / "build" / "editable")

    def build_extension(self, module: Extension) -> None:
        target = Path(self.get_ext_fullpath(module.name))
        if not (self.force or newer_group([*module.sources, *module.depends], target)):
            return
        folder = Path(self.build_temp, module.name)  # It keeps the linker's other outputs out of the wheel.
        folder.mkdir(parents=True, exist_ok=True)
        compiled, linked = folder / "binding.o", folder / target.name
        command = [*compiler_command(), *OPTIONS, *environment_options("ARCHFLAGS", "CPPFLAGS", "CXXFLAGS")]
        run([*command, *self.compile_options(), "-c", *module.sources, "-o", compiled])
        run([*command, "-shared", compiled, *self.link_options(), "-o", linked])
        target.parent.mkdir(parents=True, exist_ok=True)
        self.copy_file(linked, target)

    def compile_options(self) -> list[str]:
        defines = ["-DPy_GIL_DISABLED=1"] if IS_FREE_THREADED else []  # On Windows, Python's headers lack it.
        return [*defines, *(f"-I{folder}" for folder in self.include_dirs)]

    def link_options(self) -> list[str]:
        options = environment_options("LDFLAGS")
        if PLATFORM.startswith("macosx"):
            options += ["-undefined", "dynamic_lookup"]
        elif PLATFORM.startswith("win"):
            version = sysconfig.get_config_var("py_version_nodot") + "t" if IS_FREE_THREADED else "3"
            options += [*(f"-L{folder}" for folder in self.library_dirs), f"-lpython{version}"]
        return options


def environment_options(*variables: str) -> list[str]:
    return [word for name in variables for word in shlex.split(os.environ.get(name, ""))]


@cache
def find_compiler() -> list[str]:
    """Return the command in CXX, or else the first compiler that works, or else `[ZIG]`."""
    if explicit := environment_options("CXX"):
        return explicit
    # On Windows, MSVC lacks __int128, and MinGW's modules need libraries that Python does not find.
    names = () if PLATFORM.startswith("win") else ("c++", "g++", "clang++")
    return [next(filter(is_usable, names), ZIG)]


def is_usable(compiler: str) -> bool:
    """Whether a compiler exists, and can compile and link C++17."""
    with TemporaryDirectory() as folder:
        source = Path(folder, "test.cpp")
        source.write_text(TEST_PROGRAM)
        try:
            run([compiler, "-std=c++17", "-pthread", source, "-o", source.with_suffix("")])
        except CompileError:
            return False
    return True


def compiler_command() -> list[str | Path]:
    if find_compiler() != [ZIG]:
        return [*find_compiler()]
    if (zig := find_spec(ZIG)) is None:
        raise CompileError(f"the package {ZIG} is not installed\n{ADVICE}")
    # By default zig uses all instructions of this machine's CPU, but a wheel must also run on others.
    return [Path(zig.origin).with_name("zig"), "c++", "-mcpu=baseline"]


def run(command: list[str | Path]) -> None:
    """Run a compiler. If it fails, raise CompileError with its output."""
    try:
        subprocess.run(command, check=True, capture_output=True, text=True, errors="replace")
    except OSError as error:
        raise CompileError(f"cannot run the compiler {command[0]}: {error.strerror}\n{ADVICE}") from None
    except subprocess.CalledProcessError as error:
        raise CompileError(f"{shlex.join(map(str, command))} failed:\n{error.stderr}\n{ADVICE}") from None


@cache
def headers(source: Path) -> set[Path]:
    """Return the files that a C++ source includes, directly or indirectly."""
    names = re.findall(r'^#include "(.+)"', source.read_text("utf-8"), re.MULTILINE)
    found = {(source.parent / name).resolve() for name in names}
    return found.union(*map(headers, found))


def size(module: Extension) -> int:
    """The bytes of a module's sources."""
    return sum((ROOT / name).stat().st_size for name in (*module.sources, *module.depends))
