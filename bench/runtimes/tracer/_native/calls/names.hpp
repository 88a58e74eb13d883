// Calls that create, rename and remove directory entries. The disk records each entry's inode before and after the
// call, so failed calls and atomic exchanges need no special handling.
#pragma once
#include "writes.hpp"

namespace tracer {

constexpr int no_argument = -1;
// Charged against the undo log's size limit, so that the tracer keeps few removed directories open.
constexpr size_t removed_directory_cost = 1 << 20;

// The argument indices of a path and of the directory descriptor that it is relative to.
struct PathArguments {
    int path, directory = no_argument;
};

// Convert a thread's path to one that the tracer can open.
inline std::string path_for_tracer(const Thread& thread, PathArguments indices, const std::string& path) {
    constexpr std::string_view self = "/proc/self";
    std::string process = "/proc/" + std::to_string(thread.id);
    if (path.rfind(self, 0) == 0) return process + path.substr(self.size());
    if (path.empty() || path[0] == '/') return path;
    int directory = indices.directory == no_argument ? AT_FDCWD : thread.argument(indices.directory);
    return process + (directory == AT_FDCWD ? "/cwd/" : "/fd/" + std::to_string(directory) + "/") + path;
}

inline std::string load_path(const Thread& thread, PathArguments indices) {
    return path_for_tracer(thread, indices, load_string(thread, thread.argument(indices.path), PATH_MAX));
}

// The last part of a path, in its directory.
struct DirectoryEntry {
    Descriptor directory;
    std::string name;
    Disk* disk;
    struct stat before;

