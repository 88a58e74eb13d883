// A directory is listed in the same order on every file system: by a hash of the names, as ext4 does with a secret key.
#pragma once
#include <dirent.h>
#include <linux/magic.h>
#include <sys/statfs.h>

#include "../call_log.hpp"
#include "bytecode.hpp"

namespace tracer {

constexpr off_t after_last_entry = INT32_MAX;  // every file system lets a directory be at this position

// Return each entry's record, keyed by the position after it, which stays valid when other entries are removed. The
// result is empty if the kernel cannot list the directory.
inline std::multimap<off_t, std::string> entries_of(const Descriptor& directory) {
    std::multimap<off_t, std::string> entries;
    alignas(dirent64) static char block[1 << 15];  // A larger directory takes several calls.
    lseek(*directory, 0, SEEK_SET);
    for (long size; (size = syscall(SYS_getdents64, *directory, block, sizeof block)) > 0;)
        for (char* at = block; at < block + size;) {
            auto& entry = *reinterpret_cast<dirent64*>(at);
            std::string_view name = entry.d_name;
            // "." and ".." come first, at positions 1 and 2. Other names are hashed into the remaining positions.
            entry.d_off = name == "." ? 1 : name == ".." ? 2 : 3 + hash_of(name) % (after_last_entry - 3);
            entries.emplace(entry.d_off, std::string(at, entry.d_reclen));
            at += entry.d_reclen;
        }
    return entries;
}

// The kernel handles /proc, and reports the errors for non-directories and removed directories (link count 0).
inline bool is_listed_by_kernel(const Descriptor& file) {
    struct stat status;
    struct statfs file_system;
    return fstat(*file, &status) < 0 || !S_ISDIR(status.st_mode) || !status.st_nlink ||
           fstatfs(*file, &file_system) < 0 || file_system.f_type == PROC_SUPER_MAGIC;
}

// A project's `__pycache__` folders are hidden from servers, so that a run is the same with and without them.
// Python keeps the names in each folder from which it imports, so even the name of the cache would change its heap.
inline void omit_hidden_pycache(const Thread& thread, std::multimap<off_t, std::string>& entries) {
    auto is_cache = [](auto& entry) { return !strcmp(&entry.second[offsetof(dirent64, d_name)], "__pycache__"); };
    auto cache = std::find_if(entries.begin(), entries.end(), is_cache);
    if (cache == entries.end()) return;
    std::string link = "/proc/" + std::to_string(thread.id) + "/fd/" + std::to_string(int(thread.argument(0)));
    if (is_in_hidden_pycache(thread, read_link(link) + "/__pycache__/")) entries.erase(cache);
}

// getdents64(directory, buffer, capacity) returns as many entries after the directory's position as fit.
inline void on_getdents(Thread& thread) {
    Descriptor directory = copy_fd(thread, thread.argument(0));
    off_t position = lseek(*directory, 0, SEEK_CUR);
    if (position < 0 || is_listed_by_kernel(directory)) return;
    if (position == after_last_entry) return set_result(thread, 0);
    auto entries = entries_of(directory);
    omit_hidden_pycache(thread, entries);
    std::string listed;
    auto next = entries.upper_bound(position);
    while (next != entries.end()) {
        std::string records;  // Names with the same hash go together, because no position lies between them.
        auto end = entries.upper_bound(next->first);
        for (auto each = next; each != end; each++) records += each->second;
        if (listed.size() + records.size() > uint32_t(thread.argument(2))) break;
        listed += records;
        position = std::exchange(next, end)->first;
    }
    lseek(*directory, next == entries.end() ? after_last_entry : position, SEEK_SET);
    if (listed.empty() && next != entries.end()) throw SyscallError{EINVAL};  // The buffer is too small.
    store_bytes(thread, thread.argument(1), listed);
    set_result(thread, listed.size());
}

}  // namespace tracer
