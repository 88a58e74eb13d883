// C++'s std::random_device may use the processor's random number instructions. They cannot be trapped, and many
// processors cannot hide them either. So programs load a patched copy of libstdc++ that uses getrandom.
#pragma once
#include "descriptor.hpp"
#include "elf_file.hpp"

namespace tracer {

// Return the patched bytes if the file is libstdc++.
inline std::optional<std::string> patched_libstdcxx(const std::string& path) {
    std::string_view code = arch::random_device_patch();
    if (code.empty() || path.find("/libstdc++.so", path.rfind('/')) == std::string::npos) return std::nullopt;
    std::string library = read_file(path);
    // std::random_device::_M_getval(), which produces each number
    std::optional<Export> getval = find_export(library, "_ZNSt13random_device9_M_getvalEv");
    if (!getval || getval->size < code.size() || getval->offset >= library.size()) return std::nullopt;
    return library.replace(getval->offset, code.size(), code);
}

}  // namespace tracer
