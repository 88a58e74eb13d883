"""A server for another platform is refused in one line, instead of being run as a shell script."""

import sys
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.arch.host import X86_64, host_architecture

DECLARATION = """
from splitbrain import Lines, store
system = store("./kvd {port}", port=7000, servers=1, client=Lines(write="set {key} {value}", read="get {key}"))
"""
OTHER_LABEL, OTHER_MACHINE = ("ARM64", b"\xb7\0") if host_architecture() == X86_64 else ("x86-64", b"\x3e\0")


@needs_tracer
@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize(
    ("target", "offset", "patch"), [(OTHER_LABEL, 18, OTHER_MACHINE), ("macOS", 0, b"\xcf\xfa\xed\xfe")]
)
def test_a_server_for_another_platform_is_bad_input(cli, target, offset, patch):
    program = bytearray(Path(sys.executable).read_bytes())
    program[offset : offset + len(patch)] = patch
    Path("kvd").write_bytes(program)
    Path("kvd").chmod(0o755)
    declaration = Path(f"foreign_store_{offset}.py")
    declaration.write_text(DECLARATION)

    result = cli("run", str(declaration), "--seed", "1")

    assert result.exit_code == BAD_INPUT
    assert f"kvd is built for {target}: rebuild it for Linux on" in result.stderr.splitlines()[-1]
