// Opens named pipes. On Linux, the call waits until the other end is opened too. Here it succeeds at once, and the
// thread then waits in the tracer.
#pragma once
#include "names.hpp"

namespace tracer {

// Wake-up descriptors for threads that wait for a FIFO to be opened in a given mode. Closing one wakes its thread.
inline std::map<std::pair<Inode, int>, std::vector<Descriptor>> fifo_waiters;

// Other pipes have paths too, such as /dev/stdout, but opening those never waits.
inline bool is_named_pipe(const struct stat& file) {
    // All unnamed pipes are on one device, which a new pipe reveals.
    struct stat unnamed;
    return S_ISFIFO(file.st_mode) && fstat(*Pipe().reader, &unnamed) == 0 && file.st_dev != unnamed.st_dev;
}

inline bool has_other_end(const Descriptor& end, int mode) {
    if (mode == O_WRONLY) return !end.has_hangup_or_error();  // A pipe without readers polls as an error.
    char byte;
    return unread_bytes(end) || read(*end, &byte, 1) < 0;  // an empty pipe without writers gives 0
}

inline void await_other_end(Thread& thread, Inode pipe, int mode, Word descriptor) {
    Pipe wakeup;
    fifo_waiters[{pipe, mode == O_RDONLY ? O_WRONLY : O_RDONLY}].push_back(std::move(wakeup.writer));
    Wait& wait = block(thread);
    wait.watches.push_back({std::move(wakeup.reader), POLLIN});
    wait.on_signal = [=](Thread& thread, Wait& wait) {
        inject_after_call(thread, SYS_close, {descriptor});
        interrupt(thread, wait);
    };
}

// Perform an open or openat if it names a FIFO, and return whether it does.
inline bool try_open_named_pipe(Thread& thread, const std::string& given_path) {
    if (thread.call() == SYS_creat) return false;
    // The indices of the path and the directory in openat(directory, path, flags) or open(path, flags).
    PathArguments indices = thread.call() == SYS_openat ? PathArguments{1, 0} : PathArguments{0};
    int flags = thread.argument(indices.path + 1), mode = flags & O_ACCMODE;
    std::string path = path_for_tracer(thread, indices, given_path);
    struct stat file;
    if (flags & O_PATH || stat(path.c_str(), &file) < 0 || !is_named_pipe(file)) return false;
    bool may_wait = !(flags & O_NONBLOCK) && mode != O_RDWR;
    int descriptor;
    {  // A non-blocking open for writing fails without a reader.
        Descriptor reader(may_wait && mode == O_WRONLY ? open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1);
        descriptor = execute(thread, thread.call(), {{indices.path + 1, Word(flags | O_NONBLOCK)}});
    }
    if (descriptor < 0) return true;
    Inode pipe{file.st_dev, file.st_ino};
    // Wake the threads that have waited for this end.
    if (mode != O_WRONLY) fifo_waiters.erase({pipe, O_RDONLY});
    if (mode != O_RDONLY) fifo_waiters.erase({pipe, O_WRONLY});
    Descriptor end = copy_fd(thread, descriptor);
    if (may_wait && !has_other_end(end, mode)) await_other_end(thread, pipe, mode, descriptor);
    fcntl(*end, F_SETFL, flags);  // removes the added O_NONBLOCK
    return true;
}

}  // namespace tracer
