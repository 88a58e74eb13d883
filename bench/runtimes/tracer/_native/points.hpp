// Crash points: asks the bench whether to start a fault before a thread's next step (nemesis/injection/point_kinds.py).
// The query happens within a slice (one period in which a node runs), and programs notice it only if a fault starts.
#pragma once
#include "disk.hpp"
#include "waits.hpp"

namespace tracer {

// Long enough for the bench to begin the fault.
constexpr Time fault_point_delay = millisecond;

// A write's offset, size and leading bytes. For a truncation, `start` is the new size.
struct Extent {
    int64_t start = -1, size = 0;
    std::string bytes;

    std::string encoded() const { return std::to_string(start) + '\0' + std::to_string(size) + '\0' + bytes; }
};

// Each query costs a round trip, so the bench must enable additional kinds of points explicitly.
inline std::set<std::string> enabled_queries{"file"};

// Send a query (its kind, a NUL and the details), and wait for the reply. An empty reply means no. Set in server.hpp.
inline std::function<std::string(const std::string&)> ask_bench;

// Return the path of a file, or of `name` in a directory, relative to the node's directory.
inline std::string relative_path(const Disk& disk, const Descriptor& file, const std::string& name = "") {
    std::string path = real_path(file) + (name.empty() ? "" : "/" + name);
    return path.size() > disk.directory.size() ? path.substr(disk.directory.size()) : ".";
}

// Whether the thread stops before its call. Then the slice ends, and the thread retries the call later.
inline bool stops_at_fault_point(Thread& thread, const std::string& kind, const std::string& details) {
    if (!enabled_queries.count(kind) || std::exchange(thread.is_past_fault_point, false)) return false;
    // The source line trace, if one is recorded, also shows file changes.
    if (kind == "file") line_recording.add(LineEvent::file, thread.lines.task);
    if (ask_bench(kind + '\0' + details).empty()) return false;
    thread.node().is_at_fault_point = true;
    Wait& wait = thread.wait.emplace();
    wait.deadline = deadline_after(fault_point_delay);
    wait.restart = Restart::uninterruptible;
    wait.on_timeout = [](Thread& thread, Wait&) {
        thread.is_past_fault_point = true;
        retry_call(thread);
    };
    return true;
}

// Like `stops_at_fault_point`, for a file system call. Until the call is retried, the node's writes, truncations and
// directory changes wait too. Fallocate, copies that the disk cannot undo, and writes through mappings do not wait.
// For a write, `flag` means that the file is empty; for a sync, that other files have unsynced writes.
inline bool stops_at_file_point(Thread& thread, Disk& disk, std::string call, const std::string& path,
                                bool flag = false, const std::string& new_path = "", const Extent& extent = {}) {
    if (&disk != disk_of(thread.node())) return false;  // Only a node's own files have crash points.
    std::string details = call + '\0' + (flag ? "1" : "") + '\0' + path + '\0' + new_path + '\0' + extent.encoded();
    if (!stops_at_fault_point(thread, "file", details)) return false;
    disk.blocked_until = std::max(disk.blocked_until, now() + fault_point_delay);
    return true;
}

inline bool stops_before_write(Thread& thread, Disk& disk, const Descriptor& file, const struct stat& status,
                               const Extent& extent = {}) {
    if (!status.st_nlink) return false;  // An unlinked file does not survive a crash anyway.
    return stops_at_file_point(thread, disk, "write", relative_path(disk, file), !status.st_size, "", extent);
}

inline bool stops_before_sync(Thread& thread, Disk& disk, const Descriptor& file, const struct stat& status) {
    if (!status.st_nlink) return false;
    return stops_at_file_point(thread, disk, "sync", relative_path(disk, file), disk.has_other_writes(status.st_ino));
}

}  // namespace tracer
