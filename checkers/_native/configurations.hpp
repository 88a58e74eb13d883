// The set of visited configurations.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <vector>

#include "counts.hpp"

namespace splitbrain {

// A set of (position, state, mask, used) that rejects dominated entries. An entry dominates another if they differ only
// in `used`, and none of its counts is higher (rule DOMINANCE). Without that rule, only duplicates are rejected.
// Pending operations are optional, so every continuation of the dominated entry also continues the other one.
//
// `used` has a 16-bit count for each class of pending operations. An entry consists of 64-bit words:
//
//   [0]                   position and state
//   [1] and on            the mask
//   [1 + mask_words_]     the number of the next entry that differs only in `used`, or 0
//   [2 + mask_words_] on  the counts, four per word; or, if they are shared, one block id per word
//
// Without pending operations, the last two parts are absent.
// With many classes, the counts are split into blocks, and `counts_` stores each distinct block once.
//
// The table is sharded, so that no single resize takes long.
class ConfigurationSet {
public:
    // `never_cleared`: the set is never cleared during the search. `is_small`: it stays small, so one shard is enough.
    ConfigurationSet(int mask_words, int classes, bool dominance, bool never_cleared, bool is_small = false)
        : mask_words_(mask_words), shares_counts_(never_cleared && classes > SharedCounts::block_size),
          count_words_(shares_counts_ ? block_count(classes) : (classes + 3) / 4),
          stride_(1 + mask_words + (count_words_ ? 1 + count_words_ : 0)), dominance_(dominance), candidate_(stride_),
          shard_mask_(is_small ? 0 : shard_count - 1) {}

    // Returns whether the configuration was added.
    bool add(uint32_t position, int32_t state, const uint64_t* mask, const std::vector<uint16_t>& used) {
        candidate_[0] = static_cast<uint64_t>(position) << 32 | static_cast<uint32_t>(state);
        std::copy(mask, mask + mask_words_, candidate_.begin() + 1);
        if (shares_counts_) {
            candidate_[1 + mask_words_] = 0;
            for (int i = 0; i < count_words_; ++i) candidate_[2 + mask_words_ + i] = counts_.intern(used, i);
        } else if (count_words_) {
            std::fill(candidate_.begin() + 1 + mask_words_, candidate_.end(), 0);
            std::memcpy(candidate_.data() + 2 + mask_words_, used.data(), used.size() * sizeof(uint16_t));
        }
        const uint64_t hash = hash_of(candidate_.data());
        Shard& shard = shards_[hash >> (64 - shard_bits) & shard_mask_];
        if (shard.slots.size() * 3 <= shard.count * 4 + 4) grow(shard);  // at a load factor of 3/4
        const size_t slot_mask = shard.slots.size() - 1;
        size_t slot = hash & slot_mask;
        for (; shard.slots[slot]; slot = (slot + 1) & slot_mask) {
            uint64_t* entry = entry_of(shard, shard.slots[slot]);
            if (!std::equal(entry, entry + 1 + mask_words_, candidate_.begin())) continue;
            if (!count_words_) return false;
            // Same position, state and mask. Unless an entry of this chain dominates, insert after the chain's head.
            for (uint64_t* chained = entry;; chained = entry_of(shard, chained[1 + mask_words_])) {
                if (dominates_candidate(chained)) return false;
                if (!chained[1 + mask_words_]) break;
            }
            candidate_[1 + mask_words_] = entry[1 + mask_words_];
            const uint32_t number = append(shard);  // may invalidate `entry`
            entry_of(shard, shard.slots[slot])[1 + mask_words_] = number;
            return true;
        }
        const uint32_t number = append(shard);
        shard.slots[slot] = number;
        ++shard.count;
        return true;
    }

