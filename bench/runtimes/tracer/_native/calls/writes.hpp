// Calls that change file contents. The disk records the overwritten bytes, and the kernel performs the call.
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

// Possibly delay a file or directory change so that a kill can precede it, and return whether it was delayed. Every
// change after a send is delayed, because the node may already have acknowledged it; others are delayed at random.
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

// Read the `size` bytes that a write replaces, and return whether that succeeded. A long trailing hole is only counted,
// because etcd truncates 64 MB of preallocated log space at each start.
inline bool read_replaced(const Descriptor& reader, Word size, Write& write) {
    constexpr Word worth_a_look = 1 << 20;
    off_t hole = size < worth_a_look ? -1 : lseek(*reader, write.start, SEEK_HOLE);
    bool is_last = hole >= 0 && lseek(*reader, hole, SEEK_DATA) < 0 && errno == ENXIO;
    Word data = is_last ? std::min(size, hole - write.start) : size;
    write.hole = size - data;
    write.replaced.resize(data);
    return pread(*reader, write.replaced.data(), data, write.start) == ssize_t(data);
}

// Record that the bytes from `start` to `end` are about to be replaced by `count` bytes (0 for a size change).
inline void note_write(Thread& thread, Disk& disk, const Descriptor& file, Word start, Word end, Word count) {
    struct stat status;
    check(fstat(*file, &status), "a file of the program cannot be examined");
    if (!S_ISREG(status.st_mode) || !status.st_nlink) return;
    disk.note_mapped_writes(status.st_ino, {start, std::min<Word>(end, INT64_MAX)});
    Word size = status.st_size, replaced = std::min(end, size) - std::min(start, size);
    auto mapping = disk.mapped.find(status.st_ino);
    bool has_unseen_writes = mapping != disk.mapped.end() && mapping->second;
    if (has_unseen_writes || &disk != disk_of(thread.node()) || replaced > most_bytes) return keep_file(status);
    Write write{status.st_ino, start, count, size, "", bool(fcntl(*file, F_GETFL) & O_DIRECT)};
    if (replaced && !read_replaced(reader_of(file), replaced, write)) return keep_file(status);
    disk.add(std::move(write));
}

inline void note_truncation(Thread& thread, Disk& disk, const Descriptor& file, Word size) {
    note_write(thread, disk, file, size, UINT64_MAX, 0);
    if (MappedFile* mapped = disk.watched(inode_of(file))) mapped->cut(size);
    if (struct stat status; fstat(*file, &status) == 0 && size < Word(status.st_size)) free_from(status, size);
}

// Refresh a mapped file's snapshot after a recorded write, so that it is not mistaken for a write through the mapping.
inline void note_write_done(Disk& disk, ino_t file, Range range) {
    if (MappedFile* mapped = disk.watched(file); mapped && !mapped->look(range)) disk.keep_file(file);
}

// Simulate a full disk at the configured rate: fail with ENOSPC if the range needs new space.
inline void require_space(Disk& disk, const Channel& file, Range range) {
    if (fails(disk, disk.errors.writes) && !has_space(reader_of(file.copy), file.status, range)) throw Refusal{ENOSPC};
}

// Return the byte range that a write call will cover. `flags` are the file's status flags.
inline Range range_of_write(const Thread& thread, const Channel& file, int flags) {
    Word call = thread.call();
    int64_t start = call == SYS_write || call == SYS_writev ? -1 : thread.argument(3);
    if (start < 0) start = lseek(*file.copy, 0, SEEK_CUR);
    if (flags & O_APPEND) start = file.status.st_size;
    Word count = thread.argument(2);
    if (call != SYS_write && call != SYS_pwrite64) count = size_of(load_array<iovec>(thread, thread.argument(1), count));
    return {Word(start), start + std::min<Word>(count, INT32_MAX)};
}

// Return the range with its leading data, for reports.
inline Extent extent_of_write(const Thread& thread, Range range) {
    constexpr size_t most = 16 << 10;
    std::vector<iovec> parts{{reinterpret_cast<void*>(thread.argument(1)), thread.argument(2)}};
    if (thread.call() != SYS_write && thread.call() != SYS_pwrite64)
        parts = load_array<iovec>(thread, thread.argument(1), thread.argument(2));
    std::string bytes(std::min<Word>(range.end - range.start, most), 0);
    iovec local{bytes.data(), bytes.size()};
    bytes.resize(std::max<ssize_t>(0, process_vm_readv(thread.id, &local, 1, parts.data(), parts.size(), 0)));
    return {int64_t(range.start), int64_t(range.end - range.start), bytes};
}

// Return the file's status flags, plus the equivalents of pwritev2's options.
inline int flags_of_write(const Channel& file, Word options) {
    constexpr Word appends = 0x10;  // RWF_APPEND, which old headers lack
    int flags = fcntl(*file.copy, F_GETFL);
    if (options & RWF_DSYNC) flags |= O_DSYNC;
    if (options & RWF_SYNC) flags |= O_SYNC;
    if (options & appends) flags |= O_APPEND;
    return flags;
}

// A write with O_SYNC or O_DSYNC syncs only its own pages, and not the other writes to its file.
inline Range synced_by_write(Range written) {
    return is_former ? Range{} : Range{written.first_page(), Range{written.end - 1}.first_page() + file_page};
}

