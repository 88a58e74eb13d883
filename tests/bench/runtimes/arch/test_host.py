"""Which machines the tracer accepts."""

import subprocess
from pathlib import Path

import pytest
from traced import needs_tracer, require

from splitbrain.bench.runtimes.arch import host
from splitbrain.bench.runtimes.tracer.self_test import isolation_unavailable_reason

ARCH_HEADER = Path(__file__).parents[4] / "bench/runtimes/tracer/_native/arch/arch.hpp"


@pytest.mark.parametrize(
    ("name", "architecture"),
    [("x86_64", host.X86_64), ("AMD64", host.X86_64), ("arm64", host.AARCH64), ("armv7l", None)],
)
def test_an_architecture_is_found_by_each_name(name: str, architecture: host.Architecture | None) -> None:
    assert host.find_architecture(name) == architecture


@needs_tracer
@pytest.mark.parametrize(
    ("page_bytes", "stack", "needed"),
    [
        (16384, "7ffffffdc000-800000000000", "4 kB pages, but this one has 16 kB pages"),
        (65536, "fffffffd0000-1000000000000", "4 kB pages, but this one has 64 kB pages"),
        (4096, "7ffffdf000-8000000000", "48-bit virtual addresses, but this one has 39 bits"),
    ],
)
def test_an_unsupported_kernel_is_refused(
    page_bytes: int, stack: str, needed: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "maps").write_text(
        f"00400000-00401000 r-xp 00000000 fe:00 7 /a\n{stack} rw-p 00000000 00:00 0 [stack]\n"
    )
    monkeypatch.setattr(host, "_MEMORY_MAP", tmp_path / "maps")
    monkeypatch.setattr("mmap.PAGESIZE", page_bytes)
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    assert isolation_unavailable_reason.__wrapped__("translation") == f"the tracer needs a kernel with {needed}"


@pytest.mark.slow
@pytest.mark.parametrize("architecture", host.ARCHITECTURES, ids=lambda each: each.name)
def test_the_native_code_has_the_same_constants(architecture: host.Architecture) -> None:
    compiler = f"{architecture.name}-linux-gnu-g++"
    require(compiler)
    source = f"""
        #include "{ARCH_HEADER}"
        static_assert(tracer::page_size == {host.PAGE_BYTES});
        static_assert(tracer::arch::audit_arch == {architecture.audit_id});
        static_assert(tracer::arch::vdso_address >> {architecture.address_bits - 1} == 1);
    """
    subprocess.run([compiler, "-std=c++17", "-fsyntax-only", "-xc++", "-"], input=source, text=True, check=True)
