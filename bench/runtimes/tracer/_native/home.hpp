// Gives each server a private overlay of the user's home directory, with changes kept in memory. Many runtimes store
// caches there, which would make the second run differ from the first.
#pragma once
#include "caller.hpp"
#include "temporary_folders.hpp"

namespace tracer {

// An overlay would hide such mounts.
inline bool has_mounts_below(const Descriptor& folder) {
    std::string path = read_link("/proc/self/fd/" + std::to_string(*folder));
    if (path == "/") return true;
    std::istringstream lines(read_file("/proc/self/mounts"));
    for (std::string source, target, rest; lines >> source >> target && std::getline(lines, rest);)
        if (target.rfind(path + "/", 0) == 0) return true;
    return false;
}

// Replaces the link to the user's home (caller.hpp) in the current mount namespace. Where no overlay can be mounted,
// the link stays, and outside.hpp warns of changes.
inline void mount_home_overlay(PrivateMounts& mounts) {
    const std::string home = caller_folder + "/home";
    const std::string upper = caller_folder + "/changes", work = caller_folder + "/work";
    Descriptor real(open(home.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    Descriptor programs(open(caller_programs.c_str(), O_PATH | O_CLOEXEC));
    if (!real || has_mounts_below(real)) return;
    // A tmpfs holds the overlay's changes. It hides the links to the user's programs, so they are mounted again below,
    // through their descriptor: `path_in` gives its path in /proc/self/fd.
    if (mount("tmpfs", caller_folder.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") < 0) return;
    for (const std::string& folder : {home, upper, work, caller_programs}) mkdir(folder.c_str(), 0755);
    if (struct stat status; fstat(*real, &status) == 0) chmod(upper.c_str(), status.st_mode);
    std::string options = "userxattr,lowerdir=" + path_in(real) + ",upperdir=" + upper + ",workdir=" + work;
    bool is_mounted = mount(path_in(programs).c_str(), caller_programs.c_str(), nullptr, MS_BIND, nullptr) == 0 &&
                      mount("overlay", home.c_str(), "overlay", 0, options.c_str()) == 0;
    constexpr int with_mounts_below = 2;  // MNT_DETACH
    if (!is_mounted) return void(syscall(SYS_umount2, caller_folder.c_str(), with_mounts_below));
    mounts.folders.emplace_back(open(upper.c_str(), O_PATH | O_CLOEXEC));
}

}  // namespace tracer
