// Syncs take a seeded time, and make changes durable when they end. Nothing is synced on the real disk.
#pragma once
#include <sys/mman.h>

#include "../disk.hpp"
#include "transfers.hpp"

namespace tracer {

constexpr Time fastest_sync = 100 * microsecond;

// A time from `shortest` to 32 times as long. Each doubling is equally likely.
inline Time draw_time(Disk& disk, Time shortest) {
    Time least = shortest << disk.random.next() % 5;
    return least + disk.random.next() % least;
}

inline Time sync_time(Disk& disk) { return disk.is_stalled ? never : draw_time(disk, fastest_sync); }

// Ends the node's slice, and holds the thread for some time. As in a wait for a real disk, no signal wakes it.
inline Wait& hold(Thread& thread, Disk& disk, Moment moment, Time time) {
    disk.moment = moment;
    Wait& wait = thread.wait.emplace();
    wait.deadline = after(time);
    wait.restart = Restart::not_interrupted;
    return wait;
}

// Refuses a share of the calls, which is in parts per million.
inline void fail_some(Disk& disk, Word share, int error) {
    if (!share || disk.random.next() % 1'000'000 >= share) return;
    disk.errors.count++;
    throw Refusal{error};
}

// `finish` gets the number of the first change that the sync does not cover. Without a disk, a sync takes no time.
inline void sync(Thread& thread, std::function<void(Disk&, Word)> finish) {
    Disk* disk = disk_of(thread.node());
    if (!disk) return answer(thread, 0);
    fail_some(*disk, disk->errors.syncs, EIO);
    Word began = next_change();
    hold(thread, *disk, Moment::sync_start, sync_time(*disk)).expired = [=](Thread& thread, Wait&) {
        finish(*disk, began);
        answer(thread, 0);
        hold(thread, *disk, Moment::sync_done, 0);
    };
}

// Writes to a file that may be durable now, although they were not synced. In doubt they are kept.
inline void keep_writes(const struct stat& file) {
    for (auto& [number, disk] : disks) disk.keep_writes(file.st_ino);
}

// fsync and fdatasync. The descriptor is held until the end, so that no other file gets the inode.
// A sync with nothing to do takes no time: PostgreSQL syncs each of its files after a crash.
inline void on_fsync(Thread& thread) {
    auto channel = std::make_shared<Channel>(thread);
    if (!channel->is_file()) return;
    Disk *owner = disk_with(channel->copy), *own = disk_of(thread.node());
    if (owner && owner != own) owner->keep_all();
    if (own && own->is_clean(channel->status.st_ino, S_ISDIR(channel->status.st_mode))) return answer(thread, 0);
    sync(thread, [channel](Disk& disk, Word began) {
        const struct stat& file = channel->status;
        disk.finish_sync(file.st_ino, S_ISDIR(file.st_mode), began);
    });
}

// sync and syncfs.
inline void on_sync(Thread& thread) {
    sync(thread, [](Disk& disk, Word began) { disk.keep_all(began); });
}

inline void on_sync_file_range(Thread& thread) {
    Channel channel(thread);
    if (!channel.is_file()) return;
    keep_writes(channel.status);
    answer(thread, 0);
}

// The tracer does not see writes through a mapping. So it keeps all writes to a file that can be written in this way.
inline void on_shared_mmap(Thread& thread) {
    Descriptor file = copy_of(thread, thread.argument(4));
    Disk* disk = disk_with(file);
    if (!disk) return;
    ino_t inode = inode_of(file);
    disk->mapped[inode] |= bool(thread.argument(2) & PROT_WRITE);
    if (disk->mapped[inode]) disk->keep_writes(inode);
}

// It syncs all mapped files, also those that were mapped for reading: mprotect may have changed that.
inline void on_msync(Thread& thread) {
    Word flags = thread.argument(2);
    if (execute(thread, SYS_msync, {{2, MS_ASYNC}}) < 0) return;  // the kernel checks the addresses, and does nothing
    auto finish = [](Disk& disk, Word began) {
        for (auto [file, is_writable] : disk.mapped) disk.finish_sync(file, false, began);
    };
    if (flags & MS_SYNC) return sync(thread, finish);
    if (Disk* disk = disk_of(thread.node())) finish(*disk, next_change());
}

}  // namespace tracer
