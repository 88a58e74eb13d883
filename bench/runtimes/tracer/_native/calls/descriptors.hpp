// Tracks emulated timerfds and signalfds, which are really eventfds, as a program duplicates and closes them.
// Also drops the tracer's copies of the descriptors that are about to be closed.
#pragma once
#include "../tracee.hpp"

namespace tracer {

inline bool is_emulated(const Process& process, int descriptor) {
    return process.timerfds.count(descriptor) || process.signalfds.count(descriptor);
}

template <class Condition>
void forget_descriptors(Process& process, Condition is_closed) {
    auto forget = [&](auto& files) {
        for (auto file = files.begin(); file != files.end();)
            file = is_closed(file->first) ? files.erase(file) : ++file;
    };
    forget(process.timerfds);
    forget(process.signalfds);
}

// For calls that may have closed any descriptor.
inline void forget_closed_descriptors(Thread& thread) {
    forget_descriptors(thread.process, [&](int descriptor) {
        std::string link = "/proc/" + std::to_string(thread.id) + "/fd/" + std::to_string(descriptor);
        struct stat status;
        return lstat(link.c_str(), &status) < 0;
    });
}

inline void on_close(Thread& thread) {
    fd_cache.drop(thread.argument(0));
    forget_descriptors(thread.process, [&](int descriptor) { return descriptor == int(thread.argument(0)); });
}

inline void on_close_range(Thread& thread) {
    fd_cache.drop_all();
    execute(thread, SYS_close_range);
    forget_closed_descriptors(thread);
}

// dup(original), dup2(original, target), dup3(original, target, flags), and fcntl with F_DUPFD.
inline void on_dup(Thread& thread) {
    Process& process = thread.process;
    int original = thread.argument(0);
    bool replaces = thread.call() == SYS_dup2 || thread.call() == SYS_dup3;
    if (replaces) fd_cache.drop(thread.argument(1));
    if (!is_emulated(process, original) && !(replaces && is_emulated(process, thread.argument(1)))) return;
    int copy = execute(thread, thread.call());
    if (copy < 0 || copy == original) return;
    forget_descriptors(process, [&](int descriptor) { return descriptor == copy; });
    if (process.timerfds.count(original)) process.timerfds[copy] = process.timerfds[original];
    if (process.signalfds.count(original)) process.signalfds[copy] = process.signalfds[original];
}

}  // namespace tracer
