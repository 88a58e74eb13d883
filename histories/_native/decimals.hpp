// Converts decimal text to the nearest double, as Python's `float` does. For malformed text `require` throws.
#pragma once

#include <array>
#include <cmath>
#include <cstdlib>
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

template <class Number, size_t count>
constexpr std::array<Number, count> powers_of(Number base) {
    std::array<Number, count> powers{1};
    for (size_t exponent = 1; exponent < count; ++exponent) powers[exponent] = base * powers[exponent - 1];
    return powers;
}

// All powers that their type holds exactly.
constexpr auto powers_of_ten = powers_of<double, 23>(10);
constexpr auto powers_of_five = powers_of<uint64_t, 28>(5);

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
            if (!digits) return 0;
            // If both operands are exact, the quotient is rounded correctly.
            if (digits < uint64_t{1} << 53 && scale < powers_of_ten.size())
                return static_cast<double>(digits) / powers_of_ten[scale];
#ifdef __SIZEOF_INT128__
            if (scale < powers_of_five.size()) return nearest_quotient(digits, static_cast<int>(scale));
#endif
        }
        // `strtod` is several times slower, and stops early in a locale with a decimal comma.
        const std::string terminated(text_);
        char* end;
        const double value = std::strtod(terminated.c_str(), &end);
        require(!*end);
        return value;
    }

private:
    static constexpr size_t max_digits = 19;  // These always fit into 64 bits.
    static constexpr size_t max_exponent_digits = 3;

    static Text without_leading_zeros(Text digits) {
        while (take_prefix(digits, '0')) {
        }
        return digits;
    }

#ifdef __SIZEOF_INT128__
    // For digits that a double cannot hold, as in Python's `time.time()`. Divides by 5^scale and then by 2^scale.
    static double nearest_quotient(uint64_t digits, int scale) {
        const uint64_t divisor = powers_of_five[scale];
        const int shift = __builtin_clzll(digits) + 63 - __builtin_clzll(divisor);  // for a quotient of 63 or 64 bits
        const auto dividend = static_cast<unsigned __int128>(digits) << shift;
        const auto quotient = static_cast<uint64_t>(dividend / divisor);
        // The conversion rounds to 53 bits. The lowest bit tells it about a remainder, which decides a tie.
        const bool has_remainder = static_cast<unsigned __int128>(quotient) * divisor != dividend;
        return std::ldexp(static_cast<double>(quotient | has_remainder), -shift - scale);
    }
#endif

    Text text_, whole_, fraction_;
    int64_t exponent_ = 0;
};

}  // namespace splitbrain
