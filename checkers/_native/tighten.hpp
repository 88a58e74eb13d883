// Simplifies a register history without changing its verdict.
#pragma once

#include <algorithm>
#include <numeric>
#include <vector>

#include "columns.hpp"
#include "meter.hpp"

namespace splitbrain {

// First, omits each pending operation whose value no remaining operation can have read. Second, narrows intervals: a
// value with only one possible writer was written before any of its readers returned, and read after that write was
// called. etcd's robustness tests do the same using the write-ahead log; here the history is enough.
// linearizability/prepare.py does it for any model.
//
// For example, a timed-out `write 5` is omitted if no operation can have seen 5. If it is the only write of 5, and a
// read of 5 returns at position 9, the write gets that return too.
//
// A pending operation has an unknown outcome, and returns at `never`. An operation reads the value `expected`, and
// writes the value `written`. `failed_cas` is a compare-and-set that returned false.
class Tightened {
public:
    std::vector<int32_t> kept;       // the remaining operations, in their original order
    std::vector<int32_t> call, ret;  // their narrowed intervals

    Tightened(const Register& columns, Meter& meter) : columns_(columns), times_(columns.times), meter_(meter) {
        constexpr uint64_t bytes_per_operation = 32, bytes_per_value = 16;  // estimates of the peak
        meter.check_memory(bytes_per_operation * static_cast<uint64_t>(times_.size) +
                           bytes_per_value * static_cast<uint64_t>(columns.values));
        keep_observed();
        call_.reserve(times_.size);
        ret_.reserve(times_.size);
        for (int32_t i = 0; i < times_.size; ++i) {
            meter.poll_limits();
            call_.push_back(times_.call[i]);
            ret_.push_back(times_.ret[i]);
        }
        find_sources();
        lower_returns();
        // Inconsistent intervals prove a violation. Keep the original ones then, so that the engine reports it.
        const bool is_consistent = raise_calls() && are_intervals_valid();
        kept.reserve(times_.size);
        call.reserve(times_.size);
        ret.reserve(times_.size);
        for (int32_t i = 0; i < times_.size; ++i) {
            meter.poll_limits();
            if (!keep_[i]) continue;
            kept.push_back(i);
            call.push_back(is_consistent ? call_[i] : times_.call[i]);
            ret.push_back(is_consistent ? ret_[i] : times_.ret[i]);
        }
    }

private:
    static constexpr int32_t no_operation = -1;

    bool reads(int32_t i) const { return columns_.kind[i] == read || columns_.kind[i] == cas; }
    bool writes(int32_t i) const { return columns_.kind[i] == write || columns_.kind[i] == cas; }

    // Keeps a pending write only if it was called before a possible observer returned. A failed compare-and-set may
    // have observed any value.
    void keep_observed() {
        keep_ = filled_vector<bool>(times_.size, true, meter_);
        // Per value: the latest return of a reader, and a linked list of its pending writers.
        std::vector<int32_t> last_read_return = filled_vector<int32_t>(columns_.values, -1, meter_);
        std::vector<int32_t> first_writer = filled_vector<int32_t>(columns_.values, no_operation, meter_);
        std::vector<int32_t> next_writer = filled_vector<int32_t>(times_.size, no_operation, meter_);
        int32_t last_failed_cas_return = -1;
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (times_.pending(i)) {
                keep_[i] = false;
                if (!writes(i)) continue;
                next_writer[i] = first_writer[columns_.written[i]];
                first_writer[columns_.written[i]] = i;
            } else if (reads(i)) {
                last_read_return[columns_.expected[i]] =
                    std::max(last_read_return[columns_.expected[i]], times_.ret[i]);
            } else if (columns_.kind[i] == failed_cas) {
                last_failed_cas_return = std::max(last_failed_cas_return, times_.ret[i]);
            }
        }
        // Visit each value's pending writers, and again whenever the value gains a reader.
        std::vector<int32_t> worklist = filled_vector<int32_t>(columns_.values, 0, meter_);
        std::iota(worklist.begin(), worklist.end(), 0);
        while (!worklist.empty()) {
            meter_.poll_limits();
            const int32_t value = worklist.back();
            worklist.pop_back();
            for (int32_t i = first_writer[value]; i != no_operation; i = next_writer[i]) {
                if (keep_[i] || times_.call[i] > std::max(last_read_return[value], last_failed_cas_return)) continue;
                keep_[i] = true;
                // A kept pending compare-and-set is itself a reader, which never returns.
                if (columns_.kind[i] != cas || last_read_return[columns_.expected[i]] == never) continue;
                last_read_return[columns_.expected[i]] = never;
                worklist.push_back(columns_.expected[i]);
            }
        }
    }

    // Maps each read and compare-and-set to the writer of the value that it saw, if that writer is unique.
    void find_sources() {
        constexpr int32_t ambiguous = -2;
        std::vector<int32_t> writer = filled_vector<int32_t>(columns_.values, no_operation, meter_);
        writer[columns_.initial] = ambiguous;  // A read of the initial value needs no writer.
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (keep_[i] && writes(i))
                writer[columns_.written[i]] = writer[columns_.written[i]] == no_operation ? i : ambiguous;
        }
        source_ = filled_vector<int32_t>(times_.size, no_operation, meter_);
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            // The maximum turns `ambiguous` into `no_operation`.
            if (keep_[i] && reads(i) && writer[columns_.expected[i]] != i)
                source_[i] = std::max(writer[columns_.expected[i]], no_operation);
        }
    }

    // Moves each source's return back to the earliest return of its readers.
    void lower_returns() {
        std::vector<int32_t> by_return;
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (source_[i] != no_operation && ret_[i] != never) by_return.push_back(i);
        }
        std::sort(by_return.begin(), by_return.end(), [this](int32_t x, int32_t y) {
            meter_.poll_limits();
            return ret_[x] < ret_[y];
        });
        // In this order no return is lowered twice, and the walk terminates even on cycles.
        for (int32_t operation : by_return)
            for (int32_t i = operation; source_[i] != no_operation && ret_[source_[i]] > ret_[i]; i = source_[i]) {
                meter_.poll_limits();
                ret_[source_[i]] = ret_[i];
            }
    }

    // Moves each call forward to at least its source's call. Returns false if the sources form a cycle.
    bool raise_calls() {
        enum Mark : uint8_t { unvisited, on_path, done };
        std::vector<uint8_t> mark = filled_vector<uint8_t>(times_.size, unvisited, meter_);
        std::vector<int32_t> path;
        for (int32_t start = 0; start < times_.size; ++start) {
            meter_.poll_limits();
            // Follow the chain of sources, then pass the calls back along it.
            int32_t i = start;
            for (; i != no_operation && mark[i] == unvisited; i = source_[i]) {
                meter_.poll_limits();
                mark[i] = on_path;
                path.push_back(i);
            }
            if (i != no_operation && mark[i] == on_path) return false;
            for (; !path.empty(); path.pop_back()) {
                const int32_t operation = path.back();
                if (source_[operation] != no_operation)
                    call_[operation] = std::max(call_[operation], call_[source_[operation]]);
                mark[operation] = done;
            }
        }
        return true;
    }

    bool are_intervals_valid() const {
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (keep_[i] && ret_[i] < call_[i]) return false;
        }
        return true;
    }

    const Register& columns_;
    const Times& times_;
    Meter& meter_;
    std::vector<bool> keep_;
    std::vector<int32_t> source_, call_, ret_;
};

}  // namespace splitbrain
