// Compact storage for long, mostly identical rows of counts.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <deque>
#include <functional>
#include <unordered_map>
#include <vector>

namespace splitbrain {

// A long history can have thousands of pending operations, while two configurations differ in the use of only a few.
// Rows are therefore split into blocks, and each distinct block is stored once.
class SharedCounts {
public:
    static constexpr int width = 256;

    // Interns one block of the row and returns its number. A row's blocks must be requested in order.
    uint32_t number_of(const std::vector<uint16_t>& row, size_t block) {
        const uint16_t* begin = row.data() + block * width;
        const size_t size = std::min<size_t>(width, row.size() - block * width);
        if (block == latest_.size()) {
            latest_.push_back(0);
        } else if (std::equal(begin, begin + size, blocks_[latest_[block]].begin())) {
            return latest_[block];  // Most blocks are unchanged since the previous row.
        }
        Block counts{};
        std::copy_n(begin, size, counts.begin());
        return latest_[block] = number_of(counts);
    }

    // Whether each count in block `one` is at most the corresponding count in `other`.
    bool at_most(uint64_t one, uint64_t other) const {
        if (one == other) return true;
        const Block &x = blocks_[one], &y = blocks_[other];
        return std::equal(x.begin(), x.end(), y.begin(), std::less_equal<>());
    }

    uint64_t bytes() const { return blocks_.size() * (sizeof(Block) + 6 * sizeof(uint64_t)); }

private:
    using Block = std::array<uint16_t, width>;

    uint32_t number_of(const Block& counts) {
        const uint64_t hash = hash_of(counts);
        const auto [first, last] = numbers_.equal_range(hash);
        for (auto each = first; each != last; ++each)
            if (blocks_[each->second] == counts) return each->second;
        const auto number = static_cast<uint32_t>(blocks_.size());
        blocks_.push_back(counts);
        numbers_.emplace(hash, number);
        return number;
    }

    static uint64_t hash_of(const Block& counts) {
        uint64_t hash = 0, four;
        for (size_t i = 0; i < width; i += 4) {
            std::memcpy(&four, counts.data() + i, sizeof four);
            hash = (hash ^ four) * 0xd6e8feb86659fd93u;
            hash ^= hash >> 32;
        }
        return hash;
    }

    std::deque<Block> blocks_;
    std::unordered_multimap<uint64_t, uint32_t> numbers_;
    std::vector<uint32_t> latest_;
};

}  // namespace splitbrain
