// Interprets the bundled models. A state is a row of cells, and an operation is a program that tests and updates them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <stdexcept>
#include <vector>

#include "lists.hpp"
#include "models.hpp"
#include "programs.hpp"

namespace splitbrain {

// Marks a cell whose value is unknown; see Cells.
constexpr int64_t unknown = std::numeric_limits<int64_t>::max();

// The programs of all operations and the initial row, with their list constants interned.
class Programs {
public:
    Programs(const GivenPrograms& given, Meter& meter)
        : lists(meter), row(given.row, given.row + given.width),
          elements_(given.elements, given.elements + (given.lists ? given.list_ends[given.lists - 1] : 0)),
          list_ends_(given.list_ends, given.list_ends + given.lists) {
        std::vector<int32_t> numbers;
        for (int32_t i = 0; i < given.lists; ++i) {
            numbers.push_back(longer(0, i));
            meter.hold(lists.bytes());
        }
        const auto own = [&](int64_t value) {
            return value <= empty_list ? empty_list - numbers[empty_list - value] : value;
        };
        for (int64_t& value : row) value = own(value);
        for (int32_t i = 0, at = 0; i < given.codes; ++i) {
            bool is_pure = true;
            for (; at < given.ends[i]; ++at) {
                Instruction each = given.instructions[at];
                if (each.what != append) each.value = own(each.value);
                // `count` changes no amount. It only narrows the set of amounts that the row represents.
                is_pure = is_pure && (each.only_looks() || each.what == count);
                counts = counts || each.what == count;
                instructions_.push_back(each);
            }
            ends_.push_back(at);
            pure.push_back(is_pure);
        }
        // If lists only grow, merge all new ones, so that the search ignores the order of appends that are never read.
        const auto shortens = [](const Instruction& each) { return each.what == take || each.what == drop; };
        if (std::none_of(instructions_.begin(), instructions_.end(), shortens)) lists.close();
    }

    const Instruction* begin(int32_t code) const { return instructions_.data() + (code ? ends_[code - 1] : 0); }
    const Instruction* end(int32_t code) const { return instructions_.data() + ends_[code]; }

    // Returns `list` extended by the elements of the list constant `given`.
    int32_t longer(int32_t list, int32_t given) {
        for (int32_t i = given ? list_ends_[given - 1] : 0; i < list_ends_[given]; ++i)
            list = lists.with(list, elements_[i]);
        return list;
    }

    Lists lists;
    std::vector<int64_t> row;   // the initial state
    std::vector<uint8_t> pure;  // per code: whether its program is read-only
    bool counts = false;        // whether any program has a count

private:
    std::vector<Instruction> instructions_;
    std::vector<int32_t> ends_, elements_, list_ends_;
};

// A model whose states are interned rows.
//
// If `partial`, cells may be `unknown`, and a row represents all rows with any values in those cells. A step
// over-approximates their successors. So if no order is legal from a partial row, none is legal from any row it covers.
template <bool partial>
class Cells {
public:
    static constexpr bool is_register = false, has_parts = true;
    const bool reads_stay;

    Cells(Programs& programs, const int32_t* code, const std::vector<int64_t>& first, Meter& meter)
        : reads_stay(!partial && !programs.counts), programs_(programs), code_(code), width_(first.size()),
          meter_(meter), row_(first), slots_(1024, 0) {
        number_of_row();
    }

    int32_t initial() const { return 0; }

    int32_t step(int32_t state, int32_t operation) {
        const Instruction* each = programs_.begin(code_[operation]);
        const Instruction* end = programs_.end(code_[operation]);
        const int64_t* row = rows_.data() + static_cast<size_t>(state) * width_;
        // Most programs that fail do so before they change anything.
        for (; !partial && each != end && each->what <= most; ++each) {
            if (each->what == where && row[each->cell] != each->value) return state;
            if (!holds(*each, row[each->cell])) return -1;
        }
        for (; !partial && each != end && each->what == count && row[each->other] > 0; ++each)
            if (row[each->cell] != each->value) return -1;
        if (each == end) return state;
        row_.assign(row, row + width_);
        for (; each != end; ++each) {
            const int64_t value = row_[each->cell];
            if (partial && (value == unknown || (each->what == swap && row_[each->other] == unknown))) {
                if (each->what == where) {
                    forget_changes(each + 1, end);
                    break;
                }
                if (!change_unknown(*each)) return -1;
                continue;
            }
            if (each->what == where && value != each->value) break;
            if (each->what <= most ? !holds(*each, value) : !changes(*each)) return -1;
        }
        return partial && std::equal(row_.begin(), row_.end(), rows_.data() + static_cast<size_t>(state) * width_)
                   ? state
                   : number_of_row();
    }

    bool is_pure(int32_t operation) const { return programs_.pure[code_[operation]]; }
    int32_t identity(int32_t operation) const { return code_[operation]; }

