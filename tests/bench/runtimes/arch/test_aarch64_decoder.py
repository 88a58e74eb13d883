"""The A64 decoder. It runs on any machine, and objdump is its oracle."""

import re
import struct
import subprocess
from pathlib import Path
from random import Random

import pytest
from traced import require

from splitbrain.bench.runtimes.arch import aarch64
from splitbrain.bench.runtimes.arch.instruction import Instruction

GCC = "aarch64-linux-gnu-gcc"
OBJDUMP = "aarch64-linux-gnu-objdump"
NOP, BTI_C, RET, BL_NEXT = 0xD503201F, 0xD503245F, 0xD65F03C0, 0x94000001
MNEMONICS = {
    "call": r"bl|blr",
    "tail call": r"b",
    "pause": r"yield|wfe",
    "atomic": r"((ld|st)(add|clr|eor|set|[su]max|[su]min)|swp|casp?)a?l?[bh]?|lda?x(r[bh]?|p)",
    None: r"(b\.|cbn?z|tbn?z|ldr|str|ldur|stur|ldp|stp|ldar|ldapr|stl?x|adr|add|sub|mov)\w*|br|ret|nop",
}


def code(*words: int) -> bytes:
    return struct.pack(f"<{len(words)}I", *words)


@pytest.mark.slow
def test_random_words_are_classified_as_by_objdump(tmp_path: Path) -> None:
    require(OBJDUMP)
    random = Random(1)
    rare = (0xD63F0020, 0xD503203F, 0x88A07C41, 0x48207C82, 0xC85F7C20, 0xC87F0440)  # blr, yield, cas, casp, ldxr, ldxp
    words = [*rare, *(word ^ 1 << bit for word in rare for bit in range(32))]
    words += [random.getrandbits(32) for _ in range(30_000)]
    (tmp_path / "code").write_bytes(code(*words))
    listing = subprocess.check_output([OBJDUMP, "-D", "-b", "binary", "-m", "aarch64", tmp_path / "code"], text=True)
    rows = re.findall(r"(?m)^ *(\w+):\t(\w+) \t(\S+)\t?(\w*)", listing)
    for kind, pattern in MNEMONICS.items():
        matching = [row for row in rows if re.fullmatch(pattern, row[2])]
        assert matching
        for address, word, mnemonic, operand in matching:
            decoded = aarch64.instructions(code(int(word, 16)), int(address, 16))
            assert [each.kind for each in decoded] == ([kind] if kind else []), (word, mnemonic)
            if mnemonic in ("b", "bl"):
                assert decoded[0].target % 2**64 == int(operand, 16)


def test_a_literal_pool_is_not_decoded() -> None:
    load_fourth_word = 0x18000060
    function = code(load_fourth_word, BL_NEXT, RET, BL_NEXT)
    assert aarch64.instructions(function, 100) == [Instruction("call", 104, 108, 108)]


@pytest.mark.slow
@pytest.mark.parametrize(("constant", "has_points"), [(0, True), (0x95000000, False)])  # the second looks like `bl`
def test_a_function_with_a_branch_out_of_the_file_gets_no_points(
    constant: int, has_points: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    require(GCC)
    from splitbrain.bench.runtimes.tracer.suspension.code import Code  # Its ELF reader is installed only on Linux.

    monkeypatch.setattr(f"{Code.__module__}.decoder", aarch64)
    source = f".type f, %function; f: adr x0, 1f; stlr x0, [x1]; ret; 1: .word {constant}; .size f, . - f\n"
    (tmp_path / "table.s").write_text(source)
    subprocess.run([GCC, "-shared", "-nostdlib", "-o", "table.so", "table.s"], cwd=tmp_path, check=True)
    assert bool(Code(tmp_path / "table.so").points) == has_points


def test_no_point_lies_between_an_exclusive_load_and_its_store() -> None:
    ldxr, stxr, branch_back = 0xC85F7C20, 0xC8027C20, 0x17FFFFFE
    assert aarch64.instructions(code(ldxr, stxr, branch_back), 100) == [Instruction("atomic", 100, end=0)]


def test_a_plt_stub_gives_its_slot() -> None:
    stub = (0xB0000110, 0xF9400E11)  # adrp x16, +0x21000; ldr x17, [x16, 24]
    assert aarch64.plt_slot(code(*stub), 0x1FFC) == 0x22018
    assert aarch64.plt_slot(code(BTI_C, *stub), 0x1FFC) == 0x23018
    assert aarch64.plt_slot(code(NOP, *stub), 0x1FFC) == aarch64.plt_slot(b"", 0) == 0


def test_a_store_to_the_stack_is_not_a_field() -> None:
    assert aarch64.first_stored_field(code(0xB9000BE1, 0xB9010801)) == 264  # str w1, [sp, 8]; str w1, [x0, 264]


def test_padding_ends_at_the_first_other_instruction() -> None:
    assert aarch64.padding_size(code(NOP, NOP, RET, NOP)) == 8
