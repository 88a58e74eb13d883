// Caches the tracer's copies of programs' descriptors, because nearly every call needs one.
//
// A copy keeps its file open, so it must be dropped before the original closes. Otherwise a socket's peer would see no
// EOF, and a lock would stay held. Dropping too many only costs time.
#pragma once
#include <cstdint>
#include <map>

#include "descriptor.hpp"

namespace tracer {

struct Copy {
    std::shared_ptr<Descriptor> descriptor;
    struct stat status;  // from the time of copying; its kind and inode never change
};

class Copies {
public:
    const Copy* find(pid_t process, int number) const {
        auto found = kept_.find(key_of(number, process));
        return found == kept_.end() ? nullptr : &found->second;
    }

    const Copy& add(pid_t process, int number, Descriptor descriptor) {
        if (kept_.size() == most) drop_all();
        Copy copy{std::make_shared<Descriptor>(std::move(descriptor))};
        check(fstat(**copy.descriptor, &copy.status), "a descriptor of the program cannot be examined");
        return kept_[key_of(number, process)] = copy;
    }

    // For all processes, because some may share their descriptors (CLONE_FILES).
    void drop(int number) {
        kept_.erase(kept_.lower_bound(key_of(number, 0)), kept_.lower_bound(key_of(number, INT32_MAX)));
    }

    void drop_all() { kept_.clear(); }

private:
    static constexpr size_t most = 256;

    std::map<uint64_t, Copy> kept_;

    static uint64_t key_of(uint32_t number, pid_t process) { return uint64_t{number} << 32 | process; }
};

inline Copies copies;

}  // namespace tracer
