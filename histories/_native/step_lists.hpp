// Recognizes the usual steps of a transaction in JSON, such as [["r", "x", [1, 2]], ["append", "x", 3]].
// Python decodes such a text only on demand (formats/rows/lazy_values.py), so it must be certain to be valid.
#pragma once

#include "decimals.hpp"

namespace splitbrain {

class StepList {
public:
    // Returns the number of steps, or 0 for any other text.
    static int32_t count_steps(Text text) {
        StepList list(text);
        int32_t count = 0;
        if (!list.take('[')) return 0;
        do {
            if (!list.take_step() || ++count == INT32_MAX) return 0;
        } while (list.take(','));
        return list.take(']') && list.rest_.empty() ? count : 0;
    }

private:
    explicit StepList(Text text) : rest_(text) {}

    // Each `take` function consumes a part of the text, and returns whether that part was there and valid.
    bool take_step() {
        return take('[') && take_name() && take(',') && take_scalar() && take(',') && take_value() && take(']');
    }

    bool take_name() {
        skip_space();
        return take_word("\"r\"") || take_word("\"append\"") || take_word("\"w\"") || take_word("\"read\"") ||
               take_word("\"write\"");
    }

    // A scalar, or a list of scalars.
    bool take_value() {
        if (!take('[')) return take_scalar();
        if (take(']')) return true;
        do {
            if (!take_scalar()) return false;
        } while (take(','));
        return take(']');
    }

    // Null, an ASCII string without escapes, or an integer that fits into 64 bits.
    bool take_scalar() {
        if (take('"')) {
            const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
            while (!rest_.empty() && is_plain(rest_[0])) rest_.remove_prefix(1);
            return take_prefix(rest_, '"');
        }
        if (take_word("null")) return true;
        take_prefix(rest_, '-');
        const Text digits = take_digits(rest_);
        constexpr size_t max_digits = 18;
        return !digits.empty() && digits.size() <= max_digits && (digits[0] != '0' || digits.size() == 1);
    }

    bool take_word(Text word) {
        const bool is_next = rest_.substr(0, word.size()) == word;
        if (is_next) rest_.remove_prefix(word.size());
        return is_next;
    }

    bool take(char wanted) {
        skip_space();
        return take_prefix(rest_, wanted);
    }

    void skip_space() {
        while (!rest_.empty() && (rest_[0] == ' ' || rest_[0] == '\n' || rest_[0] == '\t' || rest_[0] == '\r'))
            rest_.remove_prefix(1);
    }

    Text rest_;
};

}  // namespace splitbrain
