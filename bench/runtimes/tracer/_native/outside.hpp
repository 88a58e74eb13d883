// Notices when a server changes a real file or uses a real Unix socket. Adapters may rely on that, so it only warns.
#pragma once
#include <sys/un.h>

#include "calls/hosts.hpp"
#include "disk.hpp"

namespace tracer {

inline std::set<Inode> stdio_logs;  // the files that capture the nodes' stdout and stderr

// The largest file written so far, even if it is unlinked or outside the run.
inline struct LargestFile {
    Word bytes = 0;
    std::string writer, path;
} largest_written;

// `action`, such as "changed", is what the thread did to the file, or to the entry `name` in this directory.
inline void warn_if_outside_run(const Thread& thread, const char* action, const Descriptor& file,
                                std::string name = "") {
    constexpr size_t max_reported = 3;
    static std::map<std::string, std::set<std::string>> reported;  // the reported paths for each action
    // A server has a host address and a simulated disk. Programs in containers see only the container's mounts.
    bool is_server = thread.process.host && disk_of(thread.node()) && !thread.process.container;
    struct stat status;
    // Unlinked files, and devices such as /dev/null, keep no data.
    if (!is_server || fstat(*file, &status) < 0 || !status.st_nlink || S_ISCHR(status.st_mode)) return;
    if (stdio_logs.count({status.st_dev, status.st_ino})) return;
    std::string real = real_path(file), path = isolation->virtual_path(real);
    if (!name.empty()) path += path == "/" ? name : "/" + name;
    // The run's own files are below /sys. Pipes and anonymous files have no absolute path.
    bool is_inside_run = path[0] != '/' || path.rfind("/sys/", 0) == 0 || path.rfind("/proc/", 0) == 0;
    // Private files are those in the server's own home or temporary folders.
    if (is_inside_run || isolation->is_private(thread.process.host, real, status.st_dev)) return;
    std::replace(path.begin(), path.end(), '\n', ' ');  // Warnings are sent one per line.
    std::set<std::string>& paths = reported[action];
    if (paths.size() < max_reported) paths.insert(path);
    if (paths.count(path))
        thread.node().warnings.insert(action + (" " + path) + ", which is outside the run: the effect is real, " +
                                      "no fault acts on it, and a replay may differ");
}

// Check the Unix socket address that the thread connects or sends to.
inline void warn_if_socket_outside_run(const Thread& thread, Word address, socklen_t size) {
    constexpr size_t start = offsetof(sockaddr_un, sun_path);
    if (!address || size <= start || load<sa_family_t>(thread, address) != AF_UNIX) return;
    std::string path = load_string(thread, address + start, size - start);
    if (path.empty()) return;  // an abstract address belongs to the server's own network
    if (path[0] != '/') path = "/proc/" + std::to_string(thread.id) + "/cwd/" + path;
    warn_if_outside_run(thread, "used the socket", Descriptor(open(path.c_str(), O_PATH | O_CLOEXEC)));
}

}  // namespace tracer
