// Checks registers with uniquely written values, in linear time.
//
// For example, in the sequential history `write 1, write 2, read -> 1`, the register must hold 1 from the first write
// until the read, but must hold 2 at some instant in between. Comparing such periods (zones) needs no search.
//
// This extends Gibbons & Korach, "Testing shared memories" (SIAM J. Comput. 1997), section 4, to successful
// compare-and-sets. A block consists of a blind write (or the initial value), the chain of compare-and-sets that
// follows it, and the reads of these values. No value is written again, so its internal order is forced, and no other
// write can interrupt it: for example, `write 1, read -> 1, cas 1 3, read -> 3`.
//
// A block's zone is the interval between its first return and its last call. If the return comes first, the block is
// forward: it holds the register throughout the zone. Otherwise it is backward, and needs only one instant in the zone.
// The history is linearizable if and only if each block is internally consistent, no two forward blocks overlap, and no
// backward block lies inside a forward one.
//
// This gives only the verdict. counterexample/zone_conflicts.py lists the conflicts, and tolerates repeated values.
//
// A pending operation has an unknown outcome. `failed_cas` is a compare-and-set that returned false. Those are
// inserted last, into the order of the blocks.
#pragma once

#include <algorithm>
#include <tuple>
#include <vector>

#include "columns.hpp"
#include "meter.hpp"
#include "timeline.hpp"

namespace splitbrain {

enum class ZonesOutcome : int { valid = 0, invalid = 1, inapplicable = 2 };

class Zones {
public:
    Zones(const Register& columns, Meter& meter) : columns_(columns), times_(columns.times), meter_(meter) {}

    // Checks the register, and fills `order` if it is valid. Inapplicable if a value is written twice, a
    // compare-and-set keeps its value, or one that returned false fits nowhere in the order.
    ZonesOutcome run() {
        constexpr uint64_t bytes_per_operation = 36, bytes_per_value = 20;  // estimates of the peak
        meter_.check_memory(bytes_per_operation * static_cast<uint64_t>(times_.size) +
                            bytes_per_value * static_cast<uint64_t>(columns_.values));
        if (!find_writers()) return ZonesOutcome::inapplicable;
        group_readers();
        include_pending();
        if (!link_cas_chains() || !build_blocks() || !arrange_blocks()) return ZonesOutcome::invalid;
        if (!failed_cas_.empty() && !insert_failed_cas()) return ZonesOutcome::inapplicable;
        return ZonesOutcome::valid;
    }

    std::vector<int32_t> order;

private:
    static constexpr int32_t no_operation = -1;

    struct Block {
        int32_t root;  // its first value
        int32_t first_return, last_call;

        bool is_forward() const { return first_return < last_call; }
        int32_t start() const { return std::min(first_return, last_call); }
    };

    bool writes(int32_t i) const { return columns_.kind[i] == write || columns_.kind[i] == cas; }
    bool took_effect(int32_t i) const { return !times_.pending(i) || included_[i]; }

    bool find_writers() {
        writer_ = filled_vector<int32_t>(columns_.values, no_operation, meter_);
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (i && times_.call[i] < times_.call[i - 1]) return false;  // The later steps rely on call order.
            if (columns_.kind[i] == failed_cas && !times_.pending(i)) failed_cas_.push_back(i);
            if (!writes(i)) continue;
            const int32_t value = columns_.written[i];
            if (writer_[value] != no_operation || value == columns_.initial) return false;
            if (columns_.kind[i] == cas && columns_.expected[i] == value) return false;
            writer_[value] = i;
        }
        return true;
    }