    uint64_t bytes() const {
        return rows_.capacity() * sizeof(int64_t) + slots_.capacity() * sizeof(int32_t) + programs_.lists.bytes();
    }

private:
    template <class Model>
    friend class PartOf;

    static bool holds(const Instruction& each, int64_t value) {
        switch (each.what) {
            case is: return value == each.value;
            case isnt: return value != each.value;
            case least: return value >= each.value;
            case most: return value <= each.value;
            default: return true;
        }
    }

    // Applies an update to `row_`, and returns whether it is legal.
    bool changes(const Instruction& each) {
        int64_t &value = row_[each.cell], &other = row_[each.other];
        Lists& lists = programs_.lists;
        switch (each.what) {
            case put: value = each.value; return true;
            case add: value += each.value; return true;
            case swap: std::swap(value, other); return true;
            case append:
                if (value > empty_list) return false;
                value = empty_list - programs_.longer(list_of(value), list_of(each.value));
                return true;
            case take:
                if (value >= empty_list || lists.first(list_of(value)) != each.value) return false;
                value = empty_list - lists.rest(list_of(value));
                return true;
            case drop:
                if (value < empty_list) value = empty_list - lists.rest(list_of(value));
                return true;
            case change:
                value += each.value;
                if (each.value >= 0) return true;
                if (other > 0) return value >= 0;
                other = std::min(other, value);
                return true;
            case count:
                if (other > 0) return value == each.value;
                if (each.value - value + other < 0) return false;
                value = each.value, other = 1;
                return true;
            default: return false;
        }
    }

    // The same if the cell, or the one that it is swapped with, is unknown.
    bool change_unknown(const Instruction& each) {
        int64_t &value = row_[each.cell], &other = row_[each.other];
        if (each.what == is || each.what == put) value = each.value;
        if (each.what == swap) std::swap(value, other);
        if (each.what == count) value = each.value, other = 1;
        return each.what != fail;
    }

    // These instructions may or may not run, so every cell that they update becomes unknown.
    void forget_changes(const Instruction* each, const Instruction* end) {
        for (; each != end; ++each) {
            if (each->only_looks()) continue;
            row_[each->cell] = unknown;
            if (each->what == swap || each->what == change || each->what == count) row_[each->other] = unknown;
        }
    }

    static int32_t list_of(int64_t value) { return static_cast<int32_t>(empty_list - value); }

    // Interns `row_` and returns its state number.
    int32_t number_of_row() {
        size_t at = place_of_row();
        if (slots_[at]) return slots_[at] - 1;
        if (count_ * 2 > slots_.size()) {
            grow();
            at = place_of_row();
        }
        if (count_ >= never) throw Spent{Reason::memory};
        rows_.insert(rows_.end(), row_.begin(), row_.end());
        slots_[at] = static_cast<int32_t>(++count_);
        return slots_[at] - 1;
    }

    size_t place_of_row() const {
        size_t at = hash_of(row_.data()) & (slots_.size() - 1);
        for (; slots_[at]; at = (at + 1) & (slots_.size() - 1)) {
            const int64_t* there = rows_.data() + static_cast<size_t>(slots_[at] - 1) * width_;
            if (std::equal(row_.begin(), row_.end(), there)) break;
        }
        return at;
    }

    uint64_t hash_of(const int64_t* row) const {
        uint64_t hash = 0x9e3779b97f4a7c15;
        for (size_t i = 0; i < width_; ++i) {
            const auto product = static_cast<unsigned __int128>(hash ^ static_cast<uint64_t>(row[i])) * 0xd6e8feb86659fd93u;
            hash = static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64) ^ hash >> 29;
        }
        return hash;
    }

    void grow() {
        const size_t size = slots_.size() * 2;
        slots_ = {};
        slots_ = filled<int32_t>(size, 0, meter_);
        for (size_t i = 0; i < count_; ++i) {
            meter_.tick();
            size_t at = hash_of(rows_.data() + i * width_) & (size - 1);
            while (slots_[at]) at = (at + 1) & (size - 1);
            slots_[at] = static_cast<int32_t>(i + 1);
        }
    }

    Programs& programs_;
    const int32_t* code_;
    const size_t width_;
    Meter& meter_;
    std::vector<int64_t> rows_, row_;  // all states, concatenated; the working row
    std::vector<int32_t> slots_;       // hash table of state numbers plus 1; 0 is empty
    size_t count_ = 0;
};

template <>
class PartOf<Cells<false>> {
public:
    PartOf(const Cells<false>& whole, const std::vector<int32_t>& numbers, const Times&, bool from_first, const Events&,
           Meter& meter)
        : code_(picked(whole.code_, numbers)),
          model(whole.programs_, code_.data(), from_first ? whole.programs_.row : nothing_known(whole), meter) {}

private:
    static std::vector<int64_t> nothing_known(const Cells<false>& whole) { return std::vector(whole.width_, unknown); }

    const std::vector<int32_t> code_;

public:
    Cells<true> model;
    const std::vector<int32_t> starts{0};
};

}  // namespace splitbrain
