// Reads that need no simulation, and stop a thread only so that ../data_flow.hpp sees them: pread, and private mappings
// of files. Such a stop takes no time and is not counted, so it does not affect the schedule.
#pragma once
#include <sys/mman.h>

#include "../data_flow.hpp"

namespace tracer {

constexpr Word positional_reads[] = {SYS_pread64, SYS_preadv, SYS_preadv2};

// Shared mappings have a handler, and glibc maps libraries with MAP_DENYWRITE.
constexpr uint32_t unobserved_mappings = MAP_SHARED | MAP_ANONYMOUS | MAP_DENYWRITE;

// Returns whether the thread has stopped for such a read.
inline bool observes_read(const Thread& thread, int status) {
    if (ptrace_event(status) != PTRACE_EVENT_SECCOMP) return false;
    Registers registers = current_registers(thread);
    // mmap(address, size, protection, flags, descriptor, offset)
    bool is_mapping = registers.call() == SYS_mmap && !(registers.argument(3) & unobserved_mappings);
    bool is_positional = std::count(std::begin(positional_reads), std::end(positional_reads), registers.call());
    if (!is_mapping && !is_positional) return false;
    // Adopt the thread's view of the file system if either it or the tracer is in a container.
    if (current_container || thread.process.container) enter_mounts(thread.process.host, thread.process.container);
    int descriptor = registers.argument(is_mapping ? 4 : 0);
    std::string link = "/proc/" + std::to_string(thread.id) + "/fd/" + std::to_string(descriptor);
    if (Descriptor file(open(link.c_str(), O_PATH | O_CLOEXEC)); file) data_flow.note_read(thread, file);
    return true;
}

}  // namespace tracer
