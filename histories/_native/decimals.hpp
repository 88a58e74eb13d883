// Converts decimal text to the nearest double, as Python's `float` does. For malformed text `require` throws.
#pragma once

#include <array>
#include <cstdlib>
#include <optional>
#include <string>

#include "scan.hpp"

namespace splitbrain {

// Removes the leading digits from the text, and returns them.
inline Text take_digits(Text& text) {
    const char* const begin = text.data();
    const Text digits(begin, static_cast<size_t>(skip_digits(begin, begin + text.size()) - begin));
    text.remove_prefix(digits.size());
    return digits;
}

inline bool take_prefix(Text& text, char wanted) {
    const bool has_prefix = !text.empty() && text[0] == wanted;
    text.remove_prefix(has_prefix);
    return has_prefix;
}

// The number with these digits appended to `value`. It must fit.
inline uint64_t value_of_digits(Text digits, uint64_t value = 0) {
    for (; digits.size() >= 8; digits.remove_prefix(8))
        value = 100'000'000 * value + parse_eight_digits(load_eight_bytes(digits.data()));
    for (const char digit : digits) value = 10 * value + static_cast<uint64_t>(digit - '0');
    return value;
}

// All powers of ten that a double holds exactly.
constexpr auto powers_of_ten = [] {
    std::array<double, 23> powers{1};
    for (size_t exponent = 1; exponent < powers.size(); ++exponent) powers[exponent] = 10 * powers[exponent - 1];
    return powers;
}();

#ifdef __SIZEOF_INT128__
// 10^-n is about `mantissa * power_of_two`. The mantissa has 64 significant bits, and is too small by at most 1.
struct Reciprocal {
    uint64_t mantissa;
    double power_of_two;
};

constexpr auto reciprocals = [] {
    std::array<Reciprocal, 28> table{};
    uint64_t power_of_five = 1;
    for (size_t n = 0; n < table.size(); ++n, power_of_five *= 5) {
        const int shift = 127 - __builtin_clzll(power_of_five);
        table[n] = {static_cast<uint64_t>(((static_cast<unsigned __int128>(1) << shift) - 1) / power_of_five), 1};
        for (size_t halvings = n + static_cast<size_t>(shift); halvings; --halvings) table[n].power_of_two /= 2;
    }
    return table;
}();

// Returns the double nearest to `digits / 10^scale`, for digits that a double cannot hold, as in `time.time()`. Returns
// nothing if the quotient is too close to a tie. See Lemire, "Number Parsing at a Gigabyte per Second".
inline std::optional<double> nearest_quotient(uint64_t digits, uint64_t scale) {
    if (!digits || scale >= reciprocals.size()) return std::nullopt;
    const int shift = __builtin_clzll(digits);
    const auto product = static_cast<unsigned __int128>(digits << shift) * reciprocals[scale].mantissa;
    const auto low_bound = static_cast<uint64_t>(product >> 65);  // The exact quotient is less than 2 above it.
    const auto rounded = static_cast<double>(low_bound);
    if (rounded != static_cast<double>(low_bound + 2)) return std::nullopt;
    return rounded * (0x1p65 * reciprocals[scale].power_of_two) / static_cast<double>(uint64_t{1} << shift);
}
#else
inline std::optional<double> nearest_quotient(uint64_t, uint64_t) { return std::nullopt; }
#endif

// A number without a sign, in JSON's syntax: 12, 1.25, 1e-05 or 1.7E9.
class Decimal {
public:
    explicit Decimal(Text text) : text_(text) {
        whole_ = take_digits(text);
        require(!whole_.empty() && (whole_[0] != '0' || whole_.size() == 1));
        if (take_prefix(text, '.')) require(!(fraction_ = take_digits(text)).empty());
        if (text.empty()) return;
        require(take_prefix(text, 'e') || take_prefix(text, 'E'));
        const bool is_negative = !take_prefix(text, '+') && take_prefix(text, '-');
        const Text digits = take_digits(text);
        require(!digits.empty() && digits.size() <= max_exponent_digits && text.empty());
        exponent_ = static_cast<int64_t>(value_of_digits(digits)) * (is_negative ? -1 : 1);
    }

    bool is_integer() const { return whole_.size() == text_.size(); }
    bool has_exponent() const { return whole_.size() + !fraction_.empty() + fraction_.size() < text_.size(); }

    double nearest_double() const {
        const size_t count = whole_.size() + fraction_.size();
        // The value is `digits / 10^scale`. A negative scale becomes too large for both tables.
        const auto scale = static_cast<uint64_t>(static_cast<int64_t>(fraction_.size()) - exponent_);
        if (count <= max_digits || (whole_[0] == '0' && without_leading_zeros(fraction_).size() <= max_digits)) {
            const uint64_t digits = value_of_digits(fraction_, value_of_digits(whole_));
            // If both operands are exact, the quotient is rounded correctly.
            if (digits < uint64_t{1} << 53 && scale < powers_of_ten.size())
                return static_cast<double>(digits) / powers_of_ten[scale];
            if (const auto quotient = nearest_quotient(digits, scale)) return *quotient;
        }
        return parse_slowly(text_);
    }

private:
    static constexpr size_t max_digits = 19;  // These always fit into 64 bits.
    static constexpr size_t max_exponent_digits = 3;

    static Text without_leading_zeros(Text digits) {
        while (take_prefix(digits, '0')) {
        }
        return digits;
    }

    [[gnu::noinline]] static double parse_slowly(Text text) {
        const std::string terminated(text);
        char* end;
        const double value = std::strtod(terminated.c_str(), &end);
        require(!*end);  // It stops early in a locale with a decimal comma.
        return value;
    }

    Text text_, whole_, fraction_;
    int64_t exponent_ = 0;
};

}  // namespace splitbrain
