// Replaces a program's socket with a new one by injecting system calls.
#pragma once
#include <sys/epoll.h>

#include <cinttypes>
#include <sstream>

#include "../injection.hpp"
#include "../temporary_folders.hpp"
#include "../vdso.hpp"

namespace tracer {

// The epoll objects of the process that watch this descriptor, each with its events and data (proc_pid_fdinfo(5)).
inline std::map<int, epoll_event> registrations_of(const Process& process, int descriptor) {
    std::string folder = "/proc/" + std::to_string(process.id) + "/fdinfo/";
    std::map<int, epoll_event> found;
    for (const std::string& name : list_directory(folder)) {
        std::istringstream lines(read_file(folder + name));
        for (std::string line; std::getline(lines, line);) {
            int watched;
            uint32_t events;
            uint64_t data;
            if (std::sscanf(line.c_str(), "tfd: %d events: %x data: %" SCNx64, &watched, &events, &data) < 3) continue;
            if (watched != descriptor) continue;
            found[std::stoi(name)].events = events;
            found[std::stoi(name)].data.u64 = data;
        }
    }
    return found;
}

// The descriptor keeps its flags and epoll registrations. `old` is the tracer's copy of it. The thread must be entering
// a call, which the caller must then `set_result` or `retry_call`.
inline void replace_with_unix_socket(Thread& thread, int descriptor, const Descriptor& old) {
    std::map<int, epoll_event> registrations = registrations_of(thread.process, descriptor);
    Word type = SOCK_STREAM | (fcntl(*old, F_GETFL) & O_NONBLOCK), target_fd = descriptor;
    // Run socket(AF_UNIX, type, 0) instead of the thread's own call.
    int64_t new_fd = execute(thread, SYS_socket, {{0, AF_UNIX}, {1, type}, {2, 0}});
    if (new_fd < 0) throw SyscallError{int(-new_fd)};
    bool closes_at_exec = inject_after_call(thread, SYS_fcntl, {target_fd, F_GETFD}) & FD_CLOEXEC;
    for (auto& [epoll_fd, event] : registrations)
        inject_after_call(thread, SYS_epoll_ctl, {Word(epoll_fd), EPOLL_CTL_DEL, target_fd, 0});
    inject_after_call(thread, SYS_dup3, {Word(new_fd), target_fd, closes_at_exec ? Word{O_CLOEXEC} : 0});
    inject_after_call(thread, SYS_close, {Word(new_fd)});
    for (auto& [epoll_fd, event] : registrations) {
        std::memcpy(shared_page->path, &event, sizeof event);  // scratch memory that the program can read
        inject_after_call(thread, SYS_epoll_ctl,
                          {Word(epoll_fd), EPOLL_CTL_ADD, target_fd, shared_address(shared_page->path)});
    }
}

}  // namespace tracer
