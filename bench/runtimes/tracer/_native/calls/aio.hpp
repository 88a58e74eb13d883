// The kernel's asynchronous I/O on regular files: io_setup, io_submit, io_getevents and io_destroy.
//
// The tracer reads or writes as soon as a request is submitted. A request that syncs is complete only after the time
// of a sync. Until then a power failure may lose its write. A kill does not, because Linux finishes the requests of a
// process that ends.
#pragma once
#include <sys/eventfd.h>

#include "futexes.hpp"
#include "writes.hpp"

namespace tracer {

// The context that the first argument names.
inline AioContext& aio_context_of(Thread& thread) {
    auto found = thread.process.aio_contexts.find(thread.argument(0));
    if (found == thread.process.aio_contexts.end()) throw SyscallError{EINVAL};
    return found->second;
}

// A context id is the address of an event ring. libaio reads the ring first, and makes a system call if it is zeroed.
// io_setup(capacity, pointer to the context id, which must hold 0)
inline void on_io_setup(Thread& thread) {
    if (load<Word>(thread, thread.argument(1)) || !uint32_t(thread.argument(0))) throw SyscallError{EINVAL};
    constexpr Word flags = MAP_PRIVATE | MAP_ANONYMOUS;
    // mmap(address, size, protection, flags, ignored descriptor, offset)
    int64_t ring = execute(thread, SYS_mmap, {{0, 0}, {1, page_size}, {2, PROT_READ}, {3, flags}, {5, 0}});
    if (ring < 0) return;
    thread.process.aio_contexts[ring] = {};
    store(thread, thread.argument(1), ring);
    set_result(thread, 0);
}

// Submitting

inline bool is_read(const iocb& request) {
    return request.aio_lio_opcode == IOCB_CMD_PREAD || request.aio_lio_opcode == IOCB_CMD_PREADV;
}

inline bool is_write(const iocb& request) {
    return request.aio_lio_opcode == IOCB_CMD_PWRITE || request.aio_lio_opcode == IOCB_CMD_PWRITEV;
}

inline bool is_fsync(const iocb& request) {
    return request.aio_lio_opcode == IOCB_CMD_FSYNC || request.aio_lio_opcode == IOCB_CMD_FDSYNC;
}

// The flags of pwritev2. They follow the four bytes of `aio_key`, under a name that old headers lack.
inline uint32_t rw_flags_of(const iocb& request) {
    uint32_t options;
    std::memcpy(&options, reinterpret_cast<const char*>(&request) + offsetof(iocb, aio_key) + 4, sizeof options);
    return options;
}

inline std::vector<iovec> buffers_of(const Thread& thread, const iocb& request) {
    bool is_vector = request.aio_lio_opcode == IOCB_CMD_PREADV || request.aio_lio_opcode == IOCB_CMD_PWRITEV;
    if (is_vector) return load_array<iovec>(thread, request.aio_buf, request.aio_nbytes);
    return {{reinterpret_cast<void*>(request.aio_buf), request.aio_nbytes}};
}

// Reopen the file without the program's flags, so that buffers need no alignment and no sync reaches the real disk.
inline Descriptor reopened(const OpenFile& file, int access) {
    int descriptor = open(proc_fd_path(file.fd).c_str(), access | O_CLOEXEC);
    return Descriptor(check(descriptor, "a file of the program cannot be opened again"));
}

inline int64_t aio_read(Thread& thread, const OpenFile& file, const iocb& request) {
    data_flow.note_read(thread, file.fd);
    Descriptor reader = reopened(file, O_RDONLY);
    int64_t total = 0;
    for (iovec buffer : buffers_of(thread, request)) {
        std::string bytes(std::min<Word>(buffer.iov_len, file.status.st_size), 0);
        ssize_t count = pread(*reader, bytes.data(), bytes.size(), request.aio_offset + total);
        if (count < 0) throw SyscallError{errno};
        store_bytes(thread, Word(buffer.iov_base), std::string_view(bytes).substr(0, count));
        total += count;
    }
    return total;
}

inline int64_t aio_write(Thread& thread, const OpenFile& file, const iocb& request, int flags) {
    std::string bytes = load_bytes(thread, buffers_of(thread, request));
    Word start = flags & O_APPEND ? file.status.st_size : request.aio_offset;
    Disk* disk = account_file_write(thread, file, !bytes.empty());
    Range range{start, start + bytes.size()};
    if (bytes.empty()) disk = nullptr;
    if (disk) {
        require_space(*disk, file, range);
        note_write(thread, *disk, file.fd, range.start, range.end, bytes.size());
    }
    ssize_t count = pwrite(*reopened(file, O_WRONLY), bytes.data(), bytes.size(), start);
    if (count < 0) throw SyscallError{errno};
    if (disk) note_write_done(*disk, file.status.st_ino, range);
    return count;
}

// The errors that io_submit itself returns. All others become the result of the request.
inline void require_valid(Thread& thread, const OpenFile& file, const iocb& request, int flags) {
    bool is_known = is_read(request) || is_write(request) || is_fsync(request);
    if (!is_known || !file.is_file_or_dir()) {
        thread.node().warnings.insert(
            "called io_submit for something other than a read, write or sync of a file, "
            "which is not simulated, and got the error EINVAL");
        throw SyscallError{EINVAL};
    }
    int access = flags & O_ACCMODE;
    if ((is_read(request) && access == O_WRONLY) || (is_write(request) && access == O_RDONLY))
        throw SyscallError{EBADF};
    if (request.aio_offset < 0) throw SyscallError{EINVAL};
}

// Perform the I/O of the `iocb` at this address now, and queue its completion.
inline void submit(Thread& thread, AioContext& context, Word address) {
    auto request = load<iocb>(thread, address);
    auto file = std::make_shared<OpenFile>(copy_fd(thread, request.aio_fildes));
    int flags = flags_of_write(*file, rw_flags_of(request));
    require_valid(thread, *file, request, flags);
    AioRequest pending{{request.aio_data, address}};
    if (request.aio_flags & IOCB_FLAG_RESFD) pending.event_fd = copy_fd(thread, request.aio_resfd);

    bool writes_through = is_write(request) && flags & O_DSYNC;
    Disk *disk = disk_of(thread.node()), *owner = disk_containing(file->fd);
    bool syncs = writes_through || is_fsync(request);
    Time duration = 0;
    try {
        if (writes_through && disk && draw_failure(*disk, disk->errors.syncs)) throw SyscallError{EIO};
        if (is_fsync(request) && disk) {
            disk->note_mapped_writes(file->status.st_ino);
            maybe_fail_sync(*disk, file->fd);
        }
        if (is_read(request)) pending.event.res = aio_read(thread, *file, request);
        if (is_write(request)) pending.event.res = aio_write(thread, *file, request, flags);
        // A sync of another node's file is not simulated. Persisting everything avoids a false alarm.
        if (syncs && owner && owner != disk) owner->persist_all();
        if (syncs && disk) {
            data_flow.note_sync(thread, file->fd);
            bool is_full_sync =
                request.aio_lio_opcode == IOCB_CMD_FSYNC || (writes_through && (flags & O_SYNC) == O_SYNC);
            // A full sync also commits a rename of the file, except with `SyncScope::directory`.
            if (is_full_sync) disk->journal_rename(file->status.st_ino);
            duration = draw_sync_duration(*disk);
            // Return control to the bench at the sync's start and end, so that it can kill the node there.
            disk->slice_end = SliceEnd::sync_start;
            // Capturing `file` keeps it open, so that its inode is not reused before the sync completes.
            pending.finish = [disk, file, start_sequence = next_sequence()] {
                disk->finish_sync(file->status.st_ino, S_ISDIR(file->status.st_mode), start_sequence);
                disk->slice_end = SliceEnd::sync_done;
            };
        }
    } catch (SyscallError failure) {
        pending.event.res = -failure.error;
    }
    context.pending.emplace(deadline_after(duration).time, std::move(pending));
}

// Whether the thread is delayed, or stops at a crash point, before it submits this request.
inline bool delays_submission(Thread& thread, Disk& disk, const iocb& request) {
    if (is_write(request) && maybe_delay_change(thread, disk)) return true;
    OpenFile file(copy_fd(thread, request.aio_fildes));
    if (disk_containing(file.fd) != &disk) return false;
    if (is_write(request) && stops_before_write(thread, disk, file.fd, file.status)) return true;
    bool syncs = is_fsync(request) || (is_write(request) && flags_of_write(file, rw_flags_of(request)) & O_DSYNC);
    return syncs && stops_before_sync(thread, disk, file.fd, file.status);
}

// io_submit(context, count, array of pointers to requests)
inline void on_io_submit(Thread& thread) {
    AioContext& context = aio_context_of(thread);
    auto addresses = load_array<Word>(thread, thread.argument(2), thread.argument(1));
    Disk* disk = disk_of(thread.node());
    if (disk && !addresses.empty() && delays_submission(thread, *disk, load<iocb>(thread, addresses[0]))) return;
    int64_t count = 0;
    try {
        for (Word address : addresses) {
            submit(thread, context, address);
            count++;
        }
    } catch (SyscallError) {
        if (!count) throw;  // As on Linux, only an error in the first request fails the call.
    }
    set_result(thread, count);
    yield_thread(thread);
}

// Completing

inline void wake_aio_waiters(const Process& process, Word id) {
    for (Thread& thread : process.node.threads)
        if (&thread.process == &process && thread.wait && thread.wait->aio_context == id) thread.wait->is_woken = true;
}

// Completes the requests that are due, and returns the time of the next one.
inline Time complete_aio_requests(Node& node) {
    Time next = never;
    for (Process& process : node.processes)
        for (auto& [id, context] : process.aio_contexts) {
            while (!context.pending.empty() && context.pending.begin()->first <= now()) {
                AioRequest request = std::move(context.pending.extract(context.pending.begin()).mapped());
                if (request.finish) request.finish();
                context.events.push_back(request.event);
                if (request.event_fd) eventfd_write(*request.event_fd, 1);
                wake_aio_waiters(process, id);
            }
            if (!context.pending.empty()) next = std::min(next, context.pending.begin()->first);
        }
    return next;
}

// Complete io_getevents(context, min_events, max_events, events, timeout) with the events that are available.
inline void return_events(Thread& thread) {
    std::vector<io_event>& events = aio_context_of(thread).events;
    size_t count = std::min<size_t>(events.size(), thread.argument(2));
    store_bytes(thread, thread.argument(3), {reinterpret_cast<char*>(events.data()), count * sizeof(io_event)});
    events.erase(events.begin(), events.begin() + count);
    set_result(thread, count);
}

// Return from io_getevents when enough requests are complete, or at the deadline.
inline void await_aio_events(Thread& thread, Deadline deadline) {
    if (aio_context_of(thread).events.size() >= thread.argument(1)) return return_events(thread);
    Wait& wait = block(thread);
    wait.deadline = deadline;
    wait.restart = Restart::with_time_left;
    wait.aio_context = thread.argument(0);
    wait.on_ready = [](Thread& thread, Wait& wait) { await_aio_events(thread, wait.deadline); };
    wait.on_timeout = [](Thread& thread, Wait&) { return_events(thread); };
}

inline void on_io_getevents(Thread& thread) {
    int64_t min_events = thread.argument(1), max_events = thread.argument(2);
    if (min_events < 0 || max_events < min_events) throw SyscallError{EINVAL};
    Time timeout = load_time(thread, thread.argument(4));
    if (min_events && timeout) return await_aio_events(thread, deadline_after(timeout));
    if (!aio_context_of(thread).events.empty()) note_progress(thread);
    return_events(thread);
    if (is_spinning(thread)) yield_thread(thread);
}

// io_destroy(context) waits until no request is pending.
inline void on_io_destroy(Thread& thread) {
    Word id = thread.argument(0);
    if (!aio_context_of(thread).pending.empty()) {
        Wait& wait = block(thread);
        wait.restart = Restart::uninterruptible;
        wait.aio_context = id;
        wait.on_ready = [](Thread& thread, Wait&) { on_io_destroy(thread); };
        return;
    }
    thread.process.aio_contexts.erase(id);
    wake_aio_waiters(thread.process, id);
    // munmap(address, size) frees the ring, whose address is already the first argument.
    execute(thread, SYS_munmap, {{1, page_size}});
}

}  // namespace tracer