    void clear() {
        for (Shard& shard : shards_) {
            if (shard.entries.empty()) continue;
            // Shrink a large, sparse table, so that later calls need not zero all of it.
            if (shard.slots.size() > 64 && shard.count * 8 < shard.slots.size()) {
                bytes_ -= (shard.slots.size() - min_slots) * sizeof(uint32_t);
                shard.slots = std::vector<uint32_t>(min_slots);
            } else {
                std::fill(shard.slots.begin(), shard.slots.end(), 0);
            }
            shard.entries.clear();
            shard.count = 0;
        }
        size_ = 0;
    }

    uint64_t size() const { return size_; }

    uint64_t bytes() const { return bytes_ + counts_.bytes(); }

private:
    static constexpr int shard_bits = 6, shard_count = 1 << shard_bits, min_slots = 16;

    struct Shard {
        std::vector<uint32_t> slots;  // for each (position, state, mask), the 1-based index of its first entry
        std::vector<uint64_t> entries;
        size_t count = 0;
    };

    // The number of shared blocks in a row of counts.
    static int block_count(int classes) { return (classes + SharedCounts::block_size - 1) / SharedCounts::block_size; }

    uint64_t* entry_of(Shard& shard, uint64_t number) const { return shard.entries.data() + (number - 1) * stride_; }

    // A multiply-and-fold hash of position, state and mask. Entries that differ only in `used` share one chain.
    uint64_t hash_of(const uint64_t* entry) const {
        uint64_t hash = 0x9e3779b97f4a7c15;
        for (int i = 0; i <= mask_words_; ++i) {
            const auto product = static_cast<unsigned __int128>(hash ^ entry[i]) * 0xd6e8feb86659fd93u;
            hash = static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64) ^ hash >> 29;
        }
        return hash;
    }

    bool dominates_candidate(const uint64_t* entry) const {
        const uint64_t* theirs = entry + 2 + mask_words_;
        const uint64_t* ours = candidate_.data() + 2 + mask_words_;
        if (!dominance_) return std::equal(theirs, theirs + count_words_, ours);
        if (shares_counts_) {
            const auto at_most = [this](uint64_t x, uint64_t y) { return counts_.at_most(x, y); };
            return std::equal(theirs, theirs + count_words_, ours, at_most);
        }
        const auto* their_counts = reinterpret_cast<const uint16_t*>(theirs);
        const auto* our_counts = reinterpret_cast<const uint16_t*>(ours);
        for (int i = 0; i < 4 * count_words_; ++i)
            if (their_counts[i] > our_counts[i]) return false;
        return true;
    }

    // Stores the candidate, and returns its 1-based number.
    uint32_t append(Shard& shard) {
        const size_t old_capacity = shard.entries.capacity();
        shard.entries.insert(shard.entries.end(), candidate_.begin(), candidate_.end());
        bytes_ += (shard.entries.capacity() - old_capacity) * sizeof(uint64_t);
        ++size_;
        return static_cast<uint32_t>(shard.entries.size() / stride_);
    }

    void grow(Shard& shard) {
        std::vector<uint32_t> slots(std::max(size_t{min_slots}, shard.slots.size() * 2));
        const size_t slot_mask = slots.size() - 1;
        for (uint32_t number : shard.slots) {
            if (!number) continue;
            size_t slot = hash_of(entry_of(shard, number)) & slot_mask;
            while (slots[slot]) slot = (slot + 1) & slot_mask;
            slots[slot] = number;
        }
        bytes_ += (slots.size() - shard.slots.size()) * sizeof(uint32_t);
        shard.slots = std::move(slots);
    }

    int mask_words_;
    bool shares_counts_;  // whether there are so many classes that entries share their counts (counts.hpp)
    int count_words_;     // the number of words for an entry's counts
    size_t stride_;       // the number of words per entry
    bool dominance_;
    std::vector<uint64_t> candidate_;  // the entry that is being added
    size_t shard_mask_;
    std::array<Shard, shard_count> shards_;
    SharedCounts counts_;
    uint64_t size_ = 0, bytes_ = 0;
};

}  // namespace splitbrain
