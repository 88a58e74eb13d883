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
inline Time draw_time(Disk& disk, Time shortest) {
    Time least = shortest << disk.random.next() % 5;
    return least + disk.random.next() % least;
}

// Choose the duration of a sync that starts now, and extend `syncs_until`.
inline Time sync_time(Disk& disk) {
    Time takes = disk.is_stalled ? never : draw_time(disk, fastest_sync);
    disk.syncs_until = std::max(disk.syncs_until, after(takes).time);
    return takes;
}

// Ends the node's slice, and holds the thread for some time. As in a wait for a real disk, no signal wakes it.
inline Wait& hold(Thread& thread, Disk& disk, Moment moment, Time time) {
    disk.moment = moment;
    Wait& wait = thread.wait.emplace();
    wait.deadline = after(time);
    wait.restart = Restart::not_interrupted;
    return wait;
}

// Randomly decide whether this call fails, and count it if so. `share` is in parts per million.
inline bool fails(Disk& disk, Word share) {
    if (!share || disk.random.next() % 1'000'000 >= share) return false;
    disk.errors.count++;
    return true;
}

// Fail the sync with EIO at the configured rate, losing the pages that it should have written.
inline void fail_some_syncs(Disk& disk, const Descriptor& file) {
    if (!fails(disk, disk.errors.syncs)) return;
    disk.fail_sync(file);
    throw Refusal{EIO};
}

// Holds the thread for the time of a sync. `finish` gets the number of the first change that the sync does not cover.
inline void sync(Thread& thread, Disk& disk, std::function<void(Word)> finish, int64_t result = 0) {
    Word began = next_change();
    hold(thread, disk, Moment::sync_start, sync_time(disk)).expired = [=, &disk](Thread& thread, Wait&) {
        finish(began);
        answer(thread, result);
        hold(thread, disk, Moment::sync_done, 0);
    };
}

// Treat the file as durable, because it changes in a way that is untracked or may need no sync.
inline void keep_file(const struct stat& file) {
    for (auto& [number, disk] : disks) disk.keep_file(file.st_ino);
}

// fsync and fdatasync. The descriptor is held until the end, so that no other file gets the inode.
// A sync with nothing to do takes no time: PostgreSQL syncs each of its files after a crash.
inline void on_fsync(Thread& thread) {
    auto channel = std::make_shared<Channel>(thread);
    if (!channel->is_file()) return;
    data_flow.note_sync(thread, channel->copy);
    Disk *owner = disk_with(channel->copy), *own = disk_of(thread.node());
    if (owner && owner != own) owner->keep_all();
    // A container file outside any disk may happen to share its inode number with a tracked file.
    ino_t inode = owner || !thread.process.container ? channel->status.st_ino : 0;
    bool is_directory = S_ISDIR(channel->status.st_mode);
    if (own && (thread.call() == SYS_fsync || is_directory)) own->want_name(inode);
    if (!own || own->is_clean(inode, is_directory)) return answer(thread, 0);
    if (owner && stops_before_sync(thread, *owner, channel->copy, channel->status)) return;
    own->note_mapped_writes(inode);
    fail_some_syncs(*own, channel->copy);
    sync(thread, *own, [=, held = channel](Word began) { own->finish_sync(inode, is_directory, began); });
}

// sync and syncfs.
inline void on_sync(Thread& thread) {
    Disk* disk = disk_of(thread.node());
    if (!disk) return answer(thread, 0);
    if (fails(*disk, disk->errors.syncs)) throw Refusal{EIO};
    data_flow.note_sync_of_all(thread.node());
    disk->note_mapped_writes();
    sync(thread, *disk, [=](Word began) { disk->keep_all(began); });
}

// This is not a sync: it persists neither the file's size nor its block locations, and does not flush the disk's cache.
inline void on_sync_file_range(Thread& thread) {
    if (Channel(thread).is_file()) answer(thread, 0);
}

inline void on_shared_mmap(Thread& thread) {
    auto [file, status] = Channel(thread, 4);
    Disk* disk = disk_with(file);
    data_flow.note_read(thread, file);
    if (thread.argument(2) & PROT_WRITE) {
        remark_if_outside(thread, "changed", file);
        data_flow.note_writable_mapping(thread, file, status);
    }
    if (!disk) return;
    disk->mapped.emplace(inode_of(file), false);
    if (thread.argument(2) & PROT_WRITE) disk->watch(file);
}

struct MappedRange {
    ino_t file;
    Range range;
    std::string path;
};

// The parts of files that are mapped at these addresses. A line of `maps` is "7f00-7f80 rw-s 00001000 fe:00 1234 /path".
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

// Only MS_SYNC is a sync. With MS_ASYNC, Linux does nothing.
inline void on_msync(Thread& thread) {
    Word start = thread.argument(0), length = Range{thread.argument(1) + file_page - 1}.first_page();
    bool waits = thread.argument(2) & MS_SYNC;
    Disk* disk = disk_of(thread.node());
    if (execute(thread, SYS_msync, {{2, MS_ASYNC}}) < 0 || !waits || !disk) return;  // the kernel checks the addresses
    std::vector<MappedRange> parts = mapped_at(thread, {start, start + length});
    for (const MappedRange& part : parts) {
        disk->note_mapped_writes(part.file, part.range);
        if (Descriptor file(open(part.path.c_str(), O_PATH | O_CLOEXEC)); file) data_flow.note_sync(thread, file);
    }
    if (fails(*disk, disk->errors.syncs)) {
        for (const MappedRange& part : parts)
            if (Descriptor file(open(part.path.c_str(), O_PATH | O_CLOEXEC)); file) disk->fail_sync(file, part.range);
        throw Refusal{EIO};
    }
    sync(thread, *disk, [=](Word began) {
        for (const MappedRange& part : parts) disk->finish_sync(part.file, false, began, part.range);
    });
}

}  // namespace tracer
