// Observes how data flows through files: from a server to its next start, or to another server. From these reports, the
// bench decides whether its faults could reach the data (../data_flow.py). Observing does not affect the run.
//
// A write counts only if the server has received input since its start. That leaves out pid files and unpacked
// libraries. Writes through a mapping are invisible, so a writable mapping always counts.
//
// Only servers have a `Disk`: an undo log of the unsynced changes in their directory. A write is *untracked* if the log
// lacks it, so that a simulated power failure cannot lose it.
#pragma once
#include <sys/sysmacros.h>

#include "file_systems.hpp"
#include "outside.hpp"
#include "points.hpp"

namespace tracer {

// Gives numbered files, such as log.9 and log.10, the same name.
inline std::string without_digits(std::string path) {
    auto is_digit = [](char each) { return each >= '0' && each <= '9'; };
    path.erase(std::remove_if(path.begin(), path.end(), is_digit), path.end());
    return path;
}

class DataFlow {
public:
    // Call before the node's disk is mounted again.
    void note_start(int64_t node, const Disk& disk) {
        // `disk.mapped` says, by inode number, whether a file's mapped writes are untracked.
        for (auto& [id, content] : contents_) {
            auto mapping = disk.mapped.find(id.first.second);  // An id is ((device, inode number), creation time).
            if (mapping != disk.mapped.end() && mapping->second) content.is_untracked = true;
        }
        servers_[node] = {servers_[node].starts + 1};  // This also resets the other fields.
    }

    // The node reads a request or a message.
    void note_input(Node& node) {
        node.has_read_input = true;
        servers_[node.number].inputs++;
    }

    // Call before a write or a size change.
    void note_write(const Thread& thread, const Descriptor& file, const struct stat& status) {
        if (!status.st_size) contents_.erase(id_of(file));  // An empty file has no data from earlier writers.
        // The files that capture stdout and stderr (`stdio_logs`) hold no server state.
        if (!is_serving(thread) || !S_ISREG(status.st_mode) || stdio_logs.count({status.st_dev, status.st_ino})) return;
        add_writer(thread, file, status);
        note_update(thread, file);
        if (fcntl(*file, F_GETFL) & O_DSYNC) note_sync(thread, file);
    }

    void note_writable_mapping(const Thread& thread, const Descriptor& file, const struct stat& status) {
        if (!disk_of(thread.node()) || !S_ISREG(status.st_mode)) return;
        add_writer(thread, file, status);
        report(thread, "updated", file, thread.node().number);
    }

    // The file was written, or has replaced another one. Report it only if it also changed before the latest input,
    // because a file that is written just once is unlikely to hold the server's state.
    void note_update(const Thread& thread, const Descriptor& file) {
        if (!is_serving(thread)) return;
        ServerState& server = servers_[thread.node().number];
        Word first_input = server.first_updates.emplace(without_digits(real_path(file)), server.inputs).first->second;
        if (first_input != server.inputs) report(thread, "updated", file, thread.node().number);
    }

    // The file has changed in a way that its disk cannot undo.
    void note_untracked(const Descriptor& file) {
        if (Content* content = content_of(file)) content->is_untracked = true;
    }

    void note_sync(const Thread& thread, const Descriptor& file) {
        Content* content = content_of(file);
        if (content && !std::exchange(content->is_synced, true)) report(thread, "synced", file, thread.node().number);
    }

    void note_sync_of_all(const Node& node) {
        for (auto& [id, content] : contents_) content.is_synced |= content.writers.count(node.number);
    }

    void note_read(const Thread& thread, const Descriptor& file) {
        Content* content = content_of(file);
        if (struct stat status; !content || fstat(*file, &status) < 0 || !status.st_size) return;
        for (auto [writer, start] : content->writers) {
            bool is_own_write = writer == thread.node().number && start == servers_[writer].starts;
            if (!is_own_write) report(thread, "read", file, writer);
        }
    }

private:
    using FileId = std::pair<Inode, Time>;  // with the creation time, because inodes are reused

    // The history of a file since it was last empty.
    struct Content {
        std::map<int64_t, Word> writers;  // for each node, the first of its starts in which it wrote
        bool is_untracked = false, is_synced = false;
    };

    struct ServerState {
        Word starts = 0;
        Word inputs = 0;                            // since the last start
        std::map<std::string, Word> first_updates;  // the value of `inputs` when each name first changed
        std::set<std::string> reported;
    };

    std::map<FileId, Content> contents_;
    std::map<int64_t, ServerState> servers_;

    static FileId id_of(const Descriptor& file) {
        struct statx status {};
        syscall(SYS_statx, *file, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &status);
        Inode inode{makedev(status.stx_dev_major, status.stx_dev_minor), status.stx_ino};
        return {inode, nanoseconds(timespec{status.stx_btime.tv_sec, status.stx_btime.tv_nsec})};
    }

    // Whether the thread belongs to a server that has received input since its start.
    bool is_serving(const Thread& thread) { return disk_of(thread.node()) && servers_[thread.node().number].inputs; }

    Content* content_of(const Descriptor& file) {
        auto found = contents_.empty() ? contents_.end() : contents_.find(id_of(file));
        return found == contents_.end() ? nullptr : &found->second;
    }

    void add_writer(const Thread& thread, const Descriptor& file, const struct stat& status) {
        Content& content = contents_[id_of(file)];
        content.writers.emplace(thread.node().number, servers_[thread.node().number].starts);
        // The undo log omits unlinked files, and files outside the writer's own directory.
        content.is_untracked |= !status.st_nlink || disk_containing(file) != disk_of(thread.node());
    }

    // Return "disk" or "untracked" for a file in the server's directory, and otherwise "outside" (`Location` in
    // ../../file_usage.py). Return "" for a file that a reboot removes or that the tracer has made.
    std::string location_of(const Thread& thread, const Descriptor& file) {
        if (disk_containing(file) == disk_of(thread.node())) {
            Content* content = content_of(file);
            // The bench needs to know of unsynced data that its faults cannot lose. Synced data is meant to survive.
            return content && content->is_untracked && !content->is_synced ? "untracked" : "disk";
        }
        std::string root = file_system_of(thread, file);  // the mount point
        return root == "/run" || root == "/dev/shm" || root == tracer_folder ? "" : "outside";
    }

    // Tell the bench about each distinct use of a file once per server start.
    void report(const Thread& thread, const std::string& use, const Descriptor& file, int64_t writer) {
        if (!disk_of(thread.node())) return;
        std::string location = location_of(thread, file), path = virtual_path_of(file);
        if (location.empty()) return;
        std::string fields = use + '\0' + location + '\0' + std::to_string(writer) + '\0' + without_digits(path);
        bool is_new = servers_[thread.node().number].reported.insert(fields).second;
        if (is_new) ask_bench(std::string("flow") + '\0' + fields + '\0' + path);
    }
};

inline DataFlow data_flow;

}  // namespace tracer