// write and writev, and pwrite64, pwritev and pwritev2, which have an offset.
// With O_SYNC or O_DSYNC a sync follows the write. Until it ends, a power failure may tear the write.
inline void write_file_part(Thread& thread, Channel& channel) {
    Disk* disk = note_written(thread, channel);
    if (!disk) return;
    int flags = flags_of_write(channel, thread.call() == SYS_pwritev2 ? thread.argument(5) : 0);
    Range range = range_of_write(thread, channel, flags);
    ino_t inode = channel.status.st_ino;
    if (!disk->let_through.count(thread.id)) require_space(*disk, channel, range);
    if (is_held(thread, *disk) || range.start == range.end) return;
    bool syncs = flags & O_DSYNC && disk == disk_of(thread.node());
    if (stops_before_write(thread, *disk, channel.copy, channel.status, extent_of_write(thread, range))) return;
    if (syncs && stops_before_sync(thread, *disk, channel.copy, channel.status)) return;
    if (syncs && fails(*disk, disk->errors.syncs)) throw Refusal{EIO};
    note_write(thread, *disk, channel.copy, range.start, range.end, range.end - range.start);
    if (!syncs && !disk->watched(inode)) return;
    int64_t count = execute(thread, thread.call());
    note_write_done(*disk, inode, range);
    if ((flags & O_SYNC) == O_SYNC) disk->want_name(inode);
    auto finish = [=](Word began) { disk->finish_sync(inode, false, began, synced_by_write(range)); };
    if (syncs && count > 0) sync(thread, *disk, finish, count);
}

inline void write_file_or_channel(Thread& thread, Channel& channel) {
    channel.is_file() ? write_file_part(thread, channel) : write_channel(thread, channel);
}

inline void on_pwrite(Thread& thread) {
    if (Channel channel(thread); channel.is_file()) write_file_part(thread, channel);
}

inline void on_ftruncate(Thread& thread) {
    Channel channel(thread);
    Disk* disk = note_written(thread, channel);
    int64_t size = thread.argument(1);
    if (!disk || size < 0 || is_held(thread, *disk)) return;
    const char* call = size > channel.status.st_size ? "extend" : "truncate";
    if (!stops_at_point(thread, *disk, call, path_on(*disk, channel.copy), false, "", {size}))
        note_truncation(thread, *disk, channel.copy, size);
}

inline void on_fallocate(Thread& thread) {
    Channel channel(thread);
    Word mode = thread.argument(1);
    Range range{thread.argument(2), thread.argument(2) + thread.argument(3)};
    bool allocates = !(mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE));
    data_flow.note_write(thread, channel.copy, channel.status);
    if (Disk* disk = disk_with(channel.copy)) {
        if (stops_at_point(thread, *disk, "extend", path_on(*disk, channel.copy))) return;
        if (allocates) require_space(*disk, channel, range);
        if (mode & ~FALLOC_FL_KEEP_SIZE) keep_file(channel.status);  // this mode moves or zeroes bytes
        disk->note_allocation(channel.status.st_ino);
        if (!mode) note_truncation(thread, *disk, channel.copy, channel.status.st_size);
    }
    if (allocates && execute(thread, SYS_fallocate) == 0) reserve(channel.status, range);
}

inline const bool tracks_copies = !getenv("SPLITBRAIN_DURABLE_COPIES");

// Record a copy from another descriptor. Without a range, the file's content is treated as durable. Return false
// if the thread must wait first.
inline bool copy_to_file(Thread& thread, const Channel& file, std::optional<Range> range) {
    Disk* disk = note_written(thread, file);
    ino_t inode = file.status.st_ino;
    if (!tracks_copies || !range || (disk && disk->watched(inode))) {
        keep_file(file.status);
        data_flow.note_untracked(file.copy);
        if (disk) disk->note_allocation(inode);
    } else if (disk && range->start < range->end) {
        Word count = range->end - range->start;
        if (!disk->let_through.count(thread.id)) require_space(*disk, file, *range);
        if (is_held(thread, *disk)) return false;
        if (stops_before_write(thread, *disk, file.copy, file.status, {int64_t(range->start), int64_t(count)}))
            return false;
        note_write(thread, *disk, file.copy, range->start, range->end, count);
    }
    if (disk && fcntl(*file.copy, F_GETFL) & O_DSYNC) disk->finish_sync(inode, false, next_change());
    return true;
}

// Return the byte range of `output` that sendfile, splice or copy_file_range will cover.
inline Range range_of_copy(const Thread& thread, const Channel& input, const Channel& output) {
    auto position = [&](const Channel& file, Word offset_address) -> Word {
        return offset_address ? load<Word>(thread, offset_address) : lseek(*file.copy, 0, SEEK_CUR);
    };
    bool is_sendfile = thread.call() == SYS_sendfile;
    Word count = std::min<Word>(thread.argument(is_sendfile ? 3 : 4), INT32_MAX);
    if (input.is_file()) {
        Word size = input.status.st_size;
        count = std::min(count, size - std::min(size, position(input, thread.argument(is_sendfile ? 2 : 1))));
    } else if (!S_ISCHR(input.status.st_mode)) {
        count = std::min<Word>(count, unread_bytes(input.copy));
    }
    Word start = position(output, is_sendfile ? 0 : thread.argument(3));
    return {start, start + count};
}

inline void on_copy_file_range(Thread& thread) {
    Channel input(thread), output(thread, 2);
    data_flow.note_read(thread, input.copy);
    copy_to_file(thread, output, range_of_copy(thread, input, output));
}

// The FICLONE and FICLONERANGE ioctls.
inline void on_clone_file(Thread& thread) { copy_to_file(thread, Channel(thread), std::nullopt); }

}  // namespace tracer
