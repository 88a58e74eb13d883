// Calls that create, rename and remove directory entries. The disk records each entry's inode before and after the
// call, so failed calls and atomic exchanges need no special handling.
#pragma once
#include "writes.hpp"

namespace tracer {

constexpr int no_place = -1;
constexpr size_t directory_weight = 1 << 20;  // so that the tracer holds few descriptors of removed directories

// The argument indices of a path and of the directory descriptor that it is relative to.
struct PathArguments {
    int path, directory = no_place;
};

// Convert a thread's path to one that the tracer can open.
inline std::string path_for_tracer(const Thread& thread, PathArguments places, const std::string& path) {
    constexpr std::string_view self = "/proc/self";
    std::string process = "/proc/" + std::to_string(thread.id);
    if (path.rfind(self, 0) == 0) return process + path.substr(self.size());
    if (path.empty() || path[0] == '/') return path;
    int directory = places.directory == no_place ? AT_FDCWD : thread.argument(places.directory);
    return process + (directory == AT_FDCWD ? "/cwd/" : "/fd/" + std::to_string(directory) + "/") + path;
}

inline std::string load_path(const Thread& thread, PathArguments places) {
    return path_for_tracer(thread, places, load_text(thread, thread.argument(places.path), PATH_MAX));
}

// The last part of a path, in its directory.
struct Name {
    Descriptor directory;
    std::string name;
    Disk* disk;
    struct stat before;

