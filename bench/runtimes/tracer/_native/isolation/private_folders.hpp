// A server's own home and temporary folders, without mounts. They show the same files as ../temporary_folders.hpp and
// ../home.hpp do.
//
// A private folder starts with a *placeholder* for each entry of the real folder: a symbolic link with a marked target.
// When a path leads through a placeholder, it either continues at the real entry, or the placeholder is replaced by a
// copy. For example, writing ~/.cache/x replaces `.cache` by a folder of further placeholders, and then copies `x`.
#pragma once
#include <sys/sendfile.h>

#include "../calls/proc_files.hpp"

namespace tracer {

enum class Access { read, write };

struct PrivateFolder {
    std::string virtual_path, name;
    std::optional<FolderKind> kind;  // none for the home
};

inline const PrivateFolder private_folders[] = {
    {"/tmp", "tmp", FolderKind::temporary_files},    {"/var/tmp", "var-tmp", FolderKind::temporary_files},
    {"/run", "run", FolderKind::runtime_files},      {"/dev/shm", "shm", FolderKind::shared_memory},
    {caller_folder + "/home", "home", std::nullopt},
};

inline const std::string placeholder_mark = "/././.";  // a prefix that does not change the link's destination

// The real entry for which this path is a placeholder; empty if it is none.
inline std::string placeholder_target(const std::string& path) {
    std::string target = read_link(path);
    return starts_with(target, placeholder_mark) ? target.substr(placeholder_mark.size()) : "";
}

// The real machine's sockets, pipes, runtime files and shared memory stay hidden.
inline void add_placeholders(const PrivateFolder& folder, const std::string& real, const std::string& private_path) {
    bool shows_files = !folder.kind || folder.kind == FolderKind::temporary_files;
    for (const std::string& name : list_directory(real)) {
        std::string source = real + "/" + name;
        struct stat entry;
        if (lstat(source.c_str(), &entry) < 0) continue;
        if (S_ISDIR(entry.st_mode) || S_ISLNK(entry.st_mode) || (S_ISREG(entry.st_mode) && shows_files))
            std::ignore = symlink((placeholder_mark + source).c_str(), (private_path + "/" + name).c_str());
    }
}

// Files are copied if they are small or written. Folders become private in the home and in most of /run, and are shared
// elsewhere.
inline bool needs_copy(const PrivateFolder& folder, const std::string& name, const struct stat& entry, Access access) {
    if (S_ISLNK(entry.st_mode)) return access == Access::write || !folder.kind;
    if (S_ISREG(entry.st_mode)) return access == Access::write || entry.st_size <= max_copied_file_size;
    return !folder.kind || (folder.kind == FolderKind::runtime_files && !is_persistent_run_folder(name));
}

inline void copy_entry(const PrivateFolder& folder, const std::string& real, const std::string& private_path,
                       const struct stat& entry) {
    unlink(private_path.c_str());
    if (S_ISLNK(entry.st_mode)) {
        std::ignore = symlink(read_link(real).c_str(), private_path.c_str());
    } else if (S_ISDIR(entry.st_mode)) {
        mkdir(private_path.c_str(), entry.st_mode | S_IRWXU);
        if (!folder.kind) add_placeholders(folder, real, private_path);
    } else {
        Descriptor source(open(real.c_str(), O_RDONLY | O_CLOEXEC));
        Descriptor copy(
            open(private_path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, entry.st_mode & ACCESSPERMS));
        while (retry_on_eintr([&] { return sendfile(*copy, *source, nullptr, INT32_MAX); }) > 0) continue;
    }
    timespec times[] = {entry.st_atim, entry.st_mtim};
    utimensat(AT_FDCWD, private_path.c_str(), times, AT_SYMLINK_NOFOLLOW);
}

// If `private_path` is a placeholder that needs no copy, return its real entry. Otherwise replace or remove any
// placeholder there, and return `private_path`.
inline std::string resolve_placeholder(const PrivateFolder& folder, const std::string& private_path, Access access) {
    std::string real = placeholder_target(private_path);
    if (real.empty()) return private_path;
    struct stat entry;
    if (lstat(real.c_str(), &entry) < 0)
        unlink(private_path.c_str());
    else if (needs_copy(folder, private_path.substr(private_path.rfind('/') + 1), entry, access))
        copy_entry(folder, real, private_path, entry);
    else
        return real;
    return private_path;
}

}  // namespace tracer
