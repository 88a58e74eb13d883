// Translates the paths in system calls, and the directory listings that would show real ids or placeholders.
// A placeholder is a symbolic link in a server's private folder that stands for a real file until it is copied.
#pragma once
#include "../calls/directories.hpp"
#include "../calls/names.hpp"
#include "paths.hpp"
#include "rewriting.hpp"

namespace tracer {

inline std::string directory_path(const Thread& thread, int descriptor) {
    std::string link = descriptor == AT_FDCWD ? "/cwd" : "/fd/" + std::to_string(descriptor);
    return read_link("/proc/" + std::to_string(thread.id) + link);
}

// Returns the given path if it already leads to the right file.
inline std::string real_path_for(const Thread& thread, const std::string& given_path, Access access,
                                 int directory = AT_FDCWD) {
    if (given_path.empty()) return given_path;
    std::string start = given_path[0] == '/' ? "/" : directory_path(thread, directory);
    if (!starts_with(start, "/")) return given_path;  // The kernel will refuse the descriptor.
    // The kernel tells a script its real path, from which the script may derive others.
    std::string path = paths.is_private(given_path) ? paths.to_virtual(given_path) : given_path;
    std::string real = paths.to_real(thread.process.host, join_path(paths.to_virtual(start), path), access);
    return real == join_path(start, given_path) ? given_path : real;
}

inline void translate_path(Thread& thread, PathArguments indices, Access access) {
    std::string given_path = load_string(thread, thread.argument(indices.path), PATH_MAX);
    int directory = indices.directory == no_argument ? AT_FDCWD : thread.argument(indices.directory);
    std::string real = real_path_for(thread, given_path, access, directory);
    if (real != given_path) replace_argument(thread, indices.path, stage_argument(thread, real));
}

// The kernel follows links by itself, so an absolute target is stored as a real path. readlink translates it back.
// The target is the first argument of symlink and symlinkat.
inline void translate_link_target(Thread& thread) {
    if (load<char>(thread, thread.argument(0)) == '/') translate_path(thread, {0}, Access::read);
}

// getcwd and readlink, whose buffer is the argument `index`. The real path may not fit there, so they get a larger one.
// getcwd(buffer, capacity); readlink(link, buffer, capacity); readlinkat(directory, link, buffer, capacity)
inline void translate_returned_path(Thread& thread, int index) {
    Word buffer = thread.argument(index);
    bool is_getcwd = thread.call() == SYS_getcwd;
    int64_t capacity = is_getcwd ? thread.argument(index + 1) : int(thread.argument(index + 1));
    if (capacity <= 0) return;
    std::string link = is_getcwd ? "" : load_string(thread, thread.argument(index - 1));
    // These two links have relative targets, such as "12/task/13", whose ids are recognized only below /proc.
    std::string folder = link == "/proc/self" || link == "/proc/thread-self" ? "/proc/" : "";
    replace_argument(thread, index, address_for(thread, call_buffers->path));
    replace_argument(thread, index + 1, sizeof call_buffers->path);
    translate_result(thread, [=, &thread](int64_t size) {
        std::string real(call_buffers->path, size - is_getcwd);  // getcwd counts the final NUL.
        std::string path = paths.to_virtual(folder + real).substr(folder.size());
        if (is_getcwd) path += '\0';
        if (is_getcwd && int64_t(path.size()) > capacity) throw SyscallError{ERANGE};
        path = path.substr(0, capacity);
        store_bytes(thread, buffer, path);
        return path.size();
    });
}

// Programs call lstat for an entry of unknown type, and that resolves a placeholder.
// getdents64(directory, buffer, capacity) returns the size of the entries in the buffer.
inline void hide_link_types(Thread& thread) {
    translate_result(thread, [&thread](int64_t size) {
        Word entry = thread.argument(1), end = entry + size;
        while (entry < end) {
            Word type = entry + offsetof(dirent64, d_type);
            if (load<uint8_t>(thread, type) == DT_LNK) store<uint8_t>(thread, type, DT_UNKNOWN);
            entry += load<uint16_t>(thread, entry + offsetof(dirent64, d_reclen));
        }
        return size;
    });
}

// Emulates getdents64 for a folder of /proc. `renumber` converts each numeric name, or returns -1 to hide it.
inline void list_renumbered(Thread& thread, const std::function<int(int)>& renumber) {
    constexpr off_t first_number_position = 1024;  // Other names come first, as on Linux.
    Descriptor directory = copy_fd(thread, thread.argument(0));
    off_t position = lseek(*directory, 0, SEEK_CUR), name_count = 0;
    std::map<off_t, std::string> records;
    for (auto& [hash, record] : entries_of(directory)) {
        auto entry = value_at<dirent64>(record, 0);
        if (is_number(entry.d_name)) {
            int number = renumber(std::atoi(entry.d_name));
            if (number < 0) continue;
            std::snprintf(entry.d_name, sizeof entry.d_name, "%d", number);
            entry.d_off = first_number_position + number;
        } else {
            entry.d_off = ++name_count;
        }
        size_t size = offsetof(dirent64, d_name) + std::strlen(entry.d_name);
        entry.d_reclen = size + sizeof(Word) - size % sizeof(Word);  // with a NUL, padded to whole words
        if (entry.d_off > position) records[entry.d_off] = bytes_of(entry).substr(0, entry.d_reclen);
    }
    std::string listed;
    for (auto& [next_position, record] : records) {
        if (listed.size() + record.size() > uint32_t(thread.argument(2))) break;
        listed += record;
        position = next_position;
    }
    lseek(*directory, position, SEEK_SET);
    if (listed.empty() && !records.empty()) throw SyscallError{EINVAL};  // The buffer is too small.
    store_bytes(thread, thread.argument(1), listed);
    set_result(thread, listed.size());
}

// Returns true if it has handled getdents64. `hidden_descriptor` is left out of /proc/ID/fd.
inline bool translate_listing(Thread& thread, int hidden_descriptor) {
    std::string folder = directory_path(thread, thread.argument(0)), name = folder.substr(folder.rfind('/') + 1);
    if (paths.is_private(folder)) hide_link_types(thread);
    if (!path_below("/proc", folder)) return false;
    if (name == "fd" || name == "fdinfo") {
        list_renumbered(thread, [=](int descriptor) { return descriptor == hidden_descriptor ? -1 : descriptor; });
        return true;
    }
    if (name != "proc" && name != "task") return false;
    // List only the tracer and the run's existing processes and threads.
    list_renumbered(thread, [](pid_t real_id) {
        pid_t id = process_ids.to_virtual(real_id);
        return id == tracer_id || process_ids.to_real(id) ? id : -1;
    });
    return true;
}

}  // namespace tracer
