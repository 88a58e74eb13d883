// Permanently detaches from a node's processes, so that a debugger can attach. They still exit with the tracer.
#pragma once
#include <cinttypes>
#include <sstream>

#include "address_space.hpp"
#include "calls/table.hpp"
#include "suspension/breakpoints.hpp"

namespace tracer {

// Runtimes and the tracer reserve gigabytes of addresses that cannot be read. gdb would write them to a core file.
inline void leave_reservations_out_of_core(Thread& thread) {
    std::istringstream mappings(read_file("/proc/" + std::to_string(thread.id) + "/maps"));
    for (std::string line; std::getline(mappings, line);) {
        Word start, end;
        char readable;
        if (sscanf(line.c_str(), "%" SCNx64 "-%" SCNx64 " %c", &start, &end, &readable) == 3 && readable == '-')
            // Make the thread call madvise, through the system call instruction in its vDSO.
            inject(thread, vdso_call_address(), SYS_madvise, {start, end - start, MADV_DONTDUMP});
    }
}

// Each thread stops where it is, and its pending system call is not executed.
// Returns a line for each thread: the real id of its process, and its own real and virtual ids.
inline std::string release(Node& node) {
    end_killed_processes(node);
    for (Process& process : node.processes) remove_breakpoints(process);
    std::set<pid_t> prepared;
    Word all_signals = -1;
    for (Thread& thread : node.threads) {
        // Block signals, so that no handler runs once the thread is detached.
        checked_ptrace(PTRACE_SETSIGMASK, thread.id, sizeof all_signals, &all_signals);
        // Replace the pending call with a harmless one, and make it look interrupted.
        if (thread.is_at_entry) {
            execute(thread, SYS_getpid);
            set_result(thread, -EINTR);
        }
        read_registers(thread);
        // Prepare each process once, by injecting calls into one of its waiting threads.
        if (!thread.wait || !prepared.insert(thread.process.id).second) continue;
        leave_reservations_out_of_core(thread);
        isolation->allow_debugger(thread);
    }
    for (Thread& thread : node.threads) {
        syscall(SYS_tgkill, thread.process.id, thread.id, SIGSTOP);
        checked_ptrace(PTRACE_DETACH, thread.id);
    }
    std::ostringstream ids;
    for (const Thread& thread : node.threads)
        ids << thread.process.id << ' ' << thread.id << ' ' << isolation->virtual_id(thread.id) << '\n';
    node.threads.clear();
    node.processes.clear();
    return ids.str();
}

}  // namespace tracer
