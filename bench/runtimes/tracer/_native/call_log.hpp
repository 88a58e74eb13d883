// Logs all nodes' system calls and input files for ../call_log.py. Logging does not affect the run.
#pragma once
#include "tracee.hpp"

namespace tracer {

// FNV-1a. Unlike std::hash, it is the same with every compiler.
inline uint32_t hash_of(std::string_view bytes) {
    uint32_t hash = 0x811c9dc5;
    for (unsigned char byte : bytes) hash = (hash ^ byte) * 0x1000193;
    return hash;
}

class CallLog {
public:
    // Create the log files in the working directory.
    void open() {
        constexpr int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC;
        calls_ = Descriptor(::open(".calls", flags, 0600));
        paths_ = Descriptor(::open(".paths", flags, 0600));
    }

    void close() { flush(); }

    // `data_hash` is a hash of the bytes that the call writes.
    void add_call(const Thread& thread, uint32_t data_hash) {
        Time time_delta = now() - std::exchange(last_time_, now());
        pid_t id = isolation->virtual_id(thread.id);
        buffer_.push_back({time_delta, data_hash, uint16_t(thread.node().number), uint16_t(thread.call()), id});
        count_++;
        if (buffer_.size() == batch_size) flush();
    }

    // Log a file that a program opens or executes, once. A leading plus sign marks a server's file.
    void add_path(const Thread& thread, const std::string& real_path) {
        // A virtual path, like a virtual id, is the one that programs see. It is the same in every run.
        std::string path = path_outside_container(isolation->virtual_path(real_path));
        if (path[0] != '/') return;
        if (thread.node().suspension.is_server) path.insert(0, "+");
        if (logged_paths_.insert(path).second) write_all(*paths_, {path.c_str(), path.size() + 1});
    }

    bool is_full() const { return count_ >= max_calls; }

private:
    // `max_calls` limits the file to 100 MB.
    static constexpr size_t batch_size = 4096, max_calls = 5'000'000;

    struct __attribute__((packed)) Entry {
        Time time_delta;  // the time since the previous entry; deltas compress well
        uint32_t data_hash;
        uint16_t node, call;
        pid_t thread;
    };

    Descriptor calls_, paths_;
    std::vector<Entry> buffer_;
    std::set<std::string> logged_paths_;
    size_t count_ = 0;
    Time last_time_ = 0;

    void flush() {
        write_all(*calls_, {reinterpret_cast<char*>(buffer_.data()), buffer_.size() * sizeof(Entry)});
        buffer_.clear();
    }
};

inline CallLog call_log;

// Hash the first bytes that a call writes; 0 for other calls. Log output is skipped, because it may contain host paths.
inline uint32_t hash_of_written(const Thread& thread) {
    constexpr size_t max_size = 4096;
    Word call = thread.call(), descriptor = thread.argument(0);
    // A networked node's standard output goes to its log too. Other nodes send their messages through it.
    if (descriptor == STDERR_FILENO || (descriptor == STDOUT_FILENO && thread.node().is_on_network)) return 0;
    try {
        iovec first{reinterpret_cast<void*>(thread.argument(1)), thread.argument(2)};
        if (call == SYS_writev && thread.argument(2))
            first = load<iovec>(thread, thread.argument(1));
        else if (call != SYS_write && call != SYS_sendto)
            return 0;
        auto bytes = load_array<char>(thread, Word(first.iov_base), std::min(first.iov_len, max_size));
        return hash_of({bytes.data(), bytes.size()}) + first.iov_len;
    } catch (SyscallError) {
        return 0;
    }
}

// Calls that take no virtual time, such as open and stat, are skipped. Their number depends on search paths, and so
// differs between otherwise identical runs.
inline void log_call(const Thread& thread, Time duration) {
    if (duration && !call_log.is_full()) call_log.add_call(thread, hash_of_written(thread));
}

}  // namespace tracer
