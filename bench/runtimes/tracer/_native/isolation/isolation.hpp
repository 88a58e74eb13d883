// The interface that separates a run from the real machine, and its servers from each other.
//
// Programs see *virtual* paths and process ids, which are the same in every run. The tracer's handlers see *real* ones.
// With namespaces (with_namespaces.hpp) the two are equal, which is what the default implementations here assume.
// Without them (with_translation.hpp), the tracer translates the arguments and results of system calls.
#pragma once
#include <linux/filter.h>

#include "../node.hpp"

namespace tracer {

constexpr uint32_t no_host = 0;  // stands for the tracer's own network and folders

class Isolation {
public:
    virtual ~Isolation() = default;

    // Throws a FatalError if there are no namespaces. `action` is a clause such as "n1 used UDP".
    virtual void require_namespaces(const std::string& action) const {}
    // Whether processes outside the run can see its System V shared memory.
    virtual bool shares_ipc_with_host() const { return false; }

    // Machines

    // Sockets that the tracer creates from now on belong to this machine.
    virtual void enter_network(uint32_t host) {}
    // From now on, a real path means the same to the tracer as to the programs of this machine or container.
    virtual void enter_mounts(uint32_t host, const Container* container) {}
    // Moves a thread that is entering a call to this machine, which the tracer has entered.
    virtual void move_to_host(Thread& thread, uint32_t host) = 0;
    // The text of /proc/net/unix for the thread's machine.
    virtual std::string unix_socket_table(const Thread& thread) const = 0;

    // Files

    virtual std::string real_path(uint32_t host, const std::string& virtual_path) { return virtual_path; }
    virtual std::string virtual_path(const std::string& real_path) const { return real_path; }
    // Whether a file is in the server's own home or temporary folders.
    virtual bool is_private(uint32_t host, const std::string& real_path, dev_t device) = 0;
    // The bytes used in those folders.
    virtual Word private_bytes(uint32_t host) = 0;
    // The bytes that containers have written outside their volumes.
    virtual Word container_bytes() const = 0;
    // Empties the server's /run and /dev/shm, as a reboot does.
    virtual void clear_volatile_folders(uint32_t host) = 0;

    // Processes

    // 0 for a process outside the run.
    virtual pid_t virtual_id(pid_t real_id) const { return real_id; }
    // 0 if the run has no such process or thread.
    virtual pid_t real_id(pid_t virtual_id) const { return virtual_id; }
    // The next process gets the first free virtual id after this one.
    virtual void set_last_id(pid_t virtual_id) = 0;
    // Runs in a new program before exec. Closes the tracer's descriptors.
    virtual void prepare_program(uint32_t host) = 0;
    // `parent` is stopped in clone. It is null if the tracer has started the thread.
    virtual void on_new_thread(Thread& thread, Thread* parent) {}
    virtual void before_exit(const Thread& thread) {}
    // Lets a debugger that the bench starts attach to the thread's process.
    virtual void allow_debugger(Thread& thread) {}
    // Like pidfd_getfd: returns a new descriptor, or -1 and sets errno.
    virtual int copy_descriptor(const Process& process, int descriptor) = 0;

    // System calls, in the order in which the scheduler uses these methods

    // Seccomp rules that precede those of calls/table.hpp. They begin and end with the call's number loaded.
    virtual std::vector<sock_filter> filter_rules() const { return {}; }
    // Sees each stop first. Returns true if it was only for the isolation, and so must not affect the schedule.
    virtual bool absorbs_stop(Thread& thread, int status) { return false; }
    // Returns true if it has handled the call, so that the handler in calls/table.hpp must not run.
    virtual bool begin_call(Thread& thread) { return false; }
    // The thread's wait is over. Other threads may have run since `begin_call`.
    virtual void resume_call(Thread& thread) {}
    // The thread is about to return to its program.
    virtual void finish_call(Thread& thread) {}
};

inline Isolation* isolation;

}  // namespace tracer
