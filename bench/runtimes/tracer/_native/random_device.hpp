// C++'s std::random_device uses rdseed or rdrand. These instructions cannot be trapped, and many processors cannot hide
// them either (calls/cpuid.hpp). So programs load a patched copy of libstdc++ that uses getrandom.
#pragma once
#include "descriptor.hpp"
#include "elf_file.hpp"

asm(R"(
    .pushsection .rodata
seeded_draw:                        # returns four bytes of getrandom in eax
    push %rax
    mov %rsp, %rdi
    mov $4, %esi
    xor %edx, %edx
    mov $318, %eax
    syscall
    pop %rax
    ret
seeded_draw_end:
    .popsection
)");

#pragma GCC visibility push(hidden)
extern "C" const char seeded_draw[], seeded_draw_end[];
#pragma GCC visibility pop

namespace tracer {

// Return the patched bytes if the file is libstdc++.
inline std::optional<std::string> seeded_library(const std::string& path) {
    if (path.find("/libstdc++.so", path.rfind('/')) == std::string::npos) return std::nullopt;
    std::string library = read_file(path);
    std::string_view code(seeded_draw, seeded_draw_end - seeded_draw);
    std::optional<Export> draw = find_export(library, "_ZNSt13random_device9_M_getvalEv");
    if (!draw || draw->size < code.size() || draw->offset >= library.size()) return std::nullopt;
    return library.replace(draw->offset, code.size(), code);
}

}  // namespace tracer
