// A server's own folders for temporary files, runtime files and shared memory. Each is a new tmpfs over the real one.
// The user's files there, such as a program or a virtual environment in /tmp, stay visible.
#pragma once
#include <dirent.h>

#include <set>

#include "namespaces.hpp"

namespace tracer {

enum class FolderKind { temporary_files, runtime_files, shared_memory };

constexpr std::pair<const char*, FolderKind> temporary_folders[] = {
    {"/tmp", FolderKind::temporary_files},
    {"/var/tmp", FolderKind::temporary_files},
    {"/run", FolderKind::runtime_files},
    {"/dev/shm", FolderKind::shared_memory},
};

// Files up to this size are copied, and larger ones are bind-mounted. A small file may be the user's script, or a stale
// lock file that the server must be able to remove.
constexpr off_t max_copied_file_size = 64 << 10;

inline std::string path_in(const Descriptor& folder, const std::string& name = "") {
    return "/proc/self/fd/" + std::to_string(*folder) + "/" + name;
}

inline std::set<std::string> list_directory(const std::string& folder) {
    std::set<std::string> names;
    if (DIR* entries = opendir(folder.c_str())) {
        while (dirent* entry = readdir(entries)) names.insert(entry->d_name);
        closedir(entries);
    }
    names.erase(".");
    names.erase("..");
    return names;
}

// Folders of /run that hold disks, programs or settings, and no runtime files.
inline bool is_persistent_run_folder(const std::string& name) {
    return std::set<std::string>{"host", "media", "mount", "secrets", "wrappers"}.count(name);
}

// Expose the real entry `name` in the server's folder. Errors are ignored, because it may be removed concurrently.
// Files in /run and /dev/shm belong to the real machine's programs, so they are omitted. Most /run folders start empty.
inline void expose_entry(const Descriptor& real, const Descriptor& tmpfs, const std::string& name, FolderKind kind) {
    std::string from = path_in(real, name), to = path_in(tmpfs, name);
    struct stat entry;
    if (lstat(from.c_str(), &entry) < 0) return;
    bool is_file = S_ISREG(entry.st_mode) && kind == FolderKind::temporary_files, is_bind_mounted;
    if (S_ISLNK(entry.st_mode)) {
        char target[PATH_MAX]{};
        if (readlink(from.c_str(), target, sizeof target - 1) > 0) std::ignore = symlink(target, to.c_str());
        return;
    } else if (S_ISDIR(entry.st_mode)) {
        is_bind_mounted = kind != FolderKind::runtime_files || is_persistent_run_folder(name);
        mkdir(to.c_str(), 0700);
    } else if (is_file) {
        is_bind_mounted = entry.st_size > max_copied_file_size;
        write_file(to, is_bind_mounted ? "" : read_file(from));
    } else {
        return;
    }
    timespec times[] = {entry.st_atim, entry.st_mtim};
    utimensat(AT_FDCWD, to.c_str(), times, 0);
    chmod(to.c_str(), entry.st_mode);
    std::ignore = chown(to.c_str(), entry.st_uid, entry.st_gid);  // an ordinary user stays the owner, and may write
    if (is_bind_mounted) mount(from.c_str(), to.c_str(), nullptr, MS_BIND | MS_REC, nullptr);
}

struct PrivateMounts {
    std::vector<Descriptor> folders;
    std::vector<Descriptor> volatile_folders;  // the subset that a reboot empties
};

// Moves the tracer to a new mount namespace with these folders.
inline void make_temporary_folders(PrivateMounts& mounts) {
    constexpr auto error_message = "this machine or container forbids mounts in a namespace";
    check(unshare(CLONE_NEWNS), error_message);
    for (auto [path, kind] : temporary_folders) {
        Descriptor real(open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
        if (!real) continue;
        check(mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777"), error_message);
        Descriptor tmpfs(check(open(path, O_PATH | O_CLOEXEC), error_message));
        for (const std::string& name : list_directory(path_in(real))) expose_entry(real, tmpfs, name, kind);
        if (kind != FolderKind::temporary_files) mounts.volatile_folders.emplace_back(open(path, O_PATH | O_CLOEXEC));
        mounts.folders.push_back(std::move(tmpfs));
    }
}

// Removes the files below a folder, but none of another file system: those are the user's. Folders stay, because the
// start scripts of a real machine would make them again.
inline void remove_files(const Descriptor& folder) {
    struct stat parent, entry;
    check(fstat(*folder, &parent), "a temporary folder cannot be examined");
    for (const std::string& name : list_directory(path_in(folder))) {
        if (fstatat(*folder, name.c_str(), &entry, AT_SYMLINK_NOFOLLOW) < 0 || entry.st_dev != parent.st_dev) continue;
        if (S_ISDIR(entry.st_mode))
            remove_files(Descriptor(openat(*folder, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC)));
        else if (!S_ISLNK(entry.st_mode))
            unlinkat(*folder, name.c_str(), 0);
    }
}

}  // namespace tracer