    explicit DirectoryEntry(std::string path) {
        path.erase(path.find_last_not_of('/') + 1);
        size_t start = path.rfind('/') + 1;
        name = path.substr(start);
        directory = Descriptor(open(path.substr(0, start).c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
        disk = disk_containing(directory);
        // `preserve_removed` links files into the workspace. Links cannot cross mounts, so bypass the container's.
        if (disk && current_container) directory = Descriptor(open(real_path(directory).c_str(), O_PATH | O_CLOEXEC));
        before = current_status();
    }

    // The inode is 0 if there is no such name. Sockets, pipes and devices count as none: they hold no data.
    struct stat current_status() const {
        struct stat found {};
        if (disk) fstatat(*directory, name.c_str(), &found, AT_SYMLINK_NOFOLLOW);
        if (!S_ISREG(found.st_mode) && !S_ISDIR(found.st_mode) && !S_ISLNK(found.st_mode)) found.st_ino = 0;
        return found;
    }

    std::optional<Inode> inode() const {
        struct stat found;
        if (fstatat(*directory, name.c_str(), &found, AT_SYMLINK_NOFOLLOW) < 0) return std::nullopt;
        return Inode{found.st_dev, found.st_ino};
    }

    bool exists() const { return inode().has_value(); }

    Descriptor open_entry(int flags = O_NOFOLLOW) const {
        return Descriptor(openat(*directory, name.c_str(), O_PATH | O_CLOEXEC | flags));
    }

    void touch_directory(const Thread& thread) const {
        if (!disk) warn_if_outside_run(thread, "changed", directory, name);
        if (struct stat status; fstat(*directory, &status) == 0) update_mtime(status);
    }

    void note_creation(const Thread& thread) const {
        touch_directory(thread);
        record_creation(*directory, name.c_str());
    }

    void add_if_changed(DirectoryChange& update) const {
        if (ino_t after = current_status().st_ino; after != before.st_ino)
            update.entries.push_back({inode_of(directory), name, before.st_ino, after, S_ISDIR(before.st_mode)});
    }
};

// Preserve the file or directory that is about to be unlinked, so that a power failure can restore it.
// Return false if that fails.
inline bool preserve_removed(const DirectoryEntry& entry, Word sequence, DirectoryChange& update) {
    if (!entry.before.st_ino) return true;
    if (S_ISDIR(entry.before.st_mode)) {
        update.removed_directory = entry.open_entry();
        update.cost_bytes = removed_directory_cost;
        return bool(update.removed_directory);
    }
    if (linkat(*entry.directory, entry.name.c_str(), AT_FDCWD, removed_path(sequence).c_str(), 0) < 0) return false;
    update.removed = {entry.before.st_dev, entry.before.st_ino};
    update.cost_bytes = entry.before.st_size;
    return true;
}

// Perform the call, and update the times of the parent directories and of the files that gain or lose the name.
inline void execute_entry_change(Thread& thread, const DirectoryEntry& target, const DirectoryEntry* source) {
    Word call = thread.call();
    std::optional<Inode> replaced = target.inode();
    if (execute(thread, call) < 0) return;
    std::optional<Inode> named = target.inode();
    if (named == replaced) return;  // A rename between two links of one file does nothing.
    for (std::optional<Inode> file : {replaced, named})
        if (file) update_ctime(*file);
    if (source) source->touch_directory(thread);
    target.touch_directory(thread);
    if (source) data_flow.note_update(thread, target.open_entry());
    if (call == SYS_mkdir || call == SYS_mkdirat || call == SYS_symlink || call == SYS_symlinkat)
        record_creation(*target.directory, target.name.c_str());
}

// A call that will fail, such as removing a missing file, is not a crash point.
inline bool stops_before_entry_change(Thread& thread, const DirectoryEntry& target,
                                      const DirectoryEntry* source = nullptr) {
    Disk& disk = *target.disk;
    std::string path = relative_path(disk, target.directory, target.name);
    if (source) {
        std::string old_path = relative_path(disk, source->directory, source->name);
        // The flag before the new path applies only to writes and syncs.
        return source->before.st_ino && stops_at_file_point(thread, disk, "rename", old_path, false, path);
    }
    bool removes = thread.call() == SYS_unlink || thread.call() == SYS_unlinkat || thread.call() == SYS_rmdir;
    return removes == bool(target.before.st_ino) &&
           stops_at_file_point(thread, disk, removes ? "remove" : "create", path);
}

// Perform and record a call that changes the entry `target`, and for a rename also `source`.
inline void change_entries(Thread& thread, const DirectoryEntry& target, const DirectoryEntry* source = nullptr) {
    if (!target.directory || (source && !source->directory)) return;                  // the call fails
    if (source && source->disk != target.disk) {                                     // a file enters or leaves the disk
        if (!source->exists()) throw SyscallError{ENOENT};  // Namespaces would give EXDEV.
        execute_entry_change(thread, target, source);
        if (result_of(thread) < 0) return;
        // The undo log cannot express such a move, so everything becomes durable, and the bench is told.
        for (Disk* disk : {source->disk, target.disk})
            if (disk) disk->persist_all();
        if (disk_of(thread.node())) ask_bench("flushed");
        return;
    }
    Disk* disk = target.disk;
    if (!disk) return execute_entry_change(thread, target, source);
    if (maybe_delay_change(thread, *disk) || stops_before_entry_change(thread, target, source)) return;
    Word sequence = next_sequence();
    DirectoryChange update;
    bool can_undo = preserve_removed(target, sequence, update) && disk == disk_of(thread.node());
    execute_entry_change(thread, target, source);
    if (source) source->add_if_changed(update);
    target.add_if_changed(update);
    if (update.entries.empty()) return void(unlink(removed_path(sequence).c_str()));
    disk->add(sequence, std::move(update));
    if (!can_undo) disk->persist_all();
}

// The handler of a call that makes or removes one name.
inline auto entry_handler(PathArguments target) {
    return [=](Thread& thread) { change_entries(thread, DirectoryEntry(load_path(thread, target))); };
}

// Fail a server's rename or link between two file systems, and tell the bench, because the user's machine may have only
// one. A container's mounts are the same in production, so the kernel decides for it.
inline void require_same_file_system(const Thread& thread, const Descriptor& source, const DirectoryEntry& target) {
    if (!disk_of(thread.node()) || thread.process.container || !target.directory) return;
    if (file_system_of(thread, source) == file_system_of(thread, target.directory)) return;
    std::string target_path = virtual_path_of(target.directory) + "/" + target.name;
    ask_bench(std::string("refused") + '\0' + virtual_path_of(source) + '\0' + target_path);
    throw SyscallError{EXDEV};
}

inline auto link_handler(PathArguments source, PathArguments target) {
    return [=](Thread& thread) {
        DirectoryEntry from(load_path(thread, source)), to(load_path(thread, target));
        // linkat(old directory, old path, new directory, new path, flags)
        bool follows = thread.call() == SYS_linkat && thread.argument(4) & AT_SYMLINK_FOLLOW;
        if (Descriptor file = from.open_entry(follows ? 0 : O_NOFOLLOW)) require_same_file_system(thread, file, to);
        change_entries(thread, to);
    };
}

inline auto rename_handler(PathArguments source, PathArguments target) {
    return [=](Thread& thread) {
        DirectoryEntry from(load_path(thread, source)), to(load_path(thread, target));
        if (Descriptor file = from.open_entry()) require_same_file_system(thread, file, to);
        change_entries(thread, to, &from);
    };
}

// Record an imminent size change of the file at this path. Return false if the thread must wait first.
inline bool truncate_path(Thread& thread, const std::string& path, Word size) {
    Descriptor file(open(path.c_str(), O_PATH | O_CLOEXEC));
    Disk* disk = disk_containing(file);
    if (disk && maybe_delay_change(thread, *disk)) return false;
    if (disk && stops_at_file_point(thread, *disk, "truncate", relative_path(*disk, file))) return false;
    if (disk) note_truncation(thread, *disk, file, size);
    if (!disk && access(path.c_str(), W_OK) == 0) warn_if_outside_run(thread, "changed", file);
    return true;
}

// truncate(path, size). The kernel rejects a negative size.
inline void on_truncate(Thread& thread) {
    if (int64_t(thread.argument(1)) < 0) return;
    std::string path = load_path(thread, {0});
    if (!truncate_path(thread, path, thread.argument(1))) return;
    if (struct stat file; execute(thread, SYS_truncate) == 0 && stat(path.c_str(), &file) == 0) update_mtime(file);
}

// open(path, flags), openat(directory, path, flags) and creat(path), which may create or truncate a file.
inline void on_open_or_create(Thread& thread, const std::string& given_path) {
    bool is_creat = thread.call() == SYS_creat;
    PathArguments indices = thread.call() == SYS_openat ? PathArguments{1, 0} : PathArguments{0};
    Word flags = is_creat ? O_CREAT | O_TRUNC : thread.argument(indices.path + 1);
    auto perform_open = [&] { is_creat ? execute_open(thread, flags) : on_open(thread, given_path); };
    if (!(flags & (O_CREAT | O_TRUNC))) return perform_open();

    std::string path = path_for_tracer(thread, indices, given_path);
    if (flags & O_TRUNC && !truncate_path(thread, path, 0)) return;
    if (struct stat file; lstat(path.c_str(), &file) == 0) {
        bool is_dangling = S_ISLNK(file.st_mode) && stat(path.c_str(), &file) < 0;
        perform_open();
        if (char target[PATH_MAX]; is_dangling && realpath(path.c_str(), target))
            DirectoryEntry(target).note_creation(thread);
        return;
    }
    DirectoryEntry entry(path);
    if (entry.exists()) return perform_open();  // the path ends with a slash
    if (entry.disk && maybe_delay_change(thread, *entry.disk)) return;
    if (entry.disk && flags & O_CREAT && stops_before_entry_change(thread, entry)) return;
    perform_open();
    if (!entry.exists()) return;
    entry.note_creation(thread);
    // The new file may reuse an inode, so drop the earlier file's fallocate ranges and, below, its other state.
    if (struct stat file; fstatat(*entry.directory, entry.name.c_str(), &file, 0) == 0) release_reserved(file, 0);
    DirectoryChange update;
    entry.add_if_changed(update);
    if (update.entries.empty()) return;
    ino_t created = update.entries[0].after;
    entry.disk->forget(created);
    entry.disk->add(next_sequence(), std::move(update));
    entry.disk->note_allocation(created);  // after its name, so that any sync of the file covers the name
    // Changes to another node's disk are not simulated, and count as durable.
    if (entry.disk != disk_of(thread.node())) entry.disk->persist_all();
}

}  // namespace tracer
