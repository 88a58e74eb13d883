// C++'s std::random_device draws with rdseed or rdrand. These instructions cannot be trapped, and many processors
// cannot hide them either (calls/cpuid.hpp). So programs load a copy of libstdc++ that draws with getrandom.
#pragma once
#include <elf.h>

#include <optional>

#include "descriptor.hpp"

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

// Zeros if the file is too short.
template <class Part>
Part part_of(const std::string& file, size_t offset) {
    Part part{};
    if (offset < file.size()) file.copy(reinterpret_cast<char*>(&part), sizeof part, offset);
    return part;
}

// The place in a library's file of a function that it exports, if that has at least so many bytes.
inline std::optional<size_t> find_function(const std::string& library, const char* name, size_t size) {
    auto header = part_of<Elf64_Ehdr>(library, 0);
    if (std::memcmp(header.e_ident, ELFMAG, SELFMAG) || header.e_machine != EM_X86_64) return std::nullopt;
    auto section = [&](size_t number) {
        return part_of<Elf64_Shdr>(library, header.e_shoff + number * sizeof(Elf64_Shdr));
    };
    for (size_t number = 0; number < header.e_shnum; number++) {
        Elf64_Shdr symbols = section(number), names = section(symbols.sh_link);
        if (symbols.sh_type != SHT_DYNSYM) continue;
        for (size_t at = 0; at < std::min(symbols.sh_size, library.size()); at += sizeof(Elf64_Sym)) {
            auto symbol = part_of<Elf64_Sym>(library, symbols.sh_offset + at);
            size_t its_name = std::min(names.sh_offset + symbol.st_name, library.size());
            if (symbol.st_size < size || std::strcmp(library.c_str() + its_name, name)) continue;
            Elf64_Shdr code = section(symbol.st_shndx);
            return symbol.st_value - code.sh_addr + code.sh_offset;
        }
    }
    return std::nullopt;
}

// The bytes of the copy, if the file is libstdc++.
inline std::optional<std::string> seeded_library(const std::string& path) {
    if (path.find("/libstdc++.so", path.rfind('/')) == std::string::npos) return std::nullopt;
    std::string library = read_file(path);
    std::string_view code(seeded_draw, seeded_draw_end - seeded_draw);
    std::optional<size_t> draw = find_function(library, "_ZNSt13random_device9_M_getvalEv", code.size());
    if (!draw || *draw >= library.size()) return std::nullopt;
    return library.replace(*draw, code.size(), code);
}

}  // namespace tracer
