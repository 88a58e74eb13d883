// Programs use real files, but timestamps and some /proc files are simulated.
#pragma once
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>

#include "../disk.hpp"
#include "../namespaces.hpp"
#include "../outside.hpp"
#include "../vdso.hpp"
#include "../waits.hpp"
#include "bytecode.hpp"
#include "containers.hpp"
#include "hosts.hpp"
#include "proc_files.hpp"

namespace tracer {

constexpr Time default_file_time = 1'000'000'000 * second;  // the time of pipes, devices and unchanged directories

// The workspace's real creation time or, if that is unavailable, the time of the first call.
inline Time start_of_run() {
    static const Time start = [] {
        timespec current;
        clock_gettime(CLOCK_REALTIME_COARSE, &current);
        Time created = real_birth_time(AT_FDCWD, isolation->real_path(no_host, workspace).c_str());
        return created ? created : nanoseconds(current);
    }();
    return start;
}

struct VirtualTimes {
    timespec modified, accessed;
};

// Files from before the run keep their times, by which Python and others know that their caches are fresh.
// Directories do not, because the rest of the machine changes them.
inline VirtualTimes virtual_times(mode_t mode, Inode inode, timespec real_mtime) {
    bool predates_run = S_ISREG(mode) && nanoseconds(real_mtime) < start_of_run();
    timespec modified = predates_run ? real_mtime : to_timespec(default_file_time);
    auto found = file_times.find(inode);
    if (found == file_times.end() || !(S_ISREG(mode) || S_ISDIR(mode) || S_ISLNK(mode))) return {modified, modified};
    const FileTimes& times = found->second;
    if (times.modified) modified = to_timespec(*times.modified);
    return {modified, times.accessed ? to_timespec(*times.accessed) : modified};
}

// Detect polling for a file: over 1,000 accesses to the same few paths. Return whether the thread was paused, in which
// case it retries its call. Otherwise these calls take no time.
inline bool throttle_path_polling(Thread& thread, const std::string& path) {
    constexpr size_t max_paths = 8;
    constexpr int max_undelayed_accesses = 1000;
    if (path.empty()) return false;  // fstat, which programs call for each record that they read
    Polling& polling = thread.polling;
    size_t hash = std::hash<std::string>()(path);
    if (std::find(polling.paths.begin(), polling.paths.end(), hash) == polling.paths.end()) {
        if (polling.paths.size() == max_paths) polling.paths.clear();
        polling.paths.push_back(hash);
        polling.path_accesses = 0;
    }
    bool is_retry = ++polling.path_accesses % 2;  // A paused call comes here twice, and must pass the second time.
    if (polling.path_accesses <= max_undelayed_accesses || is_retry) return false;
    polling.spins++;
    retry_call(thread);
    yield_thread(thread, "looked at the file " + isolation->virtual_path(path));
    return true;
}

// The same for a call whose path is its first argument, or its second if a descriptor of a directory comes first.
inline bool throttle_path_call(Thread& thread) {
    if (thread.call() == SYS_fstat) return false;
    bool is_first = thread.call() == SYS_stat || thread.call() == SYS_lstat || thread.call() == SYS_access;
    return throttle_path_polling(thread, load_string(thread, thread.argument(is_first ? 0 : 1)));
}

inline void on_access(Thread& thread) { throttle_path_call(thread); }

// Whether the call asks about a descriptor. glibc's fstat may be newfstatat with an empty path.
inline bool is_fstat(const Thread& thread) {
    if (thread.call() != SYS_newfstatat) return thread.call() == SYS_fstat;
    // newfstatat(directory, path, result, flags)
    bool allows_empty_path =
        int(thread.argument(0)) >= 0 && int(thread.argument(3)) == AT_EMPTY_PATH && thread.argument(1);
    return allows_empty_path && !load<char>(thread, thread.argument(1));
}

// stat, lstat, fstat and newfstatat. The tracer performs fstat itself, which saves a second ptrace stop.
inline void on_stat(Thread& thread) {
    Word address = thread.argument(thread.call() == SYS_newfstatat ? 2 : 1);
    struct stat file;
    if (address && is_fstat(thread) && fstat(*copy_fd(thread, thread.argument(0)), &file) == 0) {
        set_result(thread, 0);
    } else {
        if (throttle_path_call(thread) || execute(thread, thread.call()) < 0) return;
        file = load<struct stat>(thread, address);
    }
    auto [modified, accessed] = virtual_times(file.st_mode, {file.st_dev, file.st_ino}, file.st_mtim);
    file.st_ctim = file.st_mtim = modified;
    file.st_atim = accessed;
    // Hide the links by which the simulated disk preserves removed files.
    file.st_nlink -= hidden_links_of({file.st_dev, file.st_ino});
    apply_emulated_owner(thread.process, {file.st_dev, file.st_ino}, file.st_uid, file.st_gid);
    store(thread, address, file);
}

// statx(directory, path, flags, mask, result)
inline void on_statx(Thread& thread) {
    if (throttle_path_call(thread) || execute(thread, SYS_statx) < 0) return;
    auto file = load<struct statx>(thread, thread.argument(4));
    Inode inode{makedev(file.stx_dev_major, file.stx_dev_minor), file.stx_ino};
    auto [modified, accessed] = virtual_times(file.stx_mode, inode, {file.stx_mtime.tv_sec, file.stx_mtime.tv_nsec});
    file.stx_btime = file.stx_ctime = file.stx_mtime = {modified.tv_sec, uint32_t(modified.tv_nsec)};
    file.stx_atime = {accessed.tv_sec, uint32_t(accessed.tv_nsec)};
    file.stx_nlink -= hidden_links_of(inode);
    apply_emulated_owner(thread.process, inode, file.stx_uid, file.stx_gid);
    store(thread, thread.argument(4), file);
}

inline Descriptor working_directory(const Thread& thread) {
    return Descriptor(open(("/proc/" + std::to_string(thread.id) + "/cwd").c_str(), O_PATH | O_CLOEXEC));
}

// utimensat(directory, path, {access time, modification time}, flags). Null times mean "now".
inline void on_utimensat(Thread& thread) {
    int folder = thread.argument(0), flags = thread.argument(3) | AT_EMPTY_PATH;
    std::string path = load_string(thread, thread.argument(1), PATH_MAX);
    Descriptor start = folder == AT_FDCWD || path[0] == '/' ? working_directory(thread) : copy_fd(thread, folder);
    struct stat file;
    if (fstatat(*start, path.c_str(), &file, flags) < 0 || execute(thread, SYS_utimensat) < 0) return;
    std::vector<timespec> requested(2, {0, UTIME_NOW});
    if (thread.argument(2)) requested = load_array<timespec>(thread, thread.argument(2), 2);
    auto resolve = [](timespec requested, timespec before) {
        if (requested.tv_nsec == UTIME_NOW) return virtual_time_ns(CLOCK_REALTIME);
        return nanoseconds(requested.tv_nsec == UTIME_OMIT ? before : requested);
    };
    VirtualTimes before = virtual_times(file.st_mode, {file.st_dev, file.st_ino}, file.st_mtim);
    times_of(file).accessed = resolve(requested[0], before.accessed);
    times_of(file).modified = resolve(requested[1], before.modified);
}

// statfs and fstatfs take (file, result). Report a half-full disk of fixed size, because the real free space varies.
inline void on_statfs(Thread& thread) {
    if (execute(thread, thread.call()) < 0) return;
    auto disk = load<struct statfs>(thread, thread.argument(1));
    if (!disk.f_blocks) return;  // as in /proc
    disk.f_blocks = disk.f_files = disk_size / disk.f_bsize;
    disk.f_bfree = disk.f_bavail = disk.f_ffree = disk.f_blocks / 2;
    store(thread, thread.argument(1), disk);
}

// Redirect an open, whose path is argument number `index`, to a temporary file containing `text`.
inline void open_with_content(Thread& thread, int index, const std::string& text) {
    std::string path = isolation->real_path(no_host, tracer_folder) + "/text";
    check(write_file(path, text) ? 0 : -1, "a file of /proc cannot be simulated");
    std::strcpy(call_buffers->path, path.c_str());  // memory that the program can read
    if (struct stat file; stat(path.c_str(), &file) == 0) update_mtime(file);
    execute(thread, thread.call(), {{index, shared_address(call_buffers->path)}});
    unlink(path.c_str());
}

// open(path, flags) and openat(directory, path, flags).
inline void on_open(Thread& thread, const std::string& path) {
    int index = open_path_index(thread);
    if (throttle_path_polling(thread, path)) return;
    // libuuid would carry its counter between runs. Without this file, it picks a seeded random one.
    if (path == "/var/lib/libuuid/clock.txt") throw SyscallError{ENOENT};
    // Python must always compile a project's modules, because cached bytecode would change the run.
    if (!(thread.argument(index + 1) & O_CREAT) && is_in_hidden_pycache(thread, path)) throw SyscallError{ENOENT};
    if (auto text = simulated_content(thread, path)) return open_with_content(thread, index, *text);
    if (auto text = resolver_file(thread.process, path)) return open_with_content(thread, index, *text);
    if (!(thread.argument(index + 1) & (O_CREAT | O_TRUNC))) {
        // An assertion SDK prefers this library to its file (`VOIDSTAR` in bench/runtimes/assertions/files.py).
        if (path == "/usr/lib/libvoidstar.so" && execute(thread, thread.call()) >= 0) ask_bench("voidstar");
        return;
    }
    int descriptor = execute(thread, thread.call());
    if (descriptor < 0) return;
    const CachedFd& file = cached_fd(thread, descriptor);
    // An empty file may just have been created or truncated.
    if (file.status.st_size) return;
    update_mtime(file.status);
    // ext4 flushes a truncated file at its next close. Closing it while it is still empty avoids that cost.
    if (thread.argument(index + 1) & O_TRUNC && S_ISREG(file.status.st_mode)) reopen_for_reading(*file.descriptor);
}

}  // namespace tracer
