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
    static constexpr int block_size = 256;

    // Interns one block of the row and returns its id. A row's blocks must be requested in order.
    uint32_t intern(const std::vector<uint16_t>& row, size_t block) {
        const uint16_t* begin = row.data() + block * block_size;
        const size_t size = std::min<size_t>(block_size, row.size() - block * block_size);
        if (block == previous_row_.size()) {
            previous_row_.push_back(0);  // a placeholder, since this is the first row
        } else if (std::equal(begin, begin + size, blocks_[previous_row_[block]].begin())) {
            return previous_row_[block];  // Most blocks are unchanged since the previous row.
        }
        Block counts{};
        std::copy_n(begin, size, counts.begin());
        return previous_row_[block] = intern(counts);
    }

    // Whether each count in block `one` is at most the corresponding count in `other`.
    bool at_most(uint64_t one, uint64_t other) const {
        if (one == other) return true;
        const Block &x = blocks_[one], &y = blocks_[other];
        return std::equal(x.begin(), x.end(), y.begin(), std::less_equal<>());
    }

    uint64_t bytes() const { return blocks_.size() * (sizeof(Block) + map_entry_bytes); }

private:
    using Block = std::array<uint16_t, block_size>;
    static constexpr size_t map_entry_bytes = 6 * sizeof(uint64_t);  // an estimate

    uint32_t intern(const Block& counts) {
        const uint64_t hash = hash_of(counts);
        const auto [first, last] = ids_by_hash_.equal_range(hash);
        for (auto each = first; each != last; ++each)
            if (blocks_[each->second] == counts) return each->second;
        const auto id = static_cast<uint32_t>(blocks_.size());
        blocks_.push_back(counts);
        ids_by_hash_.emplace(hash, id);
        return id;
    }

    // A multiply-xorshift hash, over four counts at a time.
    static uint64_t hash_of(const Block& counts) {
        uint64_t hash = 0, word;
        for (size_t i = 0; i < block_size; i += 4) {
            std::memcpy(&word, counts.data() + i, sizeof word);
            hash = (hash ^ word) * 0xd6e8feb86659fd93u;
            hash ^= hash >> 32;
        }
        return hash;
    }

    std::deque<Block> blocks_;
    std::unordered_multimap<uint64_t, uint32_t> ids_by_hash_;
    std::vector<uint32_t> previous_row_;  // the block ids of the latest row
};

}  // namespace splitbrain
