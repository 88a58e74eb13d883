// Files are the kernel's, but their times are virtual, and so are some files of /proc.
#pragma once
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "../namespaces.hpp"
#include "../vdso.hpp"
#include "../waits.hpp"
#include "proc_files.hpp"

namespace tracer {

using Inode = std::pair<dev_t, ino_t>;

constexpr Time ancient = 1'000'000'000 * second;  // the time of directories, pipes and devices

inline std::map<Inode, Time> changes;  // when programs have last written each file, by their wall clocks

inline void note_change(const struct stat& file) { changes[{file.st_dev, file.st_ino}] = shown_by(CLOCK_REALTIME); }

// Files that no program has written keep their times, by which Python and others know that their caches are fresh.
inline timespec time_of(mode_t mode, Inode inode, timespec modified) {
    if (!S_ISREG(mode)) return to_timespec(ancient);
    auto change = changes.find(inode);
    return change == changes.end() ? modified : to_timespec(change->second);
}

// stat, lstat, fstat and newfstatat.
inline void on_stat(Thread& thread) {
    Word address = thread.argument(thread.call() == SYS_newfstatat ? 2 : 1);
    if (execute(thread, thread.call()) < 0) return;
    auto file = load<struct stat>(thread, address);
    file.st_atim = file.st_ctim = file.st_mtim = time_of(file.st_mode, {file.st_dev, file.st_ino}, file.st_mtim);
    store(thread, address, file);
}

inline void on_statx(Thread& thread) {
    if (execute(thread, SYS_statx) < 0) return;
    auto file = load<struct statx>(thread, thread.argument(4));
    Inode inode{makedev(file.stx_dev_major, file.stx_dev_minor), file.stx_ino};
    timespec time = time_of(file.stx_mode, inode, {file.stx_mtime.tv_sec, file.stx_mtime.tv_nsec});
    file.stx_atime = file.stx_btime = file.stx_ctime = file.stx_mtime = {time.tv_sec, uint32_t(time.tv_nsec)};
    store(thread, thread.argument(4), file);
}

// Opens a file that has this text in place of the one that the argument `place` names.
inline void open_text(Thread& thread, int place, const std::string& text) {
    std::string path = std::string(own_files) + "/text";
    check(write_file(path, text) ? 0 : -1, "a file of /proc cannot be simulated");
    std::strcpy(page->path, path.c_str());
    if (struct stat file; stat(page->path, &file) == 0) note_change(file);
    execute(thread, thread.call(), {{place, shared_address(page->path)}});
    unlink(path.c_str());
}

// open and openat.
inline void on_open(Thread& thread) {
    int place = thread.call() == SYS_openat ? 1 : 0;
    std::string path = load_text(thread, thread.argument(place));
    if (auto text = proc_file(thread, path)) return open_text(thread, place, *text);
    if (!(thread.argument(place + 1) & (O_CREAT | O_TRUNC))) return;
    int descriptor = execute(thread, thread.call());
    struct stat file;
    if (descriptor >= 0 && fstat(*copy_of(thread, descriptor), &file) == 0 && file.st_size == 0) note_change(file);
}

// A lock that another process holds is tried again and again.
inline void on_flock(Thread& thread) {
    Word operation = thread.argument(1);
    if (operation & LOCK_NB || execute(thread, SYS_flock, {{1, operation | LOCK_NB}}) != -EWOULDBLOCK) return;
    repeat(thread);
    thread.spins++;
    give_way(thread);
}

}  // namespace tracer
