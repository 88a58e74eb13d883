// Calls that change the content of a file. The disk notes the bytes that they replace, and the kernel carries them out.
#pragma once
#include <linux/falloc.h>
#include <linux/fs.h>

#include "syncs.hpp"

namespace tracer {

constexpr Time shortest_hold = 10 * microsecond;
constexpr Word changes_per_hold = 16;

// Holds the thread before its call, which it then repeats.
inline void hold_call(Thread& thread, Disk& disk, Moment moment, Time time) {
    hold(thread, disk, moment, time).expired = [&disk](Thread& thread, Wait&) {
        disk.let_through.insert(thread.id);
        repeat(thread);
    };
}

inline bool has_sent_in_slice(const Node& node) {
    return node.sent || !node.printed.empty() || node.output.is_ready(POLLIN);
}

// Whether the thread is held before it changes a file or a name, so that a kill can come first. This happens to each
// change that follows a send, because the node may have promised that change already, and to some of the others.
inline bool is_held(Thread& thread, Disk& disk) {
    if (&disk != disk_of(thread.node())) return false;
    if (now() < disk.blocked_until) {
        hold_call(thread, disk, Moment::none, disk.blocked_until - now());
        return true;
    }
    if (disk.let_through.erase(thread.id)) return false;
    bool has_sent = has_sent_in_slice(thread.node());
    if (!has_sent && disk.random.next() % changes_per_hold) return false;
    hold_call(thread, disk, has_sent ? Moment::after_send : Moment::writes, draw_time(disk, shortest_hold));
    return true;
}

// Notes that the bytes from `start` to `end` of a file are about to be replaced, by `count` bytes or by none.
inline void note_write(Thread& thread, Disk& disk, const Descriptor& file, Word start, Word end, Word count) {
    struct stat status;
    check(fstat(*file, &status), "a file of the program cannot be examined");
    if (!S_ISREG(status.st_mode) || !status.st_nlink) return;
    Word size = status.st_size, replaced = std::min(end, size) - std::min(start, size);
    auto mapping = disk.mapped.find(status.st_ino);
    bool is_mapped = mapping != disk.mapped.end() && mapping->second;
    if (is_mapped || &disk != disk_of(thread.node()) || replaced > most_bytes) return keep_writes(status);
    Write write{status.st_ino, start, count, size, std::string(replaced, 0)};
    if (replaced) {
        Descriptor reader(open(path_of(file).c_str(), O_RDONLY | O_CLOEXEC));  // the program's may be for writing only
        if (pread(*reader, write.replaced.data(), replaced, start) != ssize_t(replaced)) return keep_writes(status);
    }
    disk.add(std::move(write));
}

inline void note_truncation(Thread& thread, Disk& disk, const Descriptor& file, Word size) {
    note_write(thread, disk, file, size, UINT64_MAX, 0);
}

// A write with O_SYNC or O_DSYNC. It happens at the end of the time that its sync takes.
inline void write_through(Thread& thread, Disk& disk, const Channel& channel) {
    if (&disk == disk_of(thread.node()) && !disk.let_through.erase(thread.id)) {
        fail_some(disk, disk.errors.syncs, EIO);
        return hold_call(thread, disk, Moment::sync_start, sync_time(disk));
    }
    disk.finish_sync(channel.status.st_ino, false, next_change());
}

// write and writev, and pwrite64, pwritev and pwritev2, which have an offset.
inline void write_file_part(Thread& thread, Channel& channel) {
    note_written(thread, channel);
    Disk* disk = disk_with(channel.copy);
    if (!disk) return;
    Word call = thread.call(), options = call == SYS_pwritev2 ? thread.argument(5) : 0;
    int flags = fcntl(*channel.copy, F_GETFL);
    if (!disk->let_through.count(thread.id)) fail_some(*disk, disk->errors.writes, ENOSPC);
    if (flags & O_DSYNC || options & (RWF_DSYNC | RWF_SYNC)) return write_through(thread, *disk, channel);
    if (is_held(thread, *disk)) return;
    if (flags & O_DIRECT || options) return keep_writes(channel.status);

    int64_t start = call == SYS_write || call == SYS_writev ? -1 : thread.argument(3);
    if (start < 0) start = lseek(*channel.copy, 0, SEEK_CUR);
    if (flags & O_APPEND) start = channel.status.st_size;
    Word count = thread.argument(2);
    if (call != SYS_write && call != SYS_pwrite64) count = size_of(load_array<iovec>(thread, thread.argument(1), count));
    count = std::min<Word>(count, INT32_MAX);
    if (count) note_write(thread, *disk, channel.copy, start, start + count, count);
}

inline void write_file_or_channel(Thread& thread, Channel& channel) {
    channel.is_file() ? write_file_part(thread, channel) : write_channel(thread, channel);
}

inline void on_pwrite(Thread& thread) {
    if (Channel channel(thread); channel.is_file()) write_file_part(thread, channel);
}

inline void on_ftruncate(Thread& thread) {
    Channel channel(thread);
    note_written(thread, channel);
    Disk* disk = disk_with(channel.copy);
    if (disk && int64_t(thread.argument(1)) >= 0 && !is_held(thread, *disk))
        note_truncation(thread, *disk, channel.copy, thread.argument(1));
}

inline void on_fallocate(Thread& thread) {
    Channel channel(thread);
    Disk* disk = disk_with(channel.copy);
    if (!disk) return;
    Word mode = thread.argument(1);
    if (mode & ~FALLOC_FL_KEEP_SIZE) return keep_writes(channel.status);  // it moves bytes, or makes holes
    fail_some(*disk, disk->errors.writes, ENOSPC);
    if (!mode) note_truncation(thread, *disk, channel.copy, channel.status.st_size);
}

// The file gets bytes from another descriptor. The disk does not follow that, and so keeps the file's content.
inline void copy_to_file(Thread& thread, const Channel& file) {
    note_written(thread, file);
    keep_writes(file.status);
    if (Disk* disk = disk_with(file.copy); disk && fcntl(*file.copy, F_GETFL) & O_DSYNC)
        disk->finish_sync(file.status.st_ino, false, next_change());
}

inline void on_copy_file_range(Thread& thread) { copy_to_file(thread, Channel(thread, 2)); }

// ioctl, where it clones a file or a part of one.
inline void on_clone_file(Thread& thread) { copy_to_file(thread, Channel(thread)); }

}  // namespace tracer
