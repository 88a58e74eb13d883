// Finds the linearization of a string whose texts are written once. The method is that of specialized/strings.py.
//
// For example, a read of "abc" after put "a", append "b" and append "c" shows the order of these three writes.
//
// The responses force one order. This code builds it without looking for contradictions, and the verifier accepts or
// rejects it. If no order is found here, the Python engine checks the string and names the anomaly.
#pragma once

#include <algorithm>
#include <string_view>
#include <tuple>
#include <vector>

#include "verify.hpp"

namespace splitbrain {

// A history's columns without failures, grouped by key. `texts` are its values; value 0 is None.
struct StringHistory {
    const uint8_t* outcome;
    // `f` (the operation name), `input` and `output` index `texts`. `call` and `ret` are event positions.
    const int32_t *f, *input, *output, *call, *ret, *rows;
    std::vector<std::string_view> texts;

    // Reads the operations of one key. Returns false if a relevant response is not a string.
    bool read(int32_t begin, int32_t size, StringColumns& columns, Meter& meter) const {
        columns.times = {size, call + begin, ret + begin};
        columns.kind.resize(size);
        columns.written.resize(size);
        columns.observed.resize(size);
        for (int32_t i = 0, row = begin; i < size; ++i, ++row) {
            meter.poll_limits();
            // One key's texts are scattered over the memory, so fetch them ahead.
            constexpr int32_t lookahead = 16;
            if (i + lookahead < size) {
                __builtin_prefetch(&texts.at(input[row + lookahead]));
                __builtin_prefetch(&texts.at(output[row + lookahead]));
            }
            const std::string_view name = texts.at(f[row]);
            const auto kind = name == "get" ? columns.get : name == "put" ? columns.put : columns.append;
            columns.kind[i] = kind;
            columns.written[i] = texts.at(input[row]);
            if (kind != columns.get) __builtin_prefetch(columns.written[i].data());
            // Only an ok (0) get, or an ok append with an output, shows the string.
            if (outcome[row] != 0 || kind == columns.put || (kind == columns.append && !output[row])) continue;
            columns.observed[i] = texts.at(output[row]);
            if (!columns.observed[i].data()) return false;  // A value that is not a string has a null view.
            __builtin_prefetch(columns.observed[i].data());
        }
        return true;
    }
};

class StringChecker {
public:
    StringChecker(const StringColumns& columns, Meter& meter)
        : columns_(columns), times_(columns.times), meter_(meter) {}

    // Whether each text is nonempty and written only once. Must be called before `run`.
    bool applies() {
        constexpr uint64_t bytes_per_operation = 96;  // an estimate of the peak
        meter_.check_memory(bytes_per_operation * static_cast<uint64_t>(times_.size));
        return index_texts();
    }

    // Builds `order`, and returns whether it is a verified linearization.
    bool run() {
        // Greedy splitting can fail if one text is a prefix of another, so also try from the end.
        for (const bool forward : {true, false})
            if (build_order(forward) && is_linearization(columns_, order, meter_)) return true;
        return false;
    }

    std::vector<int32_t> order;

private:
    using Text = std::string_view;
    static constexpr int32_t no_operation = -1;

    // A put, with the appends to its text and the reads of these strings. The last block has no put.
    // A block's index is that of its put. `longest` is the longest of its strings that was read.
    struct Block {
        Text longest;
        int32_t first_return = never, last_call = -1;
    };

    // The block of an operation, and the length of the string after it.
    struct Version {
        int32_t block = no_operation;
        size_t length = 0;
    };

    // False if a text is empty or written twice.
    bool index_texts() {
        size_t slots = 4;
        while (slots < 2 * static_cast<size_t>(times_.size)) slots *= 2;
        writers_ = filled_vector<int32_t>(slots, no_operation, meter_);
        for (int32_t i = 0; i < times_.size; ++i) {
            if (columns_.kind[i] == StringColumns::get) continue;
            const Text text = columns_.written[i];
            if (text.empty() || std::exchange(writer_of(text), i) != no_operation) return false;
            const auto at = std::lower_bound(lengths_.begin(), lengths_.end(), text.size(), std::greater<>());
            if (at == lengths_.end() || *at != text.size()) lengths_.insert(at, text.size());
        }
        return true;
    }

