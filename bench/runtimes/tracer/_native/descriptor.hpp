// The tracer's own file descriptors, and the error that ends the tracer.
#pragma once
#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace tracer {

// A fatal tracer error. Its message is shown to the user.
struct FatalError : std::runtime_error {
    using std::runtime_error::runtime_error;
};

// Return a system call's result. If the call failed, throw `error_message` with the errno text.
template <class Result>
Result check(Result result, std::string_view error_message) {
    if (result < 0) throw FatalError(std::string(error_message) + " (" + std::strerror(errno) + ")");
    return result;
}

// Retry a call that a signal interrupted. The tracer's watchdog timer sends one periodically.
template <class Call>
auto retry_on_eintr(Call call) {
    for (;;)
        if (auto result = call(); result >= 0 || errno != EINTR) return result;
}

inline bool is_ready(int descriptor, short events) {
    pollfd one{descriptor, events, 0};
    return retry_on_eintr([&] { return poll(&one, 1, 0); }) > 0;
}

// Owns a file descriptor, and closes it on destruction. `*descriptor` is its number.
class Descriptor {
public:
    Descriptor() = default;
    explicit Descriptor(int number) : number_(number) {}
    // Share ownership: the descriptor stays open while any owner exists.
    explicit Descriptor(std::shared_ptr<Descriptor> shared) : number_(**shared), shared_(std::move(shared)) {}
    Descriptor(Descriptor&& other) noexcept { *this = std::move(other); }
    Descriptor& operator=(Descriptor&& other) noexcept {
        std::swap(number_, other.number_);
        shared_.swap(other.shared_);
        return *this;
    }
    ~Descriptor() {
        if (number_ >= 0 && !shared_) close(number_);
    }

    explicit operator bool() const { return number_ >= 0; }
    int operator*() const { return number_; }

    bool is_ready(short events) const { return tracer::is_ready(number_, events); }
    bool has_hangup_or_error() const { return is_ready(0); }  // poll reports these without being asked

private:
    int number_ = -1;
    std::shared_ptr<Descriptor> shared_;
};

inline ino_t inode_of(const Descriptor& descriptor) {
    struct stat status;
    check(fstat(*descriptor, &status), "a descriptor cannot be examined");
    return status.st_ino;
}

inline int unread_bytes(const Descriptor& descriptor) {
    int count = 0;
    ioctl(*descriptor, FIONREAD, &count);
    return count;
}

// Run `call` with the descriptor temporarily set to non-blocking.
template <class Call>
auto without_blocking(const Descriptor& descriptor, Call call) {
    int flags = fcntl(*descriptor, F_GETFL);
    fcntl(*descriptor, F_SETFL, flags | O_NONBLOCK);
    auto result = call();
    int error = errno;
    fcntl(*descriptor, F_SETFL, flags);
    errno = error;
    return result;
}

struct Pipe {
    Descriptor reader, writer;

    Pipe() {
        int ends[2];
        check(pipe2(ends, O_CLOEXEC), "a pipe cannot be created");
        reader = Descriptor(ends[0]);
        writer = Descriptor(ends[1]);
    }
};

inline bool write_all(int descriptor, std::string_view bytes) {
    while (!bytes.empty()) {
        ssize_t count = retry_on_eintr([&] { return write(descriptor, bytes.data(), bytes.size()); });
        if (count < 0) return false;
        bytes.remove_prefix(count);
    }
    return true;
}

inline bool write_file(const std::string& path, std::string_view text) {
    Descriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
    return file && write_all(*file, text);
}

// The text of a file; empty if it cannot be read.
inline std::string read_file(const std::string& path) {
    Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    std::string text;
    static char block[1 << 16];
    for (ssize_t count; (count = retry_on_eintr([&] { return read(*file, block, sizeof block); })) > 0;)
        text.append(block, count);
    return text;
}

}  // namespace tracer
