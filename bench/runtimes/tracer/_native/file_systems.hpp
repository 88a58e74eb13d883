// The file systems that a server sees. They are identified by path, because without namespaces the tracer only
// translates paths, and all may be on one real file system.
#pragma once
#include "disk.hpp"
#include "host.hpp"
#include "tracee.hpp"

namespace tracer {

inline std::string virtual_path_of(const Descriptor& file) { return isolation->virtual_path(real_path(file)); }

// Returns the mount point of a file, such as "/tmp". It is "/" for all files of the real machine.
inline std::string file_system_of(const Thread& thread, const Descriptor& file) {
    std::string real = real_path(file), path = isolation->virtual_path(real) + "/";
    auto is_below = [&](const std::string& folder) { return path.rfind(folder + "/", 0) == 0; };
    // These hold the nodes' directories, the tracer's own files, and the user's home.
    for (const std::string& root : {std::string(workspace), std::string(tracer_folder), caller_folder + "/home"})
        if (is_below(root)) return root;
    struct stat status;
    if (fstat(*file, &status) < 0) return "/";
    // A file below /tmp, for example, may be the user's real file instead of the server's private one.
    if (!thread.process.container && !isolation->is_private(thread.process.host, real, status.st_dev)) return "/";
    for (auto [root, kind] : temporary_folders)
        if (is_below(root)) return root;
    return "/";
}

}  // namespace tracer
