// Parses common timestamp formats exactly as formats/parsers/times.py does. For other formats `require` throws.
#pragma once

#include <cmath>

#include "decimals.hpp"
#include "rows.hpp"

namespace splitbrain {

// `TimeType` in formats/sampled/scan.py has the same numbers. `never` is a placeholder for "did not return".
// A `whole_decimal` is a decimal without a fractional part, such as 12.0.
enum class TimeType : uint8_t { missing, never, zero, integer, whole_decimal, decimal, date };

struct Timestamp {
    TimeType type;
    int64_t nanoseconds;
};

// Consumes a number with exactly `digits` digits, which must be in the range [min, max].
inline int64_t take_number(Text& text, size_t digits, int64_t min, int64_t max) {
    Text part = text.substr(0, digits);
    const auto value = static_cast<int64_t>(value_of_digits(take_digits(part)));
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
[[gnu::noinline]] inline Timestamp parse_date(Text text) {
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
        const auto digit_ns = static_cast<uint64_t>(powers_of_ten[9 - digits.size()]);
        fraction = static_cast<int64_t>(value_of_digits(digits) * digit_ns);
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

// Like Python, this converts the whole part and the fraction of the float separately.
inline Timestamp from_double(double value, int64_t unit) {
    if (value == 0) return {TimeType::zero, 0};
    if (value == -1) return {TimeType::never, no_time};
    require(std::abs(value) * static_cast<double>(unit) < 9e18);  // within 64 bits
    auto whole = static_cast<int64_t>(value);
    whole -= static_cast<double>(whole) > value;  // A negative time is rounded down too.
    const double fraction = value - static_cast<double>(whole);
    const TimeType type = fraction == 0 ? TimeType::whole_decimal : TimeType::decimal;
    return {type, whole * unit + std::llrint(fraction * static_cast<double>(unit))};
}

inline Timestamp from_integer(int64_t value, int64_t unit) {
    // Recorders write -1 or INT64_MAX for an operation that did not return.
    if (value == -1 || value == INT64_MAX) return {TimeType::never, no_time};
    int64_t nanoseconds;
    require(!__builtin_mul_overflow(value, unit, &nanoseconds));
    return {nanoseconds ? TimeType::integer : TimeType::zero, nanoseconds};
}

// In a table, 17e8 is an id, and 1.76723E+09 may have been rounded by a spreadsheet.
inline bool is_number_in_table(Text scientific) {
    return scientific.find_first_of(".+-") != Text::npos && scientific.find("E+") == Text::npos;
}

// `unit` is the number of nanoseconds per unit of a number.
inline Timestamp parse_timestamp(Text text, int64_t unit, bool is_json) {
    if (is_null_text(text)) return {TimeType::missing, no_time};
    const bool is_quoted = is_json && text[0] == '"';
    if (is_quoted) text = text.substr(1, text.size() - 2);
    // A date begins with YYYY-MM-DD.
    if (text.size() > 10 && text[4] == '-' && text[7] == '-') return parse_date(text);

    Text magnitude = text;
    const bool is_negative = take_prefix(magnitude, '-');
    const Decimal number(magnitude);
    require(!number.has_exponent() || (is_json ? !is_quoted : is_number_in_table(text)));
    const Timestamp time = number.is_integer() ? from_integer(parse_integer(text), unit)
                                               : from_double((is_negative ? -1 : 1) * number.nearest_double(), unit);
    // Protobuf and JavaScript quote large numbers. In quotes, 0 and -1 are no placeholders.
    require(!is_quoted || time.nanoseconds > 0);
    return time;
}

}  // namespace splitbrain
