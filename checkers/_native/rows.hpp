// Interns rows of cells, so that equal rows have equal numbers.
//
// A narrow row is stored whole. A wide one is a tree: its leaves are runs of cells, and other nodes list the numbers of
// their children. Nodes are interned too, so a row that differs from another in one cell costs only one node per level.
// Otherwise, a set of 100,000 elements would need 100,000 cells for each of its states.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "models.hpp"

namespace splitbrain {

class Rows {
public:
    Rows(const std::vector<int64_t>& first_row, Meter& meter)
        : meter_(meter), node_width_(first_row.size() <= max_narrow_width ? first_row.size() : size_t{1} << node_bits),
          draft_(first_row), slots_(1024, 0) {
        while (node_width_ << (node_bits * height_) < first_row.size()) ++height_;
        const size_t leaves = (first_row.size() + node_width_ - 1) / node_width_;
        draft_.resize(leaves * node_width_);
        is_loaded_.resize(leaves);
        // Build the tree from the leaves up. The last node of a level is padded with zeros.
        std::vector<int64_t> level = draft_;
        for (int height = 0; height <= height_; ++height) {
            std::vector<int64_t> parents;
            level.resize((level.size() + node_width_ - 1) / node_width_ * node_width_);
            for (size_t i = 0; i < level.size(); i += node_width_) parents.push_back(intern(level.data() + i));
            level.swap(parents);
        }
        first_ = static_cast<int32_t>(level[0]);
    }

    int32_t first() const { return first_; }

    int64_t cell(int32_t row, size_t index) const {
        return height_ ? node(leaf_of(row, index >> node_bits))[index & node_mask] : node(row)[index];
    }

    // Makes `row` the draft, whose cells can be changed until `commit`.
    void edit(int32_t row) {
        edited_ = row;
        if (!height_) std::copy_n(node(row), node_width_, draft_.data());
        for (size_t leaf : loaded_leaves_) is_loaded_[leaf] = false;
        loaded_leaves_.clear();
    }

    int64_t& draft_cell(size_t index) {
        if (const size_t leaf = index >> node_bits; height_ && !is_loaded_[leaf]) {
            std::copy_n(node(leaf_of(edited_, leaf)), node_width_, draft_.data() + leaf * node_width_);
            is_loaded_[leaf] = true;
            loaded_leaves_.push_back(leaf);
        }
        return draft_[index];
    }

    // Returns the number of the draft.
    int32_t commit() {
        if (!height_) return has_content(edited_, draft_.data()) ? edited_ : intern(draft_.data());
        int32_t row = edited_;
        for (size_t leaf : loaded_leaves_) {
            const int64_t* cells = draft_.data() + leaf * node_width_;
            if (!has_content(leaf_of(row, leaf), cells)) row = with_leaf(row, height_, leaf, intern(cells));
        }
        return row;
    }

    uint64_t bytes() const {
        return (nodes_.capacity() + draft_.capacity()) * sizeof(int64_t) + slots_.capacity() * sizeof(int32_t);
    }

private:
    static constexpr size_t max_narrow_width = 32;
    static constexpr int node_bits = 3;  // A node of a tree has 8 entries.
    static constexpr size_t node_mask = (size_t{1} << node_bits) - 1;

    const int64_t* node(int64_t number) const { return nodes_.data() + static_cast<size_t>(number) * node_width_; }

    bool has_content(int64_t number, const int64_t* entries) const {
        return std::equal(entries, entries + node_width_, node(number));
    }

    // Returns the child through which a node of this height reaches the leaf.
    static size_t branch(size_t leaf, int height) { return leaf >> (node_bits * (height - 1)) & node_mask; }

    int64_t leaf_of(int64_t number, size_t leaf) const {
        for (int height = height_; height > 0; --height) number = node(number)[branch(leaf, height)];
        return number;
    }

    // Returns the node `number` with one of the leaves below it replaced.
    int32_t with_leaf(int64_t number, int height, size_t leaf, int32_t replacement) {
        if (!height) return replacement;
        int64_t children[node_mask + 1];
        std::copy_n(node(number), node_width_, children);
        int64_t& child = children[branch(leaf, height)];
        child = with_leaf(child, height - 1, leaf, replacement);
        return intern(children);
    }

    int32_t intern(const int64_t* entries) {
        size_t slot = find_slot(entries);
        if (slots_[slot]) return slots_[slot] - 1;
        if (count_ * 2 > slots_.size()) {
            grow();
            slot = find_slot(entries);
        }
        if (count_ >= never) throw LimitReached{StopReason::memory};  // `never` is INT32_MAX.
        nodes_.insert(nodes_.end(), entries, entries + node_width_);
        slots_[slot] = static_cast<int32_t>(++count_);
        return slots_[slot] - 1;
    }

    size_t find_slot(const int64_t* entries) const {
        size_t slot = hash_of(entries) & (slots_.size() - 1);
        while (slots_[slot] && !has_content(slots_[slot] - 1, entries)) slot = (slot + 1) & (slots_.size() - 1);
        return slot;
    }

    // A multiply-and-fold hash.
    uint64_t hash_of(const int64_t* entries) const {
        uint64_t hash = 0x9e3779b97f4a7c15;
        for (size_t i = 0; i < node_width_; ++i) {
            const auto product =
                static_cast<unsigned __int128>(hash ^ static_cast<uint64_t>(entries[i])) * 0xd6e8feb86659fd93u;
            hash = static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64) ^ hash >> 29;
        }
        return hash;
    }

    void grow() {
        const size_t size = slots_.size() * 2;
        slots_ = {};  // The table is rebuilt from the nodes.
        slots_ = filled_vector<int32_t>(size, 0, meter_);
        for (size_t i = 0; i < count_; ++i) {
            meter_.poll_limits();
            size_t slot = hash_of(nodes_.data() + i * node_width_) & (size - 1);
            while (slots_[slot]) slot = (slot + 1) & (size - 1);
            slots_[slot] = static_cast<int32_t>(i + 1);
        }
    }

    Meter& meter_;
    const size_t node_width_;
    int height_ = 0;  // the number of levels above the leaves; 0 for a narrow row
    int32_t first_ = 0, edited_ = 0;
    std::vector<int64_t> nodes_, draft_;  // all nodes, concatenated; the draft, of which only loaded leaves are valid
    std::vector<uint8_t> is_loaded_;      // per leaf
    std::vector<size_t> loaded_leaves_;
    std::vector<int32_t> slots_;  // hash table of node numbers plus 1; 0 is empty
    size_t count_ = 0;
};

}  // namespace splitbrain
