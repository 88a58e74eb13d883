// Calls that change file contents. The disk records the overwritten bytes, and the kernel performs the call.
//
// A *slice* is one period in which a node runs. The bench can kill a node between slices, and `SliceEnd` tells it why
// one has ended early. The `stops_` functions return true if the thread must wait at a crash point.
#pragma once
#include <linux/falloc.h>
#include <linux/fs.h>

#include "syncs.hpp"

namespace tracer {

constexpr Time shortest_delay = 10 * microsecond;
constexpr Word changes_per_delay = 16;  // One in this many changes is delayed at random.

// Delay the thread before its call, which it then retries.
inline void delay_call(Thread& thread, Disk& disk, SliceEnd slice_end, Time time) {
    wait_for_disk(thread, disk, slice_end, time).on_timeout = [&disk](Thread& thread, Wait&) {
        disk.retrying_threads.insert(thread.id);
        retry_call(thread);
    };
}

inline bool has_sent_in_slice(const Node& node) {
    return node.sent || !node.pending_output.empty() || node.output.is_ready(POLLIN);
}

// Possibly delay a file or directory change so that a kill can precede it, and return whether it was delayed. Every
// change after a send is delayed, because the node may already have acknowledged it; others are delayed at random.
inline bool maybe_delay_change(Thread& thread, Disk& disk) {
    if (&disk != disk_of(thread.node())) return false;
    if (now() < disk.blocked_until) {
        delay_call(thread, disk, SliceEnd::none, disk.blocked_until - now());
        return true;
    }
    if (disk.retrying_threads.erase(thread.id)) return false;
    bool has_sent = has_sent_in_slice(thread.node());
    if (!has_sent && disk.random.next() % changes_per_delay) return false;
    delay_call(thread, disk, has_sent ? SliceEnd::after_send : SliceEnd::writes, draw_duration(disk, shortest_delay));
    return true;
}

// Read the `size` bytes that a write replaces, and return whether that succeeded. A long trailing hole is only counted,
// because etcd truncates 64 MB of preallocated log space at each start.
inline bool read_replaced(const Descriptor& reader, Word size, Write& write) {
    constexpr Word min_hole_search_size = 1 << 20;
    off_t hole = size < min_hole_search_size ? -1 : lseek(*reader, write.start, SEEK_HOLE);
    bool is_trailing_hole = hole >= 0 && lseek(*reader, hole, SEEK_DATA) < 0 && errno == ENXIO;
    Word data = is_trailing_hole ? std::min(size, hole - write.start) : size;
    write.hole = size - data;
    write.replaced.resize(data);
    return pread(*reader, write.replaced.data(), data, write.start) == ssize_t(data);
}

// Record that the bytes from `start` to `end` are about to be replaced by `count` bytes (0 for a size change).
inline void note_write(Thread& thread, Disk& disk, const Descriptor& file, Word start, Word end, Word count) {
    struct stat status;
    check(fstat(*file, &status), "a file of the program cannot be examined");
    if (!S_ISREG(status.st_mode) || !status.st_nlink) return;  // An unlinked file does not survive a crash anyway.
    disk.note_mapped_writes(status.st_ino, {start, std::min<Word>(end, INT64_MAX)});
    Word size = status.st_size, replaced = std::min(end, size) - std::min(start, size);
    auto mapping = disk.mapped.find(status.st_ino);
    bool has_untracked_writes = mapping != disk.mapped.end() && mapping->second;
    // A write that cannot be undone makes the file durable, which avoids a false alarm.
    if (has_untracked_writes || &disk != disk_of(thread.node()) || replaced > max_unsynced_bytes)
        return persist_file(status);
    Write write{status.st_ino, start, count, size, /* replaced */ "", bool(fcntl(*file, F_GETFL) & O_DIRECT)};
    if (replaced && !read_replaced(reopen_for_reading(file), replaced, write)) return persist_file(status);
    disk.add(std::move(write));
}

inline void note_truncation(Thread& thread, Disk& disk, const Descriptor& file, Word size) {
    note_write(thread, disk, file, size, UINT64_MAX, 0);
    if (FileSnapshot* mapped = disk.snapshot_of(inode_of(file))) mapped->truncate(size);
    if (struct stat status; fstat(*file, &status) == 0 && size < Word(status.st_size)) release_reserved(status, size);
}

// Refresh a mapped file's snapshot after a recorded write, so that it is not mistaken for a write through the mapping.
inline void note_write_done(Disk& disk, ino_t file, Range range) {
    if (FileSnapshot* mapped = disk.snapshot_of(file); mapped && !mapped->refresh(range)) disk.persist_file(file);
}

// Simulate a full disk at the configured rate: fail with ENOSPC if the range needs new space.
inline void require_space(Disk& disk, const OpenFile& file, Range range) {
    if (draw_failure(disk, disk.errors.writes) && !has_space(reopen_for_reading(file.fd), file.status, range))
        throw SyscallError{ENOSPC};
}

// The calls take (descriptor, buffer or buffers, count). The pwrite calls add an offset, and pwritev2 also options.
inline Word size_of_write(const Thread& thread) {
    if (thread.call() == SYS_write || thread.call() == SYS_pwrite64) return thread.argument(2);
    return total_size(load_array<iovec>(thread, thread.argument(1), thread.argument(2)));
}

// Return the byte range that a write call will cover. `flags` are the file's status flags.
inline Range range_of_write(const Thread& thread, const OpenFile& file, int flags) {
    Word call = thread.call();
    int64_t start = call == SYS_write || call == SYS_writev ? -1 : thread.argument(3);
    if (start < 0) start = lseek(*file.fd, 0, SEEK_CUR);
    if (flags & O_APPEND) start = file.status.st_size;
    return {Word(start), start + std::min<Word>(size_of_write(thread), INT32_MAX)};
}

// Return the range with its leading data, for reports.
inline Extent extent_of_write(const Thread& thread, Range range) {
    constexpr size_t max_size = 16 << 10;
    std::vector<iovec> parts{{reinterpret_cast<void*>(thread.argument(1)), thread.argument(2)}};
    if (thread.call() != SYS_write && thread.call() != SYS_pwrite64)
        parts = load_array<iovec>(thread, thread.argument(1), thread.argument(2));
    std::string bytes(std::min<Word>(range.end - range.start, max_size), 0);
    iovec local{bytes.data(), bytes.size()};
    bytes.resize(std::max<ssize_t>(0, process_vm_readv(thread.id, &local, 1, parts.data(), parts.size(), 0)));
    return {int64_t(range.start), int64_t(range.end - range.start), bytes};
}

// Return the file's status flags, plus the equivalents of pwritev2's options.
inline int flags_of_write(const OpenFile& file, Word options) {
    constexpr Word rwf_append = 0x10;  // RWF_APPEND, which old headers lack
    int flags = fcntl(*file.fd, F_GETFL);
    if (options & RWF_DSYNC) flags |= O_DSYNC;
    if (options & RWF_SYNC) flags |= O_SYNC;
    if (options & rwf_append) flags |= O_APPEND;
    return flags;
}

// A write with O_SYNC or O_DSYNC syncs only its own pages, and not the other writes to its file.
inline Range synced_by_write(Range written) {
    return {written.first_page(), Range{written.end - 1}.first_page() + file_page_size};
}

// write and writev, and pwrite64, pwritev and pwritev2, which have an offset.
// With O_SYNC or O_DSYNC a sync follows the write. Until it ends, a power failure may tear the write.
inline void write_regular_file(Thread& thread, OpenFile& file) {
    // The send calls fail on a file with ENOTSOCK.
    bool is_send = thread.call() == SYS_sendto || thread.call() == SYS_sendmsg || thread.call() == SYS_sendmmsg;
    if (is_send) return;
    Disk* disk = account_file_write(thread, file, size_of_write(thread));
    if (!disk) return;
    int flags = flags_of_write(file, thread.call() == SYS_pwritev2 ? thread.argument(5) : 0);
    Range range = range_of_write(thread, file, flags);
    ino_t inode = file.status.st_ino;
    // A retried call has already passed this random check.
    if (!disk->retrying_threads.count(thread.id)) require_space(*disk, file, range);
    if (maybe_delay_change(thread, *disk) || range.start == range.end) return;
    bool syncs = flags & O_DSYNC && disk == disk_of(thread.node());
    if (stops_before_write(thread, *disk, file.fd, file.status, extent_of_write(thread, range))) return;
    if (syncs && stops_before_sync(thread, *disk, file.fd, file.status)) return;
    if (syncs && draw_failure(*disk, disk->errors.syncs)) throw SyscallError{EIO};
    note_write(thread, *disk, file.fd, range.start, range.end, range.end - range.start);
    // Only a sync or a mapped file's snapshot needs more work after the kernel has written.
    if (!syncs && !disk->snapshot_of(inode)) return;
    int64_t count = execute(thread, thread.call());
    note_write_done(*disk, inode, range);
    if ((flags & O_SYNC) == O_SYNC) disk->journal_rename(inode);  // A full sync may also commit a rename.
    auto finish = [=](Word start_sequence) { disk->finish_sync(inode, false, start_sequence, synced_by_write(range)); };
    if (syncs && count > 0) start_sync(thread, *disk, finish, count);
}

inline void write_generic(Thread& thread, OpenFile& file) {
    file.is_file_or_dir() ? write_regular_file(thread, file) : write_pipe_or_socket(thread, file);
}

inline void on_pwrite(Thread& thread) {
    if (OpenFile file(thread); file.is_file_or_dir()) write_regular_file(thread, file);
}

inline void on_ftruncate(Thread& thread) {
    OpenFile file(thread);
    int64_t size = thread.argument(1);
    Disk* disk = account_file_write(thread, file, size >= 0);
    if (!disk || size < 0 || maybe_delay_change(thread, *disk)) return;
    const char* call = size > file.status.st_size ? "extend" : "truncate";
    if (!stops_at_file_point(thread, *disk, call, relative_path(*disk, file.fd), false, /* new_path */ "", {size}))
        note_truncation(thread, *disk, file.fd, size);
}

// fallocate(descriptor, mode, offset, length)
inline void on_fallocate(Thread& thread) {
    OpenFile file(thread);
    Word mode = thread.argument(1);
    Range range{thread.argument(2), thread.argument(2) + thread.argument(3)};
    bool allocates = !(mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE));
    data_flow.note_write(thread, file.fd, file.status);
    if (Disk* disk = disk_containing(file.fd)) {
        if (stops_at_file_point(thread, *disk, "extend", relative_path(*disk, file.fd))) return;
        if (allocates) require_space(*disk, file, range);
        if (mode & ~FALLOC_FL_KEEP_SIZE) {  // These modes move or zero bytes, which the disk cannot undo.
            persist_file(file.status);
            data_flow.note_untracked(file.fd);
        }
        disk->note_allocation(file.status.st_ino);
        // Mode 0 may extend the file, so record its current size.
        if (!mode) note_truncation(thread, *disk, file.fd, file.status.st_size);
    }
    if (execute(thread, SYS_fallocate) < 0) return;
    if (allocates) reserve(file.status, range);
    update_mtime(file.status);
}