    int32_t& writer_of(Text text) {
        meter_.poll_limits();
        const size_t mask = writers_.size() - 1;
        size_t at = std::hash<Text>()(text) & mask;
        while (writers_[at] != no_operation && columns_.written[writers_[at]] != text) at = (at + 1) & mask;
        return writers_[at];
    }

    // Cuts the longest possible text off one end of the string, and returns its writer.
    int32_t strip_text(Text& string, bool forward) {
        for (const size_t length : lengths_) {
            if (length > string.size()) continue;
            const int32_t writer = writer_of(string.substr(forward ? 0 : string.size() - length, length));
            if (writer == no_operation) continue;
            string = string.substr(forward ? length : 0, string.size() - length);
            return writer;
        }
        return no_operation;
    }

    // Returns the put that starts the string, `times_.size` if none does, or `no_operation` if it cannot be split.
    int32_t block_of(Text string, bool forward) {
        if (string.empty()) return times_.size;
        int32_t first = strip_text(string, forward);
        while (!forward && first != no_operation && !string.empty()) first = strip_text(string, forward);
        return first == no_operation || columns_.kind[first] == StringColumns::put ? first : times_.size;
    }

    // Builds `order`. Returns false if a response cannot be split into written texts.
    bool build_order(bool forward) {
        std::vector<Block> blocks = filled_vector(static_cast<size_t>(times_.size) + 1, Block{}, meter_);
        std::vector<Version> versions = filled_vector(times_.size, Version{}, meter_);
        // Assign each response to its block.
        for (int32_t i = 0; i < times_.size; ++i) {
            const Text observed = columns_.observed[i];
            if (!observed.data()) continue;
            const int32_t block = block_of(observed, forward);
            if (block == no_operation) return false;
            versions[i] = {block, observed.size()};
            if (observed.size() > blocks[block].longest.size()) blocks[block].longest = observed;
        }
        // Split each block's longest string into its texts, which gives each writer its place in the block.
        for (int32_t block = 0; block <= times_.size; ++block)
            for (Text rest = blocks[block].longest; !rest.empty();) {
                const size_t length_before = rest.size();
                const int32_t writer = strip_text(rest, forward);
                if (writer == no_operation) return false;
                versions[writer] = {block, forward ? blocks[block].longest.size() - rest.size() : length_before};
            }
        sort_operations(blocks, versions);
        return true;
    }

    // Orders the blocks by time, and each block by string length, with a write before its reads.
    void sort_operations(std::vector<Block>& blocks, std::vector<Version>& versions) {
        order.clear();
        blocks.back().first_return = -1;  // The block of the initial, empty string comes first.
        for (int32_t i = 0; i < times_.size; ++i) {
            if (versions[i].block == no_operation) {  // a write that was never read, or a pending read
                if (times_.pending(i)) continue;
                versions[i].block = i;
            }
            Block& block = blocks[versions[i].block];
            block.first_return = std::min(block.first_return, times_.ret[i]);
            block.last_call = std::max(block.last_call, times_.call[i]);
            order.push_back(i);
        }
        // As in Gibbons & Korach's check, a block's time is the earlier of its first return and its last call.
        const auto sort_key = [&](int32_t i) {
            const auto [number, length] = versions[i];
            const Block& block = blocks[number];
            return std::tuple(std::min(block.first_return, block.last_call), number, length,
                              columns_.kind[i] == StringColumns::get);
        };
        std::stable_sort(order.begin(), order.end(), [&](int32_t x, int32_t y) {
            meter_.poll_limits();
            return sort_key(x) < sort_key(y);
        });
    }

    const StringColumns& columns_;
    const Times& times_;
    Meter& meter_;
    std::vector<int32_t> writers_;  // hash table of operations, keyed by the text that they write
    std::vector<size_t> lengths_;   // of all texts, the longest first
};

}  // namespace splitbrain
