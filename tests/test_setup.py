"""The build asks for zig only where no compiler works, and a module that cannot be built is an error."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
HOOKS = """
import json, build_backend
print(json.dumps([build_backend.get_requires_for_build_wheel(), build_backend.get_requires_for_build_editable()]))
"""
needs_compiler = pytest.mark.skipif(not shutil.which("c++"), reason="needs a C++ compiler")
pytestmark = pytest.mark.slow


def run_python(*arguments: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if name != "CXX"} | variables
    return subprocess.run([sys.executable, *arguments], cwd=ROOT, env=environment, capture_output=True, text=True)


def required_packages(**variables: str) -> list[str]:
    result = run_python("-c", HOOKS, **variables)
    assert result.returncode == 0, result.stderr
    wheel, editable = json.loads(result.stdout)
    assert wheel == editable
    return [requirement.partition(">")[0] for requirement in wheel]


def write_compiler(path: Path, script: str) -> None:
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


def test_zig_is_required_without_a_compiler(tmp_path: Path) -> None:
    assert required_packages(PATH=str(tmp_path)) == ["ziglang"]


@needs_compiler
@pytest.mark.parametrize(
    ("name", "option", "expected"),
    [
        ("c++", "", []),
        ("clang++", "", []),
        ("c++", "-std=c++14", ["ziglang"]),
        ("c++", "-lno_such_library", ["ziglang"]),
    ],
)
def test_zig_is_required_unless_a_compiler_builds_cpp17(
    name: str, option: str, expected: list[str], tmp_path: Path
) -> None:
    write_compiler(tmp_path / name, f'PATH="{os.environ["PATH"]}" exec c++ "$@" {option}')
    assert required_packages(PATH=str(tmp_path)) == expected


@pytest.mark.parametrize(("compiler", "expected"), [("no-such-compiler", []), ("ziglang", ["ziglang"])])
def test_cxx_chooses_the_compiler(compiler: str, expected: list[str]) -> None:
    assert required_packages(CXX=compiler) == expected


@pytest.mark.parametrize(
    ("compiler", "message"),
    [
        ("no-such-compiler", "cannot run the compiler no-such-compiler"),
        pytest.param("c++ -include no_such_header.h", "error: .*no_such_header.h", marks=needs_compiler),
    ],
)
def test_a_failed_build_gives_the_reason_and_advice(compiler: str, message: str, tmp_path: Path) -> None:
    result = run_python("setup.py", "build_ext", "--build-lib", tmp_path, "--build-temp", tmp_path, CXX=compiler)
    assert result.returncode != 0
    assert re.search(message, result.stderr)
    assert "Install GCC or Clang" in result.stderr


@pytest.mark.parametrize(("platform", "has_tracer"), [("linux-aarch64", True), ("win-amd64", False)])
def test_the_tracer_is_built_only_for_linux(platform: str, has_tracer: bool, tmp_path: Path) -> None:
    write_compiler(tmp_path / "c++", 'for output; do :; done; : > "$output"')  # The output is the last argument.
    build = ["setup.py", "build_ext", "--build-lib", tmp_path / "lib", "--build-temp", tmp_path / "temporary"]
    result = run_python(*build, CXX=str(tmp_path / "c++"), _PYTHON_HOST_PLATFORM=platform)
    assert result.returncode == 0, result.stderr
    built = {path.name.partition(".")[0] for path in (tmp_path / "lib").rglob("*.so")}
    assert "_kernel" in built
    assert ("_tracer" in built) == has_tracer
