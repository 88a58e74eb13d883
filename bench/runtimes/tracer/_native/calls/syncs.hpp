// Syncs take a seeded time, and make changes durable when they end. Nothing is synced on the real disk.
#pragma once
#include <sys/mman.h>

#include <cinttypes>
#include <sstream>

#include "../points.hpp"
#include "transfers.hpp"

namespace tracer {

constexpr Time fastest_sync = 100 * microsecond;

// A time from `shortest` to 32 times as long. Each doubling is equally likely.
inline Time draw_duration(Disk& disk, Time shortest) {
    Time lower_bound = shortest << disk.random.next() % 5;
    return lower_bound + disk.random.next() % lower_bound;
}

// Choose the duration of a sync that starts now, and record when the disk's last sync will end.
inline Time draw_sync_duration(Disk& disk) {
    Time duration = disk.is_stalled ? never : draw_duration(disk, fastest_sync);
    disk.syncs_until = std::max(disk.syncs_until, deadline_after(duration).time);
    return duration;
}

// Block the thread for some time. Unless `slice_end` is `none`, the node's slice (its current period of running) ends
// for that reason, so that the bench can kill it here. As in a wait for a real disk, no signal wakes it.
inline Wait& wait_for_disk(Thread& thread, Disk& disk, SliceEnd slice_end, Time time) {
    disk.slice_end = slice_end;
    Wait& wait = thread.wait.emplace();
    wait.deadline = deadline_after(time);
    wait.restart = Restart::uninterruptible;
    return wait;
}

// Randomly decide whether this call fails, and count it if so. `rate_ppm` is in parts per million.
inline bool draw_failure(Disk& disk, Word rate_ppm) {
    if (!rate_ppm || disk.random.next() % 1'000'000 >= rate_ppm) return false;
    disk.errors.count++;
    return true;
}

// Fail the sync with EIO at the configured rate, losing the pages that it should have written.
inline void maybe_fail_sync(Disk& disk, const Descriptor& file) {
    if (!draw_failure(disk, disk.errors.syncs)) return;
    disk.fail_sync(file);
    throw SyscallError{EIO};
}

// Block the thread for the duration of a sync. `finish` gets the sequence number of the first change that the sync does
// not cover.
inline void start_sync(Thread& thread, Disk& disk, std::function<void(Word)> finish, int64_t result = 0) {
    Word start_sequence = next_sequence();
    Wait& wait = wait_for_disk(thread, disk, SliceEnd::sync_start, draw_sync_duration(disk));
    wait.on_timeout = [=, &disk](Thread& thread, Wait&) {
        finish(start_sequence);
        set_result(thread, result);
        wait_for_disk(thread, disk, SliceEnd::sync_done, 0);
    };
}

// Treat the file as durable, because it changes in a way that is untracked or may need no sync.
inline void persist_file(const struct stat& file) {
    for (auto& [number, disk] : disks) disk.persist_file(file.st_ino);
}

// fsync and fdatasync. The descriptor is held until the end, so that no other file gets the inode.
// A sync with nothing to do takes no time: PostgreSQL syncs each of its files after a crash.
inline void on_fsync(Thread& thread) {
    auto file = std::make_shared<OpenFile>(thread);
    if (!file->is_file_or_dir()) return;
    data_flow.note_sync(thread, file->fd);
    Disk *file_disk = disk_containing(file->fd), *node_disk = disk_of(thread.node());
    // A sync of another node's file is not simulated. Persisting everything avoids a false alarm.
    if (file_disk && file_disk != node_disk) file_disk->persist_all();
    // A container file outside any disk may happen to share its inode number with a tracked file.
    ino_t inode = file_disk || !thread.process.container ? file->status.st_ino : 0;
    bool is_directory = S_ISDIR(file->status.st_mode);
    // These syncs also commit a rename of the inode, except with `SyncScope::directory`.
    if (node_disk && (thread.call() == SYS_fsync || is_directory)) node_disk->journal_rename(inode);
    if (!node_disk || node_disk->is_clean(inode, is_directory)) return set_result(thread, 0);
    if (file_disk && stops_before_sync(thread, *file_disk, file->fd, file->status)) return;
    node_disk->note_mapped_writes(inode);
    maybe_fail_sync(*node_disk, file->fd);
    start_sync(thread, *node_disk,
               [=, held = file](Word start_sequence) { node_disk->finish_sync(inode, is_directory, start_sequence); });
}

// sync and syncfs.
inline void on_sync(Thread& thread) {
    Disk* disk = disk_of(thread.node());
    if (!disk) return set_result(thread, 0);
    if (draw_failure(*disk, disk->errors.syncs)) throw SyscallError{EIO};
    data_flow.note_sync_of_all(thread.node());
    disk->note_mapped_writes();
    start_sync(thread, *disk, [=](Word start_sequence) { disk->persist_all(start_sequence); });
}

// This is not a sync: it persists neither the file's size nor its block locations, and does not flush the disk's cache.
inline void on_sync_file_range(Thread& thread) {
    if (OpenFile(thread).is_file_or_dir()) set_result(thread, 0);
}

// Writes through a mapping make no system call, so the disk takes a snapshot to compare the file with later.
// mmap(address, size, protection, flags, descriptor, offset)
inline void on_shared_mmap(Thread& thread) {
    auto [file, status] = OpenFile(thread, 4);
    Disk* disk = disk_containing(file);
    data_flow.note_read(thread, file);
    if (thread.argument(2) & PROT_WRITE) {
        warn_if_outside_run(thread, "changed", file);
        data_flow.note_writable_mapping(thread, file, status);
    }
    if (!disk) return;
    disk->mapped.emplace(inode_of(file), /* has untracked writes */ false);
    if (thread.argument(2) & PROT_WRITE) disk->take_snapshot(file);
}

struct MappedRange {
    ino_t file;
    Range range;
    std::string path;
};

// The parts of files that have shared mappings at these addresses.
// A line of `maps` is "7f00-7f80 rw-s 00001000 fe:00 1234 /path".
inline std::vector<MappedRange> mapped_at(const Thread& thread, Range addresses) {
    std::vector<MappedRange> found;
    std::istringstream lines(read_file("/proc/" + std::to_string(thread.id) + "/maps"));
    for (std::string line; std::getline(lines, line);) {
        constexpr auto format = "%" SCNx64 "-%" SCNx64 " %*3cs %" SCNx64 " %*s %" SCNu64 " %n";
        uint64_t start, end, offset, inode;
        int path = 0;
        if (sscanf(line.c_str(), format, &start, &end, &offset, &inode, &path) < 4) continue;
        if (!addresses.overlaps({start, end})) continue;
        Word first = std::max<Word>(start, addresses.start), last = std::min<Word>(end, addresses.end);
        found.push_back({inode, {offset + first - start, offset + last - start}, line.substr(path)});
    }
    return found;
}

// msync(address, length, flags). Only MS_SYNC is a sync. With MS_ASYNC, Linux does nothing.
inline void on_msync(Thread& thread) {
    // The length is rounded up to whole pages.
    Word start = thread.argument(0), length = Range{thread.argument(1) + file_page_size - 1}.first_page();
    bool is_sync = thread.argument(2) & MS_SYNC;
    Disk* disk = disk_of(thread.node());
    // With MS_ASYNC, the kernel only validates the addresses.
    if (execute(thread, SYS_msync, {{2, MS_ASYNC}}) < 0 || !is_sync || !disk) return;
    std::vector<MappedRange> parts = mapped_at(thread, {start, start + length});
    for (const MappedRange& part : parts) {
        bool is_modified = disk->note_mapped_writes(part.file, part.range);
        // Linux updates the time at the write, which the tracer cannot see. POSIX permits any time until the msync.
        if (struct stat file; is_modified && stat(part.path.c_str(), &file) == 0) update_mtime(file);
        if (Descriptor file(open(part.path.c_str(), O_PATH | O_CLOEXEC)); file) data_flow.note_sync(thread, file);
    }
    if (draw_failure(*disk, disk->errors.syncs)) {
        for (const MappedRange& part : parts)
            if (Descriptor file(open(part.path.c_str(), O_PATH | O_CLOEXEC)); file) disk->fail_sync(file, part.range);
        throw SyscallError{EIO};
    }
    start_sync(thread, *disk, [=](Word start_sequence) {
        for (const MappedRange& part : parts)
            disk->finish_sync(part.file, /* is_directory */ false, start_sequence, part.range);
    });
}

}  // namespace tracer
