// The virtual times of the files and directories that programs have changed.
#pragma once
#include <ftw.h>
#include <sys/syscall.h>

#include "vdso.hpp"

namespace tracer {

using Inode = std::pair<dev_t, ino_t>;

// Times on the programs' wall clocks. Reads do not update the access time, as with the `noatime` mount option.
struct FileTimes {
    std::optional<Time> modified, accessed;
    // A directory's real creation time, which distinguishes it from an earlier one with the same inode.
    Time birth_time = 0;
    std::optional<uint32_t> user, group;  // as chown has set them in a container
};

inline std::map<Inode, FileTimes> file_times;

// Whether the running node has changed a file since the bench last told it to run.
inline bool has_changed_file = false;

inline FileTimes& times_of(const struct stat& file) { return file_times[{file.st_dev, file.st_ino}]; }

inline void update_mtime(const struct stat& file) {
    times_of(file).modified = virtual_time_ns(CLOCK_REALTIME);
    has_changed_file = true;
}

// When a file was made, in real time; 0 if its file system does not say.
inline Time real_birth_time(int directory, const char* name) {
    struct statx file {};
    syscall(SYS_statx, directory, name, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &file);
    return file.stx_mask & STATX_BTIME ? nanoseconds(timespec{file.stx_btime.tv_sec, file.stx_btime.tv_nsec}) : 0;
}

inline void record_creation(int directory, const char* name) {
    if (struct stat file; fstatat(directory, name, &file, AT_SYMLINK_NOFOLLOW) == 0)
        times_of(file) = {virtual_time_ns(CLOCK_REALTIME), std::nullopt, real_birth_time(directory, name)};
}

// Set the timestamps of directories that the bench has created under this path, as after a power failure.
inline void note_new_directories(const std::string& path) {
    constexpr int max_descriptors = 16;  // the directories that nftw may keep open
    auto visit = [](const char* path, const struct stat* file, int kind, FTW*) {
        // A directory is new if its inode has no recorded time, or has been reused since.
        if (kind == FTW_D &&
            (!times_of(*file).modified || times_of(*file).birth_time != real_birth_time(AT_FDCWD, path)))
            record_creation(AT_FDCWD, path);
        return 0;
    };
    nftw(path.c_str(), visit, max_descriptors, FTW_PHYS);
}

}  // namespace tracer
