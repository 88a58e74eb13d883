// Splits one JSON line into its fields. Values stay as unparsed text.
#pragma once

#include <cstdint>
#include <cstring>
#include <functional>
#include <string_view>

namespace splitbrain {

using Text = std::string_view;

// Thrown for any input that the fast path does not support. Python then reads the file, and reports any errors.
struct UnsupportedInput {};

inline void require(bool is_supported) {
    if (!is_supported) throw UnsupportedInput{};
}

// The number of lines or records between two checks for Ctrl-C.
constexpr int signal_check_interval = 20000;

// Loads eight bytes in little-endian order.
inline uint64_t load_eight_bytes(const char* at) {
    uint64_t bytes;
    std::memcpy(&bytes, at, sizeof bytes);
    return __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? bytes : __builtin_bswap64(bytes);
}

// Multiplying a byte by this repeats it eight times, to process eight characters at once (SWAR).
constexpr uint64_t in_each_byte = 0x0101010101010101;

// Zero if the character is not among the bytes. Otherwise the lowest bit that is set is in the first byte that holds
// it.
inline uint64_t match_byte(uint8_t character, uint64_t bytes) {
    // Matching bytes become 0. Subtracting 1 then sets their high bit, and `~bytes` excludes those that had it before.
    bytes ^= character * in_each_byte;
    return (bytes - in_each_byte) & ~bytes & 0x80 * in_each_byte;
}

inline bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Zero if all bytes are digits. Otherwise the lowest bit that is set is in the first byte that is not.
inline uint64_t match_non_digit(uint64_t bytes) {
    bytes ^= '0' * in_each_byte;  // Digits become 0 to 9, so adding 0x76 sets the high bit of any other byte.
    return ((bytes + 0x76 * in_each_byte) | bytes) & 0x80 * in_each_byte;
}

inline bool are_digits(uint64_t bytes) { return !match_non_digit(bytes); }

// Returns the first character that is not a digit, or `end`.
inline const char* skip_digits(const char* at, const char* end) {
    for (; end - at >= 8; at += 8)
        if (const uint64_t matches = match_non_digit(load_eight_bytes(at))) return at + __builtin_ctzll(matches) / 8;
    while (at < end && is_digit(*at)) ++at;
    return at;
}

// Whether the text begins with a predicted label, such as `"key":`. This avoids a call of `memcmp` by comparing four
// bytes at a time, and is false for a shorter label.
inline bool has_label(const char* at, const char* end, Text label) {
    if (label.size() < 4 || static_cast<size_t>(end - at) < label.size()) return false;
    const auto differ = [&](size_t offset) { return std::memcmp(at + offset, label.data() + offset, 4) != 0; };
    for (size_t offset = 0; offset + 4 < label.size(); offset += 4)
        if (differ(offset)) return false;
    return !differ(label.size() - 4);  // The last four bytes may overlap the previous ones.
}

// Parses eight digits at once, by combining them into pairs, then groups of four, then one number.
inline uint64_t parse_eight_digits(uint64_t bytes) {
    bytes -= '0' * in_each_byte;
    bytes = (bytes * 10 + (bytes >> 8)) & 0x00ff00ff00ff00ff;
    bytes = (bytes * 100 + (bytes >> 16)) & 0x0000ffff0000ffff;
    return (bytes * 10000 + (bytes >> 32)) & 0xffffffff;
}

// Iterates over the fields of one object.
class FieldReader {
public:
    explicit FieldReader(Text line) : cursor_(line.data()), end_(line.data() + line.size()) {
        skip_space();
        expect('{');
        skip_space();
        require(peek() == '"');  // An empty object is unsupported.
    }

    // The next field, if there is one.
    bool next(Text& name, Text& value) {
        if (done_) return false;
        name = read_name();
        skip_space();
        expect(':');
        finish_field(value);
        return true;
    }

    // Reads the next field only if it begins with `prefix`, a quoted name and a colon.
    bool next_if(Text prefix, Text& value) {
        if (done_ || !has_label(cursor_, end_, prefix)) return false;
        cursor_ += prefix.size();
        finish_field(value);
        return true;
    }

