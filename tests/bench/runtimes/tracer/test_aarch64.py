"""The tracer on ARM64. On other machines, run these tests through `.ci/arm64`."""

import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from traced import PROGRAMS, Host, needs_counter_trap, needs_tracer, require

from splitbrain.bench.runtimes.arch.host import AARCH64, host_architecture
from splitbrain.bench.runtimes.tracer.tracer import CLOCK_READ_NS

pytestmark = [needs_tracer, pytest.mark.skipif(host_architecture() != AARCH64, reason="this is not ARM64")]

HWCAP_FP, HWCAP_CPUID, HWCAP_SVE = 1, 1 << 11, 1 << 22


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> str:
    require("cc")
    binary = tmp_path_factory.mktemp("aarch64") / "program"
    subprocess.run(["cc", "-O1", "-w", "-o", binary, PROGRAMS / "aarch64.c"], check=True)
    return str(binary)


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with closing(Host(tmp_path)) as host:
        yield host


@needs_counter_trap
def test_the_generic_timer_counts_virtual_nanoseconds(host: Host, program: str) -> None:
    assert host.run(program, "counter") == "1000000000 Hz, 5000 ms\n"


def test_each_copy_of_the_auxiliary_vector_hides_the_same_features(host: Host, program: str) -> None:
    hwcap, hwcap2, *kernel_copy = map(int, host.run(program, "auxv").split())
    assert (hwcap & (HWCAP_FP | HWCAP_CPUID | HWCAP_SVE), hwcap2) == (HWCAP_FP, 0)
    assert kernel_copy == [hwcap, hwcap2]


def test_cpuinfo_lists_real_features_without_the_hidden_ones(host: Host) -> None:
    shown = set(host.run("grep", "Features", "/proc/cpuinfo").split())
    real = set(Path("/proc/cpuinfo").read_text().split())
    assert {"fp", "asimd"} <= shown <= real - {"rng", "cpuid", "sve", "paca"}


def test_pointers_are_not_signed_with_random_keys(host: Host, program: str) -> None:
    assert host.run(program, "signed pointer") == "64\n"


@pytest.mark.slow
def test_a_loop_with_a_store_exclusive_is_not_mistaken_for_an_idle_one(host: Host, program: str) -> None:
    assert host.run(program, "exclusive") == f"40000000 in {CLOCK_READ_NS} ns\n"


def test_restarted_and_translated_calls_keep_their_registers(host: Host, program: str) -> None:
    assert host.run(program, "restart") == "polled 1\nreaped 1\nentered 0\n"


def test_a_c_loop_that_polls_like_go_yields(host: Host, program: str) -> None:
    assert host.run(program, "busy poll", seconds=1) == "ready\n"
    assert not host.simulation.forced


@pytest.mark.slow
def test_go_s_polls_are_ignored_whatever_x5_holds(host: Host, tmp_path: Path) -> None:
    require("go")
    subprocess.run(["go", "build", "-o", tmp_path / "polls", PROGRAMS / "polls.go"], check=True)
    with_zero, with_libc_value, simulated = map(int, host.run(str(tmp_path / "polls")).split())
    assert with_zero == with_libc_value < simulated
