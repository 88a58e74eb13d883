// Cleans up after the tracer however it ends, as the kernel does when a namespace ends.
#pragma once
#include "ipc_objects.hpp"
#include "paths.hpp"

namespace tracer {

// Traced processes die with the tracer, but those released for a debugger do not. Orphans become this one's children.
inline void kill_descendants() {
    constexpr int parent_field = 4;
    const std::string own_id = std::to_string(getpid());
    while (waitpid(-1, nullptr, WNOHANG | __WALL) >= 0) {
        for (const std::string& name : list_directory("/proc")) {
            if (!is_number(name) || stat_field(std::stoi(name), parent_field) != own_id) continue;
            kill(std::stoi(name), SIGKILL);
            waitpid(std::stoi(name), nullptr, __WALL);
        }
    }
}

// Returns in a new process, which becomes the tracer. The caller stays behind, and ends the run at SIGTERM.
inline void fork_supervised_tracer() {
    constexpr auto error_message = "the tracer cannot supervise its processes";
    sigset_t awaited, original;
    sigemptyset(&awaited);
    for (int number : {SIGCHLD, SIGTERM, SIGHUP, SIGINT}) sigaddset(&awaited, number);
    sigprocmask(SIG_BLOCK, &awaited, &original);
    pid_t tracer = check(fork(), "the tracer cannot start a process");
    // Both processes adopt orphans. When its parent dies, the supervisor gets SIGTERM, and the tracer SIGKILL.
    check(prctl(PR_SET_CHILD_SUBREAPER, 1), error_message);
    check(prctl(PR_SET_PDEATHSIG, tracer ? SIGTERM : SIGKILL), error_message);
    if (!tracer) return void(sigprocmask(SIG_SETMASK, &original, nullptr));

    int status = 0;
    // Wait until the tracer exits, and kill it at any termination signal.
    while (waitpid(tracer, &status, WNOHANG) == 0)
        if (retry_on_eintr([&] { return sigwaitinfo(&awaited, nullptr); }) != SIGCHLD) kill(tracer, SIGKILL);
    kill_descendants();
    ipc_objects.remove_all();
    exit_like_tracer(status);
}

}  // namespace tracer