    // The value with which the text begins. It is not an object.
    static Text first_value(Text text) { return FieldReader(text.data(), text.data() + text.size()).read_value(); }

private:
    FieldReader(const char* begin, const char* end) : cursor_(begin), end_(end) {}

    void finish_field(Text& value) {
        skip_space();
        value = read_value();
        skip_space();
        if (peek() == ',') {
            ++cursor_;
            skip_space();
        } else {
            expect('}');
            skip_space();
            require(cursor_ == end_);
            done_ = true;
        }
    }

    char peek() const {
        require(cursor_ < end_);
        return *cursor_;
    }

    void expect(char wanted) {
        require(peek() == wanted);
        ++cursor_;
    }

    void skip_space() {
        // The comparison with ' ' rejects most characters at once.
        while (cursor_ < end_ && *cursor_ <= ' ' && (*cursor_ == ' ' || *cursor_ == '\t' || *cursor_ == '\r'))
            ++cursor_;
    }

    Text text_since(const char* begin) const { return {begin, static_cast<size_t>(cursor_ - begin)}; }

    // Consumes a string without escapes, and returns its content.
    Text read_name() {
        expect('"');
        const char* begin = cursor_;
        while (peek() != '"') {
            require(*cursor_ != '\\');
            ++cursor_;
        }
        return {begin, static_cast<size_t>(cursor_++ - begin)};
    }

    Text read_string() {
        const char* begin = cursor_;
        expect('"');
        // Skip quickly to the first quote or backslash.
        while (end_ - cursor_ >= 8) {
            const uint64_t bytes = load_eight_bytes(cursor_),
                           matches = match_byte('"', bytes) | match_byte('\\', bytes);
            cursor_ += matches ? __builtin_ctzll(matches) / 8 : 8;
            if (matches) break;
        }
        while (peek() != '"') cursor_ += *cursor_ == '\\' ? 2 : 1;
        ++cursor_;
        return text_since(begin);
    }

    Text read_value() {
        const char* begin = cursor_;
        if (peek() == '"') return read_string();
        if (peek() == '[') return read_list();
        cursor_ = skip_digits(cursor_, end_);
        if (cursor_ < end_ && *cursor_ == '.') cursor_ = skip_digits(cursor_ + 1, end_);
        while (cursor_ < end_ && is_atom_char(*cursor_)) ++cursor_;
        require(cursor_ > begin);
        return text_since(begin);
    }

    // Covers numbers, true, false and null.
    static bool is_atom_char(char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '-' || c == '+' || c == '.' || c == 'E';
    }

    // Consumes a list. It must not contain objects, which are not history values.
    Text read_list() {
        const char* begin = cursor_;
        int depth = 0;
        do {
            const char next = peek();
            require(next != '{' && next != '}');
            if (next == '"') {
                read_string();
                continue;
            }
            depth += (next == '[') - (next == ']');
            ++cursor_;
        } while (depth > 0);
        return text_since(begin);
    }

    const char *cursor_, *end_;
    bool done_ = false;
};

// Parses a 64-bit JSON integer, which has at most 19 digits and no leading zero.
inline int64_t parse_integer(Text text) {
    const bool negative = !text.empty() && text[0] == '-';
    Text digits = text.substr(negative);
    require(!digits.empty() && digits.size() <= 19 && (digits[0] != '0' || text.size() == 1));
    uint64_t value = 0;
    for (; digits.size() >= 8; digits.remove_prefix(8)) {
        require(are_digits(load_eight_bytes(digits.data())));
        value = 100'000'000 * value + parse_eight_digits(load_eight_bytes(digits.data()));
    }
    for (char digit : digits) {
        require(digit >= '0' && digit <= '9');
        value = 10 * value + static_cast<uint64_t>(digit - '0');
    }
    require(value <= INT64_MAX);
    return negative ? -static_cast<int64_t>(value) : static_cast<int64_t>(value);
}

}  // namespace splitbrain
