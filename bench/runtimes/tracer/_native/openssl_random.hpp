// OpenSSL mixes the heap addresses of its generators into its random numbers. In a Python server, those addresses
// change with the hook that records source lines, and then so do all keys and the lengths of signatures.
// So Python servers load a patched copy of OpenSSL 3's libcrypto that uses getrandom.
#pragma once
#include "caller.hpp"
#include "elf_file.hpp"

namespace tracer {

// Return the patched bytes if a Python server opens libcrypto.
inline std::optional<std::string> patched_libcrypto(const Process& process, const std::string& path) {
    if (path.find("/libcrypto", path.rfind('/')) == std::string::npos) return std::nullopt;
    if (!process.node.suspension.is_server || !is_python(executable_of(process))) return std::nullopt;
    std::string library = read_file(path);
    std::string_view code = arch::rand_bytes_patch();
    for (const char* name : {"RAND_bytes_ex", "RAND_priv_bytes_ex"}) {
        std::optional<Export> function = find_export(library, name);
        if (!function || function->size < code.size() || function->offset >= library.size()) return std::nullopt;
        library.replace(function->offset, code.size(), code);
    }
    return library;
}

}  // namespace tracer
