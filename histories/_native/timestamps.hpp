// Parses common timestamp formats exactly as formats/parsers/times.py does. For other formats `require` throws.
#pragma once

#include <cmath>
#include <cstdlib>
#include <string>

#include "rows.hpp"

namespace splitbrain {

// `TimeType` in formats/sampled/scan.py has the same numbers. `never` is a placeholder for "did not return".
// A `whole_decimal` is a decimal without a fractional part, such as 12.0.
enum class TimeType : uint8_t { missing, never, zero, integer, whole_decimal, decimal, date };

struct Timestamp {
    TimeType type;
    int64_t nanoseconds;
};

inline bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Removes the leading digits from the text, and returns them.
inline Text take_digits(Text& text) {
    size_t count = 0;
    while (count + 8 <= text.size() && are_digits(load_eight_bytes(text.data() + count))) count += 8;
    while (count < text.size() && is_digit(text[count])) ++count;
    const Text digits = text.substr(0, count);
    text.remove_prefix(count);
    return digits;
}

inline bool take_prefix(Text& text, char wanted) {
    const bool has_prefix = !text.empty() && text[0] == wanted;
    text.remove_prefix(has_prefix);
    return has_prefix;
}

// The number with these digits appended to `value`. It must fit.
inline int64_t value_of_digits(Text digits, int64_t value = 0) {
    for (const char digit : digits) value = 10 * value + (digit - '0');
    return value;
}

inline int64_t power_of_ten(size_t exponent) {
    int64_t power = 1;
    while (exponent--) power *= 10;
    return power;
}

// Consumes a number with exactly `digits` digits, which must be in the range [min, max].
inline int64_t take_number(Text& text, size_t digits, int64_t min, int64_t max) {
    Text part = text.substr(0, digits);
    const int64_t value = value_of_digits(take_digits(part));
    require(text.size() >= digits && part.empty() && value >= min && value <= max);
    text.remove_prefix(digits);
    return value;
}

// Removes a date such as 2024-05-31 from the text, and returns the days since 1970.
inline int64_t take_days(Text& text) {
    static constexpr int days_before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    const int64_t year = take_number(text, 4, 1970, 2099);  // Every fourth of these is a leap year.
    require(take_prefix(text, '-'));
    const int64_t month = take_number(text, 2, 1, 12);
    require(take_prefix(text, '-'));
    const bool is_leap = year % 4 == 0;
    const int64_t day = take_number(text, 2, 1, days_before[month] - days_before[month - 1] + (is_leap && month == 2));
    // `(year - 1969) / 4` counts the leap days of earlier years, starting with 1972.
    return 365 * (year - 1970) + (year - 1969) / 4 + days_before[month - 1] + (is_leap && month > 2) + day - 1;
}

// Removes a time such as 12:30 from the text, and returns its minutes.
inline int64_t take_minutes(Text& text, bool needs_colon) {
    const int64_t hours = take_number(text, 2, 0, 23);
    require(take_prefix(text, ':') || !needs_colon);
    return 60 * hours + take_number(text, 2, 0, 59);
}

// For example, 2024-05-31T12:30:00.25+02:00.
inline Timestamp parse_date(Text text) {
    if (text == "0001-01-01T00:00:00Z") return {TimeType::never, no_time};  // Go's zero time
    int64_t minutes = 24 * 60 * take_days(text);
    require(take_prefix(text, 'T') || take_prefix(text, ' '));
    minutes += take_minutes(text, /*needs_colon=*/true);
    require(take_prefix(text, ':'));
    const int64_t seconds = take_number(text, 2, 0, 60);  // 60 is a leap second.
    int64_t fraction = 0;
    if (take_prefix(text, '.') || take_prefix(text, ',')) {
        const Text digits = take_digits(text).substr(0, 9);  // nanoseconds
        require(!digits.empty());
        fraction = value_of_digits(digits) * power_of_ten(9 - digits.size());
    }
    if (take_prefix(text, '+'))
        minutes -= take_minutes(text, /*needs_colon=*/false);
    else if (take_prefix(text, '-'))
        minutes += take_minutes(text, /*needs_colon=*/false);
    else
        take_prefix(text, 'Z');
    require(text.empty());
    return {TimeType::date, (60 * minutes + seconds) * 1'000'000'000 + fraction};
}

// For example, 1.25 or 1e-05.
inline double parse_decimal(Text text) {
    Text rest = text;
    const Text whole = take_digits(rest);
    const bool has_point = take_prefix(rest, '.');
    const Text fraction = take_digits(rest);
    // As in JSON: no leading zero, and digits on both sides of a point.
    require(!whole.empty() && (whole[0] != '0' || whole.size() == 1) && has_point != fraction.empty());
    if (rest.empty() && whole.size() + fraction.size() <= 18) {  // 18 digits fit into 64 bits.
        const int64_t digits = value_of_digits(fraction, value_of_digits(whole));
        // A double holds integers below 2^53 exactly. If both operands are exact, the quotient is rounded correctly.
        if (digits < int64_t{1} << 53)
            return static_cast<double>(digits) / static_cast<double>(power_of_ten(fraction.size()));
    }
    require(rest.empty() || rest.substr(0, 2) == "e-" || rest.substr(0, 2) == "e+" || rest.substr(0, 2) == "E-");
    // `strtod` needs a terminated copy. A longer text is cut off, and then fails the length check.
    char terminated[40] = {}, *end;
    text.copy(terminated, sizeof terminated - 1);
    const double value = std::strtod(terminated, &end);
    require(static_cast<size_t>(end - terminated) == text.size());
    return value;
}

// Parses a numeric timestamp. `unit` is the number of nanoseconds per unit.
inline Timestamp parse_number(Text text, int64_t unit) {
    // Recorders write -1 or INT64_MAX for an operation that did not return.
    if (text == "-1" || text == "9223372036854775807") return {TimeType::never, no_time};
    Text rest = text;
    take_digits(rest);
    if (rest.empty()) {
        int64_t nanoseconds;
        require(!__builtin_mul_overflow(parse_integer(text), unit, &nanoseconds));
        return {nanoseconds ? TimeType::integer : TimeType::zero, nanoseconds};
    }
    const double value = parse_decimal(text);
    if (value == 0) return {TimeType::zero, 0};
    require(value * static_cast<double>(unit) < 9e18);  // within 64 bits
    const auto whole = static_cast<int64_t>(value);
    const double fraction = value - static_cast<double>(whole);
    const TimeType type = fraction == 0 ? TimeType::whole_decimal : TimeType::decimal;
    return {type, whole * unit + std::llrint(fraction * static_cast<double>(unit))};
}

inline Timestamp parse_timestamp(Text text, int64_t unit, bool is_json) {
    if (text.empty() || text == "null") return {TimeType::missing, no_time};
    const bool is_quoted = is_json && text[0] == '"';
    if (is_quoted) text = text.substr(1, text.size() - 2);
    // A date begins with YYYY-MM-DD.
    if (text.size() > 10 && text[4] == '-' && text[7] == '-') return parse_date(text);
    const Timestamp number = parse_number(text, unit);
    require(!is_quoted || number.type == TimeType::integer);  // Protobuf and JavaScript quote large integers.
    return number;
}

}  // namespace splitbrain
