// Decides batches of keys on several threads. Unless the time runs out, the result is the same for any number of them.
#pragma once

#include <stdexcept>

#include "../../splitbrain/support/ordered_tasks.hpp"
#include "keys.hpp"

namespace splitbrain {

struct KeyRows {
    int32_t index, begin, size;
};

class KeyBatches {
public:
    // Adds the decision for one key. It may run on any thread.
    using Decide = std::function<void(KeyRows, Decisions&, Meter&)>;

    // `ends` has the end of each key's rows.
    KeyBatches(const int32_t* ends, int32_t keys, int32_t rows, Decide decide) : decide_(std::move(decide)) {
        for (int32_t key = 0, begin = 0; key < keys; begin = ends[key++]) {
            if (ends[key] < begin || ends[key] > rows)
                throw std::invalid_argument("the rows of a key are out of range");
            if (batches_.empty() || begin - batches_.back().front().begin >= rows_per_batch) batches_.emplace_back();
            batches_.back().push_back({key, begin, ends[key] - begin});
        }
    }

    // Appends the decisions in key order, until a limit is reached.
    // The threads share the memory limit equally. From the first batch that needs more, one thread continues alone.
    void decide(size_t threads, Meter& meter, Decisions& decisions) {
        try {
            decide_remaining(std::max<size_t>(1, std::min(threads, batches_.size())), meter, decisions);
        } catch (const NeedsAllMemory&) {
            decide_remaining(1, meter, decisions);
        }
    }

private:
    static constexpr int32_t rows_per_batch = 4096;  // Smaller tasks are not worth handing to another thread.

    struct NeedsAllMemory {};

    struct BatchResult {
        Decisions decisions;
        StopReason reason = StopReason::none;  // why the remaining keys have no decision
        bool lacked_memory = false;
    };

    void decide_remaining(size_t threads, Meter& meter, Decisions& decisions) {
        const size_t first = next_batch_;
        const uint64_t bytes_per_thread = meter.max_bytes() / threads;
        // Only the calling thread watches the clock and Ctrl-C. It passes a limit on instead of throwing, so that the
        // other threads return the decisions that they have made.
        std::atomic<StopReason> reason{meter.stop_reason()};
        const auto poll = [&] { reason = meter.stop_reason(); };
        const auto produce = [&](Task task) {
            const auto poll_stop = [&] {
                if (task.is_on_calling_thread) poll();
                return task.is_cancelled ? StopReason::stopped : reason.load();
            };
            return decide_batch(batches_[first + task.index], Meter(poll_stop, bytes_per_thread));
        };
        const auto consume = [&](const BatchResult& result) {
            if (result.lacked_memory && threads > 1) throw NeedsAllMemory{};
            decisions.append(result.decisions);
            if (result.reason != StopReason::none) throw LimitReached{result.reason};
            ++next_batch_;
        };
        run_in_order(batches_.size() - first, {threads, poll}, produce, consume);
    }

    BatchResult decide_batch(const std::vector<KeyRows>& batch, Meter meter) const {
        BatchResult result;
        try {
            meter.check_limits();
            for (const KeyRows& key : batch) decide_(key, result.decisions, meter);
        } catch (const LimitReached& reached) {
            result.reason = reached.reason;
        } catch (const std::bad_alloc&) {
            result.reason = StopReason::memory;
        }
        // A search catches `LimitReached` itself, and leaves its key undecided.
        result.lacked_memory = result.reason == StopReason::memory || meter.has_refused_memory();
        return result;
    }

    const Decide decide_;
    std::vector<std::vector<KeyRows>> batches_;
    size_t next_batch_ = 0;
};

}  // namespace splitbrain
