// Splits one JSON line into its fields. Values stay as unparsed text.
#pragma once

#include <cstdint>
#include <cstring>
#include <functional>
#include <string_view>

namespace splitbrain {

using Text = std::string_view;

// Thrown for any input that the fast path does not support. Python then reads the file, and reports any errors.
struct NotPlain {};

inline void require(bool plain) {
    if (!plain) throw NotPlain{};
}

// Calls `body(line, offset, line_number)` for each non-blank line, starting at the offset `begin` with line `number`.
// Calls `pause` periodically.
template <class Body>
void each_line(Text data, size_t begin, int64_t number, const std::function<void()>& pause, Body body) {
    for (; begin < data.size(); ++number) {
        size_t end = data.find('\n', begin);
        if (end == Text::npos) end = data.size();
        const Text line = data.substr(begin, end - begin);
        if (data[begin] == '{' || line.find_first_not_of(" \t\r") != Text::npos) body(line, begin, number);
        begin = end + 1;
        if (number % 20000 == 0) pause();
    }
}

// Loads eight bytes in little-endian order.
inline uint64_t eight_bytes(const char* at) {
    uint64_t bytes;
    std::memcpy(&bytes, at, sizeof bytes);
    return __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? bytes : __builtin_bswap64(bytes);
}

constexpr uint64_t each_byte = 0x0101010101010101;

// Zero if the character is not among the bytes. Otherwise the lowest bit that is set is in the first byte that holds it.
inline uint64_t places_of(uint8_t character, uint64_t bytes) {
    bytes ^= character * each_byte;
    return (bytes - each_byte) & ~bytes & 0x80 * each_byte;
}

inline bool are_digits(uint64_t bytes) {
    const auto begin_with_3 = [](uint64_t all) { return (all & 0xf0 * each_byte) == 0x30 * each_byte; };
    return begin_with_3(bytes) && begin_with_3(bytes + 6 * each_byte);
}

// Parses eight digits at once, by combining them into pairs, then groups of four, then one number.
inline uint64_t of_digits(uint64_t bytes) {
    bytes -= '0' * each_byte;
    bytes = (bytes * 10 + (bytes >> 8)) & 0x00ff00ff00ff00ff;
    bytes = (bytes * 100 + (bytes >> 16)) & 0x0000ffff0000ffff;
    return (bytes * 10000 + (bytes >> 32)) & 0xffffffff;
}

// Iterates over the fields of one object.
class Fields {
public:
    explicit Fields(Text line) : at_(line.data()), end_(line.data() + line.size()) {
        skip_space();
        take('{');
        skip_space();
        require(peek() == '"');  // not even an empty object is plain
    }

    // The next field, if there is one.
    bool next(Text& name, Text& value) {
        if (done_) return false;
        name = plain_string();
        skip_space();
        take(':');
        read(value);
        return true;
    }

    // The value of the next field, if that begins with `head`, a name in quotes and a colon.
    bool next_is(Text head, Text& value) {
        if (done_ || head.size() < 4 || static_cast<size_t>(end_ - at_) < head.size()) return false;
        const auto differ = [&](size_t place) { return std::memcmp(at_ + place, head.data() + place, 4) != 0; };
        for (size_t place = 0; place + 4 < head.size(); place += 4)
            if (differ(place)) return false;
        if (differ(head.size() - 4)) return false;
        at_ += head.size();
        read(value);
        return true;
    }

    // The value with which the text begins. It is not an object.
    static Text first_value(Text text) { return Fields(text.data(), text.data() + text.size()).any(); }

private:
    Fields(const char* begin, const char* end) : at_(begin), end_(end) {}

    void read(Text& value) {
        skip_space();
        value = any();
        skip_space();
        if (peek() == ',') {
            ++at_;
            skip_space();
        } else {
            take('}');
            skip_space();
            require(at_ == end_);
            done_ = true;
        }
    }

    char peek() const {
        require(at_ < end_);
        return *at_;
    }

    void take(char wanted) {
        require(peek() == wanted);
        ++at_;
    }

    void skip_space() {
        while (at_ < end_ && *at_ <= ' ' && (*at_ == ' ' || *at_ == '\t' || *at_ == '\r')) ++at_;
    }

    Text since(const char* begin) const { return {begin, static_cast<size_t>(at_ - begin)}; }

    // Consumes a string without escapes, and returns its content.
    Text plain_string() {
        take('"');
        const char* begin = at_;
        while (peek() != '"') {
            require(*at_ != '\\');
            ++at_;
        }
        return {begin, static_cast<size_t>(at_++ - begin)};
    }

    Text string() {
        const char* begin = at_;
        take('"');
        while (end_ - at_ >= 8) {
            const uint64_t bytes = eight_bytes(at_), marks = places_of('"', bytes) | places_of('\\', bytes);
            at_ += marks ? __builtin_ctzll(marks) / 8 : 8;
            if (marks) break;
        }
        while (peek() != '"') at_ += *at_ == '\\' ? 2 : 1;
        ++at_;
        return since(begin);
    }

    Text any() {
        const char* begin = at_;
        if (peek() == '"') return string();
        if (peek() == '[') return list();
        while (end_ - at_ >= 8 && are_digits(eight_bytes(at_))) at_ += 8;
        while (at_ < end_ && is_of_atom(*at_)) ++at_;
        require(at_ > begin);
        return since(begin);
    }

    static bool is_of_atom(char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '-' || c == '+' || c == '.' || c == 'E';
    }

    // Consumes a list. It must not contain objects, which are not history values.
    Text list() {
        const char* begin = at_;
        int depth = 0;
        do {
            const char next = peek();
            require(next != '{' && next != '}');
            if (next == '"') {
                string();
                continue;
            }
            depth += (next == '[') - (next == ']');
            ++at_;
        } while (depth > 0);
        return since(begin);
    }

    const char *at_, *end_;
    bool done_ = false;
};

// An integer of 64 bits, written as JSON writes it.
inline int64_t integer(Text text) {
    const bool negative = !text.empty() && text[0] == '-';
    Text digits = text.substr(negative);
    require(!digits.empty() && digits.size() <= 19 && (digits[0] != '0' || text.size() == 1));
    uint64_t value = 0;
    for (; digits.size() >= 8; digits.remove_prefix(8)) {
        require(are_digits(eight_bytes(digits.data())));
        value = 100'000'000 * value + of_digits(eight_bytes(digits.data()));
    }
    for (char digit : digits) {
        require(digit >= '0' && digit <= '9');
        value = 10 * value + static_cast<uint64_t>(digit - '0');
    }
    require(value <= INT64_MAX);
    return negative ? -static_cast<int64_t>(value) : static_cast<int64_t>(value);
}

}  // namespace splitbrain
