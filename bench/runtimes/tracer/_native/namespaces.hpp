// Moves the tracer into private namespaces. It then sees only its own processes, which get the same ids, paths and
// ports in every run, and which the kernel kills when the tracer exits.
#pragma once
#include <arpa/inet.h>
#include <linux/fs.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "calls/machine.hpp"

namespace tracer {

// The run's folders are below /sys, where they hide none of the user's programs. /sys must be replaced anyway, because
// it describes the real machine.
constexpr auto tracer_folder = "/sys/tracer";
constexpr auto workspace = "/sys/nodes";  // the tracer's working directory, whatever its real name is

// An unprivileged user first needs a user namespace, in which the user and group ids stay the same.
inline void unshare_namespaces() {
    constexpr int kinds = CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS;
    constexpr auto error_message = "this machine or container forbids user namespaces";
    if (unshare(kinds) == 0) return;
    auto identity_map = [](unsigned id) { return std::to_string(id) + " " + std::to_string(id) + " 1"; };
    std::string user = identity_map(geteuid()), group = identity_map(getegid());
    check(unshare(kinds | CLONE_NEWUSER), error_message);
    bool is_mapped = write_file("/proc/self/setgroups", "deny") && write_file("/proc/self/uid_map", user) &&
                     write_file("/proc/self/gid_map", group);
    check(is_mapped ? 0 : -1, error_message);
}

// End the parent process according to the wait status of its child, the actual tracer.
[[noreturn]] inline void exit_like_tracer(int status) {
    if (WIFSIGNALED(status)) throw FatalError(std::string("the tracer got a signal: ") + strsignal(WTERMSIG(status)));
    _exit(WEXITSTATUS(status));
}

// Only children enter a new PID namespace, so fork. The child returns as process 1, and the parent exits with it.
inline void become_init() {
    check(prctl(PR_SET_PDEATHSIG, SIGKILL), "the tracer cannot set its parent-death signal");
    if (pid_t child = check(fork(), "the tracer cannot start a process")) exit_like_tracer(wait_status(child));
    // Fork clears the setting.
    check(prctl(PR_SET_PDEATHSIG, SIGKILL), "the tracer cannot set its parent-death signal");
}

// Replaces sys/mount.h, which does not compile after linux/fs.h with glibc before 2.36.
inline long mount(const char* source, const char* target, const char* type, unsigned long flags, const char* options) {
    return syscall(SYS_mount, source, target, type, flags, options);
}

inline Descriptor kernel_settings;  // the tracer's handle to /proc/sys, which stays writable

// Write a per-namespace sysctl. Errors are ignored, because the kernel may lack the setting.
inline void write_sysctl(const char* name, const std::string& value) {
    write_all(*Descriptor(openat(*kernel_settings, name, O_WRONLY | O_CLOEXEC)), value);
}

// Most of these files act on the real machine, and root may write them. Docker protects the same ones.
constexpr const char* protected_kernel_settings[] = {"/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus",
                                                     "/proc/fs"};

inline void protect_kernel_settings() {
    constexpr auto error_message = "this machine or container forbids mounts in a namespace";
    constexpr unsigned long read_only = MS_BIND | MS_REMOUNT | MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC;
    kernel_settings = Descriptor(open("/proc/sys", O_PATH | O_CLOEXEC));
    for (auto path : protected_kernel_settings) {
        if (access(path, F_OK) < 0) continue;
        check(mount(path, path, nullptr, MS_BIND, nullptr), error_message);
        check(mount(nullptr, path, nullptr, read_only, nullptr), error_message);
    }
}

// Fills the empty folder that programs see as /sys.
inline void fill_sys_folder(const std::string& sys) {
    for (auto folder : {"/tracer", "/nodes", "/devices", "/devices/system", "/devices/system/cpu"})
        check(mkdir((sys + folder).c_str(), 0755), sys + folder + " cannot be created");
    for (auto name : {"online", "possible", "present"})
        write_file(sys + "/devices/system/cpu/" + name, "0-" + std::to_string(cpu_count - 1) + "\n");
}

inline void mount_files() {
    constexpr auto error_message = "this machine or container forbids mounts in a namespace";
    check(mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr), error_message);
    check(mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr),
          "this machine or container forbids mounting /proc in a namespace");
    check(mount("tmpfs", "/sys", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755"), error_message);
    fill_sys_folder("/sys");
    check(mount(".", workspace, nullptr, MS_BIND, nullptr), error_message);
    check(chdir(workspace), error_message);
}

inline void bring_up_loopback() {
    constexpr auto error_message = "this machine or container forbids a loopback in a namespace";
    Descriptor control_socket(check(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), error_message));
    ifreq loopback{{"lo"}, {}};
    loopback.ifr_flags = IFF_UP | IFF_LOOPBACK | IFF_RUNNING;
    check(ioctl(*control_socket, SIOCSIFFLAGS, &loopback), error_message);
}

inline void enter_new_namespaces() {
    unshare_namespaces();
    become_init();
    mount_files();
    protect_kernel_settings();
    bring_up_loopback();
}

}  // namespace tracer