    // Groups the completed reads by value, each group in call order.
    void group_readers() {
        first_reader_ = filled_vector<int32_t>(static_cast<size_t>(columns_.values) + 1, 0, meter_);
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (columns_.kind[i] == read && !times_.pending(i)) ++first_reader_[columns_.expected[i] + 1];
        }
        std::vector<int32_t> next_offset;
        next_offset.reserve(columns_.values);
        for (int32_t value = 0; value < columns_.values; ++value) {
            meter_.poll_limits();
            next_offset.push_back(first_reader_[value]);
            first_reader_[value + 1] += first_reader_[value];
        }
        readers_ = filled_vector<int32_t>(first_reader_[columns_.values], 0, meter_);
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (columns_.kind[i] == read && !times_.pending(i)) readers_[next_offset[columns_.expected[i]]++] = i;
        }
    }

    // A pending operation counts as having taken effect if its value was seen by an operation that did.
    void include_pending() {
        included_ = filled_vector<bool>(times_.size, false, meter_);
        std::vector<int32_t> observed;
        for (int32_t value = 0; value < columns_.values; ++value) {
            meter_.poll_limits();
            if (first_reader_[value] < first_reader_[value + 1]) observed.push_back(value);
        }
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (columns_.kind[i] == cas && !times_.pending(i)) observed.push_back(columns_.expected[i]);
        }
        while (!observed.empty()) {
            meter_.poll_limits();
            const int32_t writer = writer_[observed.back()];
            observed.pop_back();
            if (writer == no_operation || !times_.pending(writer) || included_[writer]) continue;
            included_[writer] = true;
            if (columns_.kind[writer] == cas) observed.push_back(columns_.expected[writer]);
        }
    }

    // Returns false if a value was seen but never written, or if two compare-and-sets replaced it.
    bool link_cas_chains() {
        cas_from_ = filled_vector<int32_t>(columns_.values, no_operation, meter_);
        for (int32_t value = 0; value < columns_.values; ++value) {
            meter_.poll_limits();
            const bool observed = first_reader_[value] < first_reader_[value + 1];
            if (observed && writer_[value] == no_operation && value != columns_.initial) return false;
        }
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (columns_.kind[i] != cas || !took_effect(i)) continue;
            const int32_t value = columns_.expected[i];
            if (cas_from_[value] != no_operation || (writer_[value] == no_operation && value != columns_.initial))
                return false;
            cas_from_[value] = i;
            ++unvisited_cas_;
        }
        return true;
    }

    bool build_blocks() {
        blocks_.reserve(static_cast<size_t>(columns_.values));
        Block block{columns_.initial, -1, -1};  // The initial value is written at position -1.
        if (!compute_zone(block)) return false;
        if (block.last_call >= 0) blocks_.push_back(block);  // only if an operation saw the initial value
        for (int32_t i = 0; i < times_.size; ++i) {
            meter_.poll_limits();
            if (columns_.kind[i] != write || !took_effect(i)) continue;
            block = {columns_.written[i], times_.ret[i], times_.call[i]};
            if (!compute_zone(block)) return false;
            blocks_.push_back(block);
        }
        return unvisited_cas_ == 0;  // Any others form a cycle, in which each needs another's value.
    }

    // Computes the block's `first_return` and `last_call`. Returns false if its forced order violates real time.
    bool compute_zone(Block& block) {
        for (int32_t value = block.root;;) {
            const int32_t latest_call = block.last_call;
            for (int32_t k = first_reader_[value]; k < first_reader_[value + 1]; ++k) {
                meter_.poll_limits();
                const int32_t reader = readers_[k];
                if (times_.ret[reader] < latest_call) return false;
                block.first_return = std::min(block.first_return, times_.ret[reader]);
                block.last_call = std::max(block.last_call, times_.call[reader]);
            }
            meter_.poll_limits();
            const int32_t successor = cas_from_[value];
            if (successor == no_operation) return true;
            if (times_.ret[successor] < block.last_call) return false;
            block.first_return = std::min(block.first_return, times_.ret[successor]);
            block.last_call = std::max(block.last_call, times_.call[successor]);
            value = columns_.written[successor];
            --unvisited_cas_;
        }
    }

    // Emits the blocks by start position. A backward block that starts inside a forward one goes after it. Returns
    // false if two blocks conflict.
    bool arrange_blocks() {
        sort_blocks();
        order.reserve(times_.size);
        int32_t forward_end = -2;  // the end of the latest forward block; initially before all positions
        std::vector<int32_t> deferred;
        for (int32_t number : by_start_) {
            meter_.poll_limits();
            const Block& block = blocks_[number];
            // The block starts after the forward zone; or has a return inside it, which is a conflict; or can follow
            // it.
            if (block.start() > forward_end || (block.start() == forward_end && block.is_forward())) {
                emit(deferred);
                if (block.is_forward()) forward_end = block.last_call;
                emit(block);
            } else if (block.first_return < forward_end) {
                return false;
            } else {
                deferred.push_back(number);
            }
        }
        emit(deferred);
        return true;
    }

    void sort_blocks() {
        const int64_t max_position = last_position(times_, meter_) + int64_t{1};
        by_start_ = filled_vector<int32_t>(blocks_.size(), 0, meter_);
        // A counting sort pays off only if the positions are dense: up to about 8 per operation.
        if (max_position <= 8 * static_cast<int64_t>(times_.size) + 64 && sort_by_counting(max_position)) return;
        for (size_t i = 0; i < blocks_.size(); ++i) by_start_[i] = static_cast<int32_t>(i);
        std::sort(by_start_.begin(), by_start_.end(), [this](int32_t x, int32_t y) {
            meter_.poll_limits();
            const auto key = [](const Block& block, int32_t number) {
                // At equal positions, calls come before returns.
                return std::tuple(block.start(), block.is_forward(), block.first_return, number);
            };
            return key(blocks_[x], x) < key(blocks_[y], y);
        });
    }

    // Returns false if two blocks have the same start.
    bool sort_by_counting(int64_t max_position) {
        std::vector<int32_t> block_at =
            filled_vector<int32_t>(static_cast<size_t>(max_position) + 1, no_operation, meter_);
        for (size_t i = 0; i < blocks_.size(); ++i) {
            meter_.poll_limits();
            int32_t& slot = block_at[blocks_[i].start() + 1];  // The initial value's block starts at -1.
            if (slot != no_operation) return false;
            slot = static_cast<int32_t>(i);
        }
        size_t count = 0;
        for (int32_t number : block_at) {
            meter_.poll_limits();
            if (number != no_operation) by_start_[count++] = number;
        }
        return true;
    }

    void emit(std::vector<int32_t>& numbers) {
        for (int32_t number : numbers) emit(blocks_[number]);
        numbers.clear();
    }

    void emit(const Block& block) {
        if (block.root != columns_.initial) order.push_back(writer_[block.root]);
        for (int32_t value = block.root;; value = columns_.written[cas_from_[value]]) {
            meter_.poll_limits();
            for (int32_t k = first_reader_[value]; k < first_reader_[value + 1]; ++k) order.push_back(readers_[k]);
            if (cas_from_[value] == no_operation) return;
            order.push_back(cas_from_[value]);
        }
    }

    // Inserts each compare-and-set that returned false at its earliest legal index in the order. Returns false if one
    // does not fit, although a different order might admit it.
    bool insert_failed_cas() {
        const size_t size = order.size();
        const auto end_index = static_cast<int32_t>(size);
        std::vector<std::pair<int32_t, int32_t>> returned;  // (return position, next index in `order`)
        // Per value: the range of indices in `order` before which the register holds it.
        std::vector<int32_t> held_until = filled_vector<int32_t>(columns_.values, 0, meter_);
        std::vector<int32_t> held_from = filled_vector<int32_t>(columns_.values, end_index + 1, meter_);
        int32_t value = columns_.initial;
        held_from[value] = 0;
        for (int32_t i = 0; i < end_index; ++i) {
            meter_.poll_limits();
            const int32_t operation = order[i];
            if (!times_.pending(operation)) returned.emplace_back(times_.ret[operation], i + 1);
            if (!writes(operation)) continue;
            held_until[value] = i;
            value = columns_.written[operation];
            held_from[value] = i + 1;
        }
        held_until[value] = end_index;
        std::sort(returned.begin(), returned.end(), [this](auto& x, auto& y) {
            meter_.poll_limits();
            return x < y;
        });
        std::vector<std::pair<int32_t, int32_t>> insertions;  // (index in `order`, operation)
        std::vector<int32_t> by_return(failed_cas_);
        std::sort(by_return.begin(), by_return.end(), [this](int32_t x, int32_t y) {
            meter_.poll_limits();
            return times_.ret[x] < times_.ret[y];
        });
        std::vector<int32_t> index_of = filled_vector<int32_t>(times_.size, 0, meter_);
        size_t next = 0, next_failed = 0;
        int32_t earliest = 0;
        for (int32_t operation : failed_cas_) {
            meter_.poll_limits();
            // It must follow every operation that returned before its call, including the ones inserted here.
            for (; next < returned.size() && returned[next].first < times_.call[operation]; ++next)
                earliest = std::max(earliest, returned[next].second);
            for (; next_failed < by_return.size() && times_.ret[by_return[next_failed]] < times_.call[operation];
                 ++next_failed)
                earliest = std::max(earliest, index_of[by_return[next_failed]]);
            // It returned false, so it cannot go where the register holds its expected value. Skip that range.
            const int32_t rejected = columns_.expected[operation];
            int32_t index = earliest;
            if (rejected >= 0 && rejected < columns_.values && held_from[rejected] <= index &&
                index <= held_until[rejected])
                index = held_until[rejected] + 1;
            if (index > end_index) return false;
            index_of[operation] = index;
            insertions.emplace_back(index, operation);
        }
        std::stable_sort(insertions.begin(), insertions.end(), [this](auto& x, auto& y) {
            meter_.poll_limits();
            return x.first < y.first;
        });
        return merge(insertions);
    }

    // Inserts the operations before their indices, and returns whether the result respects real time.
    bool merge(const std::vector<std::pair<int32_t, int32_t>>& insertions) {
        std::vector<int32_t> merged;
        merged.reserve(order.size() + insertions.size());
        int32_t latest_call = -1;
        auto add = [&](int32_t operation) {
            meter_.poll_limits();
            if (times_.ret[operation] < latest_call) return false;
            latest_call = std::max(latest_call, times_.call[operation]);
            merged.push_back(operation);
            return true;
        };
        size_t next = 0;
        for (size_t i = 0; i <= order.size(); ++i) {
            for (; next < insertions.size() && static_cast<size_t>(insertions[next].first) == i; ++next)
                if (!add(insertions[next].second)) return false;
            if (i < order.size() && !add(order[i])) return false;
        }
        order = std::move(merged);
        return true;
    }

    const Register& columns_;
    const Times& times_;
    Meter& meter_;
    std::vector<int32_t> writer_, cas_from_;       // per value: its writer, and the compare-and-set that replaced it
    std::vector<int32_t> first_reader_, readers_;  // per value: the offset of its reads in `readers_`
    std::vector<bool> included_;  // per pending operation: whether it took effect
    std::vector<int32_t> failed_cas_;  // compare-and-sets that returned false, in call order
    std::vector<Block> blocks_;
    std::vector<int32_t> by_start_;
    int64_t unvisited_cas_ = 0;
};

}  // namespace splitbrain
