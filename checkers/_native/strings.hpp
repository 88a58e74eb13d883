// Finds the linearization of a string whose texts are written once. The method is that of specialized/strings.py.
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
    const int32_t *f, *input, *output, *call, *ret, *rows;
    std::vector<std::string_view> texts;

    // Reads the operations of one key. Returns false if a relevant response is not a string.
    bool read(int32_t begin, int32_t size, StringColumns& into, Meter& meter) const {
        into.times = {size, call + begin, ret + begin};
        into.does.resize(size), into.written.resize(size), into.found.resize(size);
        for (int32_t i = 0, row = begin; i < size; ++i, ++row) {
            meter.tick();
            const std::string_view name = texts.at(f[row]);
            const auto does = name == "get" ? into.get : name == "put" ? into.put : into.append;
            into.does[i] = does, into.written[i] = texts.at(input[row]);
            if (outcome[row] != 0 || does == into.put || (does == into.append && !output[row])) continue;
            into.found[i] = texts.at(output[row]);
            if (!into.found[i].data()) return false;
            __builtin_prefetch(into.found[i].data());
        }
        return true;
    }
};

class Strings {
public:
    Strings(const StringColumns& given, Meter& meter) : given_(given), times_(given.times), meter_(meter) {}

    // Must be called before `run`.
    bool applies() {
        meter_.hold(uint64_t{96} * static_cast<uint64_t>(times_.size));
        return index_texts();
    }

    // Builds `order`, and returns whether it is a verified linearization.
    bool run() {
        for (const bool forward : {true, false})
            if (arrange(forward) && is_linearization(given_, order, meter_)) return true;
        return false;
    }

    std::vector<int32_t> order;

private:
    using Text = std::string_view;
    static constexpr int32_t nobody = -1;

    // A put, with the appends to its text and the reads of these strings. The last block has no put.
    struct Block {
        Text longest;
        int32_t first = never, last = -1;  // the earliest return and the latest call
    };

    // The block of an operation, and the length of the string after it.
    struct Place {
        int32_t block = nobody;
        size_t length = 0;
    };

    // False if a text is empty or written twice.
    bool index_texts() {
        size_t slots = 4;
        while (slots < 2 * static_cast<size_t>(times_.size)) slots *= 2;
        writers_ = filled<int32_t>(slots, nobody, meter_);
        for (int32_t i = 0; i < times_.size; ++i) {
            if (given_.does[i] == StringColumns::get) continue;
            const Text text = given_.written[i];
            if (text.empty() || std::exchange(writer_of(text), i) != nobody) return false;
            const auto at = std::lower_bound(lengths_.begin(), lengths_.end(), text.size(), std::greater<>());
            if (at == lengths_.end() || *at != text.size()) lengths_.insert(at, text.size());
        }
        return true;
    }

    int32_t& writer_of(Text text) {
        meter_.tick();
        const size_t mask = writers_.size() - 1;
        size_t at = std::hash<Text>()(text) & mask;
        while (writers_[at] != nobody && given_.written[writers_[at]] != text) at = (at + 1) & mask;
        return writers_[at];
    }

    // Cuts the longest possible text off one end of the string, and returns its writer.
    int32_t cut(Text& string, bool forward) {
        for (const size_t length : lengths_) {
            if (length > string.size()) continue;
            const int32_t writer = writer_of(string.substr(forward ? 0 : string.size() - length, length));
            if (writer == nobody) continue;
            string = string.substr(forward ? length : 0, string.size() - length);
            return writer;
        }
        return nobody;
    }

    int32_t block_of(Text string, bool forward) {
        if (string.empty()) return times_.size;
        int32_t first = cut(string, forward);
        while (!forward && first != nobody && !string.empty()) first = cut(string, forward);
        return first == nobody || given_.does[first] == StringColumns::put ? first : times_.size;
    }

    // Builds `order`. Returns false if a response cannot be split into written texts.
    bool arrange(bool forward) {
        std::vector<Block> blocks = filled(static_cast<size_t>(times_.size) + 1, Block{}, meter_);
        std::vector<Place> places = filled(times_.size, Place{}, meter_);
        for (int32_t i = 0; i < times_.size; ++i) {
            const Text found = given_.found[i];
            if (!found.data()) continue;
            const int32_t block = block_of(found, forward);
            if (block == nobody) return false;
            places[i] = {block, found.size()};
            if (found.size() > blocks[block].longest.size()) blocks[block].longest = found;
        }
        for (int32_t block = 0; block <= times_.size; ++block)
            for (Text rest = blocks[block].longest; !rest.empty();) {
                const size_t before = rest.size();
                const int32_t writer = cut(rest, forward);
                if (writer == nobody) return false;
                places[writer] = {block, forward ? blocks[block].longest.size() - rest.size() : before};
            }
        sort(blocks, places);
        return true;
    }

    void sort(std::vector<Block>& blocks, std::vector<Place>& places) {
        order.clear();
        blocks.back().first = -1;
        for (int32_t i = 0; i < times_.size; ++i) {
            if (places[i].block == nobody) {  // a write that was never read, or a pending read
                if (times_.pending(i)) continue;
                places[i].block = i;
            }
            Block& block = blocks[places[i].block];
            block.first = std::min(block.first, times_.ret[i]), block.last = std::max(block.last, times_.call[i]);
            order.push_back(i);
        }
        const auto rank = [&](int32_t i) {
            const auto [number, length] = places[i];
            const Block& block = blocks[number];
            return std::tuple(std::min(block.first, block.last), number, length, given_.does[i] == StringColumns::get);
        };
        std::stable_sort(order.begin(), order.end(), [&](int32_t x, int32_t y) {
            meter_.tick();
            return rank(x) < rank(y);
        });
    }

    const StringColumns& given_;
    const Times& times_;
    Meter& meter_;
    std::vector<int32_t> writers_;  // hash table of operations, keyed by the text that they write
    std::vector<size_t> lengths_;   // of all texts, the longest first
};

}  // namespace splitbrain