    explicit Name(std::string path) {
        path.erase(path.find_last_not_of('/') + 1);
        size_t start = path.rfind('/') + 1;
        name = path.substr(start);
        directory = Descriptor(open(path.substr(0, start).c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
        disk = disk_with(directory);
        // A hidden link can only be made within one mount, which is that of the workspace.
        if (disk && entered) directory = Descriptor(open(real_path(directory).c_str(), O_PATH | O_CLOEXEC));
        before = look();
    }

    // The inode is 0 if there is no such name. Sockets, pipes and devices count as none: they hold no data.
    struct stat look() const {
        struct stat found {};
        if (disk) fstatat(*directory, name.c_str(), &found, AT_SYMLINK_NOFOLLOW);
        if (!S_ISREG(found.st_mode) && !S_ISDIR(found.st_mode) && !S_ISLNK(found.st_mode)) found.st_ino = 0;
        return found;
    }

    bool exists() const {
        struct stat found;
        return fstatat(*directory, name.c_str(), &found, AT_SYMLINK_NOFOLLOW) == 0;
    }

    Descriptor open_entry(int flags = O_NOFOLLOW) const {
        return Descriptor(openat(*directory, name.c_str(), O_PATH | O_CLOEXEC | flags));
    }

    void note_change_of_directory(const Thread& thread) const {
        if (!disk) remark_if_outside(thread, "changed", directory, name);
        if (struct stat status; fstat(*directory, &status) == 0) note_change(status);
    }

    void add_if_changed(Names& names) const {
        if (ino_t after = look().st_ino; after != before.st_ino)
            names.entries.push_back({inode_of(directory), name, before.st_ino, after, S_ISDIR(before.st_mode)});
    }
};

// Preserve the file or directory that is about to be unlinked. Return false if that fails.
inline bool keep_removed(const Name& name, Word change, Names& names) {
    if (!name.before.st_ino) return true;
    if (S_ISDIR(name.before.st_mode)) {
        names.removed_directory = name.open_entry();
        names.weight = directory_weight;
        return bool(names.removed_directory);
    }
    if (linkat(*name.directory, name.name.c_str(), AT_FDCWD, removed_path(change).c_str(), 0) < 0) return false;
    names.removed = {name.before.st_dev, name.before.st_ino};
    names.weight = name.before.st_size;
    return true;
}

// Perform the call, and update the timestamps of the parent directories and of any new directory or symbolic link.
inline void execute_naming(Thread& thread, const Name& target, const Name* source) {
    Word call = thread.call();
    if (execute(thread, call) < 0) return;
    if (source) source->note_change_of_directory(thread);
    target.note_change_of_directory(thread);
    if (source) data_flow.note_update(thread, target.open_entry());
    if (call == SYS_mkdir || call == SYS_mkdirat || call == SYS_symlink || call == SYS_symlinkat)
        note_birth(*target.directory, target.name.c_str());
}

// A call that will fail, such as removing a missing file, is not a crash point.
inline bool stops_before_naming(Thread& thread, const Name& target, const Name* source = nullptr) {
    Disk& disk = *target.disk;
    std::string path = path_on(disk, target.directory, target.name);
    if (source) {
        std::string old_path = path_on(disk, source->directory, source->name);
        return source->before.st_ino && stops_at_point(thread, disk, "rename", old_path, false, path);
    }
    bool removes = thread.call() == SYS_unlink || thread.call() == SYS_unlinkat || thread.call() == SYS_rmdir;
    return removes == bool(target.before.st_ino) && stops_at_point(thread, disk, removes ? "remove" : "create", path);
}

// Perform and record a call that changes the entry `target`, and for a rename also `source`.
inline void change_names(Thread& thread, const Name& target, const Name* source = nullptr) {
    if (!target.directory || (source && !source->directory)) return;  // the call fails
    if (source && source->disk != target.disk) {  // a file enters or leaves the disk
        if (separates_file_systems && !source->exists()) throw Refusal{ENOENT};  // Namespaces would give EXDEV.
        execute_naming(thread, target, source);
        if (separates_file_systems && result_of(thread) < 0) return;
        for (Disk* disk : {source->disk, target.disk})
            if (disk) disk->keep_all();
        if (disk_of(thread.node())) ask_bench("flushed");
        return;
    }
    Disk* disk = target.disk;
    if (!disk) return execute_naming(thread, target, source);
    if (is_held(thread, *disk) || stops_before_naming(thread, target, source)) return;
    Word change = next_change();
    Names names;
    bool can_undo = keep_removed(target, change, names) && disk == disk_of(thread.node());
    execute_naming(thread, target, source);
    if (source) source->add_if_changed(names);
    target.add_if_changed(names);
    if (names.entries.empty()) return void(unlink(removed_path(change).c_str()));
    disk->add(change, std::move(names));
    if (!can_undo) disk->keep_all();
}

// The handler of a call that makes or removes one name.
inline auto naming(PathArguments target) {
    return [=](Thread& thread) { change_names(thread, Name(load_path(thread, target))); };
}

// Fail a server's rename or link between two file systems, and tell the bench, because the user's machine may have only
// one. A container's mounts are the same in production, so the kernel decides for it.
inline void require_same_file_system(const Thread& thread, const Descriptor& source, const Name& target) {
    if (!separates_file_systems || !disk_of(thread.node()) || thread.process.container || !target.directory) return;
    if (file_system_of(thread, source) == file_system_of(thread, target.directory)) return;
    std::string target_path = virtual_path_of(target.directory) + "/" + target.name;
    ask_bench(std::string("refused") + '\0' + virtual_path_of(source) + '\0' + target_path);
    throw Refusal{EXDEV};
}

inline auto linking(PathArguments source, PathArguments target) {
    return [=](Thread& thread) {
        Name from(load_path(thread, source)), to(load_path(thread, target));
        bool follows = thread.call() == SYS_linkat && thread.argument(4) & AT_SYMLINK_FOLLOW;
        if (Descriptor file = from.open_entry(follows ? 0 : O_NOFOLLOW)) require_same_file_system(thread, file, to);
        change_names(thread, to);
    };
}

inline auto renaming(PathArguments source, PathArguments target) {
    return [=](Thread& thread) {
        Name from(load_path(thread, source)), to(load_path(thread, target));
        if (Descriptor file = from.open_entry()) require_same_file_system(thread, file, to);
        change_names(thread, to, &from);
    };
}

// Record an imminent size change of the file at this path. Return false if the thread must wait first.
inline bool truncate_path(Thread& thread, const std::string& path, Word size) {
    Descriptor file(open(path.c_str(), O_PATH | O_CLOEXEC));
    Disk* disk = disk_with(file);
    if (disk && is_held(thread, *disk)) return false;
    if (disk && stops_at_point(thread, *disk, "truncate", path_on(*disk, file))) return false;
    if (disk) note_truncation(thread, *disk, file, size);
    if (!disk && access(path.c_str(), W_OK) == 0) remark_if_outside(thread, "changed", file);
    return true;
}

inline void on_truncate(Thread& thread) {
    if (int64_t(thread.argument(1)) >= 0) truncate_path(thread, load_path(thread, {0}), thread.argument(1));
}

// open, openat and creat, which may create or truncate a file.
inline void on_open_or_create(Thread& thread, const std::string& given) {
    bool is_creat = thread.call() == SYS_creat;
    PathArguments places = thread.call() == SYS_openat ? PathArguments{1, 0} : PathArguments{0};
    Word flags = is_creat ? O_CREAT | O_TRUNC : thread.argument(places.path + 1);
    auto carry_out = [&] { is_creat ? void(execute(thread, SYS_creat)) : on_open(thread, given); };
    if (!(flags & (O_CREAT | O_TRUNC))) return carry_out();

    std::string path = path_for_tracer(thread, places, given);
    if (flags & O_TRUNC && !truncate_path(thread, path, 0)) return;
    if (struct stat file; lstat(path.c_str(), &file) == 0) return carry_out();
    Name name(path);
    if (name.exists()) return carry_out();  // the path ends with a slash
    if (name.disk && is_held(thread, *name.disk)) return;
    if (name.disk && flags & O_CREAT && stops_before_naming(thread, name)) return;
    carry_out();
    if (!name.exists()) return;
    name.note_change_of_directory(thread);
    note_birth(*name.directory, name.name.c_str());
    if (struct stat file; fstatat(*name.directory, name.name.c_str(), &file, 0) == 0) free_from(file, 0);
    Names names;
    name.add_if_changed(names);
    if (names.entries.empty()) return;
    ino_t created = names.entries[0].after;
    name.disk->forget(created);
    name.disk->add(next_change(), std::move(names));
    name.disk->note_allocation(created);  // after its name, so that any sync of the file covers the name
    if (name.disk != disk_of(thread.node())) name.disk->keep_all();
}

}  // namespace tracer
