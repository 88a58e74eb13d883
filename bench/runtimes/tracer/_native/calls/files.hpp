// Programs use real files, but timestamps and some /proc files are simulated.
#pragma once
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>

#include "../caller.hpp"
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
    timespec modified, accessed, changed, created;
};

// Files from before the run keep their times, by which Python and others know that their caches are fresh.
// Directories do not, because the rest of the machine changes them.
inline VirtualTimes virtual_times(mode_t mode, Inode inode, timespec real_mtime) {
    bool predates_run = S_ISREG(mode) && nanoseconds(real_mtime) < start_of_run();
    auto found = file_times.find(inode);
    bool is_recorded = found != file_times.end() && (S_ISREG(mode) || S_ISDIR(mode) || S_ISLNK(mode));
    static const FileTimes unrecorded;
    const FileTimes& times = is_recorded ? found->second : unrecorded;
    auto time_or = [](std::optional<Time> time, timespec fallback) { return time ? to_timespec(*time) : fallback; };
    timespec modified = time_or(times.modified, predates_run ? real_mtime : to_timespec(default_file_time));
    timespec created = to_timespec(times.created.value_or(default_file_time));
    return {modified, time_or(times.accessed, created), time_or(times.changed, modified), created};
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
    VirtualTimes times = virtual_times(file.st_mode, {file.st_dev, file.st_ino}, file.st_mtim);
    file.st_mtim = times.modified;
    file.st_atim = times.accessed;
    file.st_ctim = times.changed;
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
    VirtualTimes times = virtual_times(file.stx_mode, inode, {file.stx_mtime.tv_sec, file.stx_mtime.tv_nsec});
    auto timestamp = [](timespec time) { return statx_timestamp{time.tv_sec, uint32_t(time.tv_nsec)}; };
    file.stx_mtime = timestamp(times.modified);
    file.stx_atime = timestamp(times.accessed);
    file.stx_ctime = timestamp(times.changed);
    file.stx_btime = timestamp(times.created);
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
    if (requested[0].tv_nsec != UTIME_OMIT || requested[1].tv_nsec != UTIME_OMIT)
        update_ctime({file.st_dev, file.st_ino});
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

// Give the user `nobody` the server's private home. Java takes its home from this file, and not from HOME. An
// unprivileged server keeps the caller's access to files, so root's would otherwise create /nonexistent.
inline std::optional<std::string> user_database(const Process& process, std::string_view path, Word flags) {
    bool is_read = (flags & O_ACCMODE) == O_RDONLY;
    if (path != "/etc/passwd" || !is_read || process.container) return std::nullopt;
    std::string text = read_file("/etc/passwd");
    // A line is name:password:user id:group id:comment:home:shell.
    size_t ids = text.find(":x:65534:");
    if (ids == std::string::npos) return std::nullopt;
    size_t end = text.rfind(':', text.find('\n', ids)), start = text.rfind(':', end - 1) + 1;
    return text.replace(start, end - start, caller_folder + "/home");
}

inline bool is_tmpfile(Word flags) { return (flags & O_TMPFILE) == O_TMPFILE; }

// Perform an open, openat or creat with these flags, and record a truncation or a new unnamed file.
inline void execute_open(Thread& thread, Word flags) {
    int descriptor = execute(thread, thread.call());
    if (descriptor < 0) return;
    const CachedFd& file = cached_fd(thread, descriptor);
    if (is_tmpfile(flags)) record_creation(**file.descriptor, "");
    if (file.status.st_size) return;
    if (flags & O_TRUNC) update_mtime(file.status);
    // ext4 flushes a truncated file at its next close. Closing it while it is still empty avoids that cost.
    if (flags & O_TRUNC && S_ISREG(file.status.st_mode)) reopen_for_reading(*file.descriptor);
}

// open(path, flags) and openat(directory, path, flags).
inline void on_open(Thread& thread, const std::string& path) {
    int index = open_path_index(thread);
    Word flags = thread.argument(index + 1);
    if (throttle_path_polling(thread, path)) return;
    // libuuid would carry its counter between runs. Without this file, it picks a seeded random one.
    if (path == "/var/lib/libuuid/clock.txt") throw SyscallError{ENOENT};
    // Python must always compile a project's modules, because cached bytecode would change the run.
    if (!(flags & O_CREAT) && is_in_hidden_pycache(thread, path)) throw SyscallError{ENOENT};
    if (auto text = simulated_content(thread, path)) return open_with_content(thread, index, *text);
    if (auto text = resolver_file(thread.process, path)) return open_with_content(thread, index, *text);
    if (auto text = user_database(thread.process, path, flags)) return open_with_content(thread, index, *text);
    if (flags & (O_CREAT | O_TRUNC) || is_tmpfile(flags)) return execute_open(thread, flags);
    // An assertion SDK prefers this library to its file (`VOIDSTAR` in bench/runtimes/assertions/files.py).
    if (path == "/usr/lib/libvoidstar.so" && execute(thread, thread.call()) >= 0) ask_bench("voidstar");
}

}  // namespace tracer