// Record a copy from another descriptor. Without a range, the file's content is treated as durable. Return false
// if the thread must wait first.
inline bool prepare_copy_to_file(Thread& thread, const OpenFile& file, std::optional<Range> range) {
    Disk* disk = account_file_write(thread, file, range && range->start < range->end);
    ino_t inode = file.status.st_ino;
    if (!range || (disk && disk->snapshot_of(inode))) {
        persist_file(file.status);
        data_flow.note_untracked(file.fd);
        if (disk) disk->note_allocation(inode);
    } else if (disk && range->start < range->end) {
        Word count = range->end - range->start;
        if (!disk->retrying_threads.count(thread.id)) require_space(*disk, file, *range);
        if (maybe_delay_change(thread, *disk)) return false;
        if (stops_before_write(thread, *disk, file.fd, file.status, {int64_t(range->start), int64_t(count)}))
            return false;
        note_write(thread, *disk, file.fd, range->start, range->end, count);
    }
    if (disk && fcntl(*file.fd, F_GETFL) & O_DSYNC) disk->finish_sync(inode, /* is_directory */ false, next_sequence());
    return true;
}

// Return the byte range of `output` that sendfile, splice or copy_file_range will cover.
// sendfile takes (output, input, input offset, count); the others (input, input offset, output, output offset, count).
inline Range range_of_copy(const Thread& thread, const OpenFile& input, const OpenFile& output) {
    auto position = [&](const OpenFile& file, Word offset_address) -> Word {
        return offset_address ? load<Word>(thread, offset_address) : lseek(*file.fd, 0, SEEK_CUR);
    };
    bool is_sendfile = thread.call() == SYS_sendfile;
    Word count = std::min<Word>(thread.argument(is_sendfile ? 3 : 4), INT32_MAX);
    if (input.is_file_or_dir()) {
        Word size = input.status.st_size;
        count = std::min(count, size - std::min(size, position(input, thread.argument(is_sendfile ? 2 : 1))));
    } else if (!S_ISCHR(input.status.st_mode)) {
        count = std::min<Word>(count, unread_bytes(input.fd));
    }
    Word start = position(output, is_sendfile ? 0 : thread.argument(3));
    return {start, start + count};
}

inline void on_copy_file_range(Thread& thread) {
    OpenFile input(thread), output(thread, 2);
    data_flow.note_read(thread, input.fd);
    prepare_copy_to_file(thread, output, range_of_copy(thread, input, output));
}

// The FICLONE and FICLONERANGE ioctls, which most file systems refuse.
inline void on_clone_file(Thread& thread) {
    OpenFile file(thread);
    prepare_copy_to_file(thread, file, std::nullopt);
    if (execute(thread, SYS_ioctl) == 0) update_mtime(file.status);
}

}  // namespace tracer
