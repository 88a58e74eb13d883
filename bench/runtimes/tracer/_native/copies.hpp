// Caches the tracer's copies of programs' descriptors, because nearly every call needs one.
//
// A copy keeps its file open, so it must be dropped before the original closes. Otherwise a socket's peer would see no
// EOF, and a lock would stay held. Dropping too many only costs time.
#pragma once
#include <cstdint>
#include <map>

#include "descriptor.hpp"

namespace tracer {

struct CachedFd {
    std::shared_ptr<Descriptor> descriptor;
    struct stat status;  // from the time of copying; its kind and inode never change
};

class FdCache {
public:
    const CachedFd* find(pid_t process, int number) const {
        auto found = entries_.find(key_of(number, process));
        return found == entries_.end() ? nullptr : &found->second;
    }

    const CachedFd& add(pid_t process, int number, Descriptor descriptor) {
        if (entries_.size() == max_entries) drop_all();
        CachedFd copy{std::make_shared<Descriptor>(std::move(descriptor))};
        check(fstat(**copy.descriptor, &copy.status), "a descriptor of the program cannot be examined");
        return entries_[key_of(number, process)] = copy;
    }

    // Drop this descriptor number for all processes, because some may share their descriptors (CLONE_FILES).
    void drop(int number) {
        entries_.erase(entries_.lower_bound(key_of(number, 0)), entries_.lower_bound(key_of(number, INT32_MAX)));
    }

    void drop_all() { entries_.clear(); }

private:
    static constexpr size_t max_entries = 256;  // Each entry uses one of the tracer's descriptors.

    std::map<uint64_t, CachedFd> entries_;

    // Keys sort by descriptor number first, so that `drop` erases a single range.
    static uint64_t key_of(uint32_t number, pid_t process) { return uint64_t{number} << 32 | process; }
};

inline FdCache fd_cache;

}  // namespace tracer
