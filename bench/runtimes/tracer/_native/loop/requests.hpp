// Sends requests to the tracer's process, and reads its replies. ../server.hpp is the other side.
#pragma once
#include "../server.hpp"
#include "functions.hpp"

namespace bench {

using tracer::Command;
using tracer::SliceEnd;

struct Reply : tracer::Reply {
    std::string output, warnings, woken;  // `woken` lists the other nodes that have become runnable

    // Convert to a Python tuple (`Reply` in ../_tracer.pyi).
    Ref fields() const {
        return tuple_of(time, next, status, int64_t(slice_end), bool(is_closed), bool(was_preempted), bool(has_written),
                        int64_t(bug_signal), std::string_view(output), std::string_view(warnings));
    }
};

class Requests {
public:
    // Python keeps ownership of the descriptors. `choose_processor` returns a CPU number, and `fail` raises an error.
    Requests(int socket, int replies, Ref choose_processor, Ref fail)
        : socket_(socket), replies_(replies), choose_processor_(std::move(choose_processor)), fail_(std::move(fail)) {}

    int socket() const { return socket_; }

    // Send a request, and return its reply. The tracer may first ask its own questions, marked `SliceEnd::query`, such
    // as whether to start a fault. `on_query` receives each with the node's time, and returns the response.
    //
    // Ctrl-C or an exception in `on_query` abandons the exchange, and all later requests fail. Otherwise the tracer
    // could take the next request for a response, and both sides would wait forever.
    template <class Handler>
    Reply query(tracer::Request request, const std::string& data, Handler on_query) {
        if (is_in_exchange_) call(fail_, /* has_exited */ false);
        // Periodically choose the CPU that the tracer pins itself to. After `close`, the socket is -1, and this call
        // throws "the tracer is closed".
        if (count_++ % requests_per_cpu_choice == 0 || socket_ < 0) processor_ = call(choose_processor_).as<int64_t>();
        request.processor = processor_;
        request.size = data.size();
        is_in_exchange_ = true;
        send_all(tracer::bytes_of(request) + data);
        Reply reply = next_reply();
        for (; reply.slice_end == SliceEnd::query; reply = next_reply()) {
            std::string response = on_query(reply.output, reply.time);
            send_all(tracer::bytes_of(uint64_t{response.size()}) + response);
        }
        is_in_exchange_ = false;
        return reply;
    }

    Reply query(const tracer::Request& request, const std::string& data) {
        return query(request, data, [](const std::string&, Time) { return std::string(); });
    }

    void close() {
        socket_ = replies_ = -1;
        choose_processor_ = Ref();
        fail_ = Ref();
    }

private:
    static constexpr uint64_t requests_per_cpu_choice = 500;

    int socket_, replies_;
    Ref choose_processor_, fail_;
    uint64_t count_ = 0;
    int64_t processor_ = 0;
    bool is_in_exchange_ = false;

    // Run a blocking call without the GIL, and run Python's signal handlers when it is interrupted.
    template <class Call>
    static ssize_t blocking(Call system_call) {
        for (;; handle_signals()) {
            PyThreadState* state = PyEval_SaveThread();
            ssize_t count = system_call();
            PyEval_RestoreThread(state);  // keeps errno
            if (count >= 0 || errno != EINTR) return count;
        }
    }

    // If the tracer has ended, the missing reply shows it.
    void send_all(std::string_view rest) const {
        while (!rest.empty()) {
            ssize_t count = blocking([&] { return send(socket_, rest.data(), rest.size(), MSG_NOSIGNAL); });
            if (count < 0 && (errno == EPIPE || errno == ECONNRESET)) return;
            rest.remove_prefix(or_raise(count));
        }
    }

    std::string receive(size_t size) const {
        std::string bytes(size, 0);
        for (size_t received = 0; received < size;) {
            ssize_t count =
                or_raise(blocking([&] { return read(replies_, bytes.data() + received, size - received); }));
            if (!count) call(fail_, /* has_exited */ true);
            received += count;
        }
        return bytes;
    }

    Reply next_reply() const {
        auto header = tracer::value_at<tracer::Reply>(receive(sizeof(tracer::Reply)), 0);
        return {header, receive(header.output_size), receive(header.warnings_size), receive(header.woken_size)};
    }
};

}  // namespace bench
