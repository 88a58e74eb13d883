// The virtual times of the files and directories that programs have changed.
#pragma once
#include <ftw.h>
#include <sys/syscall.h>

#include "vdso.hpp"

namespace tracer {

using Inode = std::pair<dev_t, ino_t>;

// Times on the programs' wall clocks. Reads do not update the access time, as with the `noatime` mount option.
struct FileTimes {
    std::optional<Time> modified, accessed, changed, created;  // mtime, atime, ctime and btime
    // The real creation time, which distinguishes the file from an earlier one with the same inode.
    Time birth_time = 0;
    std::optional<uint32_t> user, group;  // as chown has set them in a container
};

inline std::map<Inode, FileTimes> file_times;

// Whether the running node has changed a file since the bench last told it to run.
inline bool has_changed_file = false;

inline FileTimes& times_of(const struct stat& file) { return file_times[{file.st_dev, file.st_ino}]; }

// Record a change of the file's links, name or owner.
inline void update_ctime(Inode file) { file_times[file].changed = virtual_time_ns(CLOCK_REALTIME); }

// Record a change of its content.
inline void update_mtime(const struct stat& file) {
    FileTimes& times = times_of(file);
    times.modified = times.changed = virtual_time_ns(CLOCK_REALTIME);
    has_changed_file = true;
}

// When a file was made, in real time; 0 if its file system does not say.
inline Time real_birth_time(int directory, const char* name) {
    struct statx file {};
    syscall(SYS_statx, directory, name, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH, STATX_BTIME, &file);
    return file.stx_mask & STATX_BTIME ? nanoseconds(timespec{file.stx_btime.tv_sec, file.stx_btime.tv_nsec}) : 0;
}

// With an empty name, `directory` is the descriptor of the file itself.
inline void record_creation(int directory, const char* name) {
    Time time = virtual_time_ns(CLOCK_REALTIME);
    if (struct stat file; fstatat(directory, name, &file, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) == 0)
        times_of(file) = {time, std::nullopt, time, time, real_birth_time(directory, name)};
}

// Find what the bench has created under this path, as after a power failure. A directory gets the current time. A file
// must not inherit the times of an earlier one with its inode, because the reuse of inodes differs between runs.
inline void note_new_entries(const std::string& path) {
    constexpr int max_descriptors = 16;  // the directories that nftw may keep open
    auto visit = [](const char* path, const struct stat* file, int kind, FTW*) {
        if (kind == FTW_NS) return 0;
        FileTimes& times = times_of(*file);
        Time birth_time = real_birth_time(AT_FDCWD, path);
        bool is_new = times.birth_time != birth_time;
        if (kind == FTW_D && (is_new || !times.modified)) {
            record_creation(AT_FDCWD, path);
        } else if (is_new) {
            times = {};
            times.birth_time = birth_time;
        }
        return 0;
    };
    nftw(path.c_str(), visit, max_descriptors, FTW_PHYS);
}

}  // namespace tracer
