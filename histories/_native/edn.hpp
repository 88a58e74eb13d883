// Splits EDN into forms. Most can be converted to JSON; the rest stay as text for the Python parser.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "interned.hpp"

namespace splitbrain {

// Iterates over the forms of a text. It supports the output of Clojure's printer: ASCII outside strings, with no
// comments or discarded forms. For other input `require` throws, and Python reads the file instead.
class FormReader {
public:
    FormReader(Text data, size_t begin) : data_(data), cursor_(data.data() + begin), end_(data.data() + data.size()) {}

    // Skips whitespace and peeks at the next character. Returns 0 at the end.
    char peek() {
        while (cursor_ < end_ && is_space(*cursor_)) ++cursor_;
        return cursor_ < end_ ? *cursor_ : '\0';
    }

    void advance() { ++cursor_; }

    size_t offset() const { return static_cast<size_t>(cursor_ - data_.data()); }

    // Consumes a form with its tags. It does not check that bracket types match, or that atoms are valid.
    Text read_form() {
        const char initial = peek();
        const char* begin = cursor_;
        if (initial != '#' && is_atom_char(initial)) {  // Most forms are atoms.
            skip_atom();
            return {begin, static_cast<size_t>(cursor_ - begin)};
        }
        while (peek() == '#' && !begins_set()) skip_tag();
        int depth = 0;
        do {
            const char first = peek();
            if (first == '"') {
                skip_string();
            } else if (first == '#' && !begins_set()) {
                skip_tag();
            } else if (first == '#') {  // a set: #{
                ++depth;
                cursor_ += 2;
            } else if (first == '[' || first == '(' || first == '{') {
                ++depth;
                ++cursor_;
            } else if (first == ']' || first == ')' || first == '}') {
                require(--depth >= 0);
                ++cursor_;
            } else {
                skip_atom();
            }
        } while (depth > 0);
        return {begin, static_cast<size_t>(cursor_ - begin)};
    }

    // Skips a tag such as `#inst`, or a map's namespace such as `#:db`.
    void skip_tag() {
        require(cursor_ + 1 < end_ && (is_letter(cursor_[1]) || cursor_[1] == ':'));
        ++cursor_;
        skip_atom();
    }

    static bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

private:
    static bool is_space(char c) { return c == ' ' || c == ',' || c == '\n' || c == '\t' || c == '\r'; }

    static bool is_atom_char(char c) {
        static constexpr auto allowed = [] {
            std::array<bool, 256> flags{};
            for (char each = '!'; each <= '~'; ++each) flags[static_cast<uint8_t>(each)] = true;
            for (const char each : Text(",\";()[]{}")) flags[static_cast<uint8_t>(each)] = false;
            return flags;
        }();
        return allowed[static_cast<uint8_t>(c)];
    }

    bool begins_set() const { return cursor_ + 1 < end_ && cursor_[1] == '{'; }

    void skip_atom() {
        const char* begin = cursor_;
        if (cursor_ + 1 < end_ && *cursor_ == '\\') {  // a character, which may be a bracket
            require(cursor_[1] > ' ' && cursor_[1] <= '~');
            cursor_ += 2;
        }
        cursor_ = std::find_if_not(cursor_, end_, [](char c) { return is_atom_char(c); });
        // The atom must not be empty, or end at a non-ASCII character or a comment.
        require(cursor_ > begin && (cursor_ == end_ || static_cast<unsigned char>(*cursor_) <= '~') &&
                (cursor_ == end_ || *cursor_ != ';'));
    }

    void skip_string() {
        for (++cursor_; cursor_ < end_ && *cursor_ != '"';) cursor_ += *cursor_ == '\\' ? 2 : 1;
        require(cursor_ < end_);
        ++cursor_;
    }

    Text data_;
    const char *cursor_, *end_;
};

// Converts one form to JSON.
class EdnToJson {
public:
    // Appends the form. Returns false, with nothing appended, if it has no simple JSON equivalent.
    static bool append(Text form, std::string& json) {
        const size_t size = json.size();
        EdnToJson converter(form, json);
        if (converter.convert_value(0) && converter.cursor_ == converter.end_) return true;
        json.resize(size);
        return false;
    }

private:
    // Deeper lists and longer numbers are left to Python. 18 digits always fit into 64 bits.
    static constexpr int max_depth = 50;
    static constexpr size_t max_integer_digits = 18, decimal_length_limit = 30;

    EdnToJson(Text form, std::string& json) : cursor_(form.data()), end_(form.data() + form.size()), json_(json) {}

    bool convert_value(int depth) {
        if (cursor_ == end_) return false;
        if (*cursor_ == '"') return convert_string();
        if (*cursor_ == '[' || *cursor_ == '(') return depth < max_depth && convert_list(depth);
        const char* begin = cursor_;
        while (cursor_ < end_ && is_name_char(*cursor_)) ++cursor_;
        return convert_atom({begin, static_cast<size_t>(cursor_ - begin)});
    }

    bool convert_list(int depth) {
        const char closing = *cursor_++ == '[' ? ']' : ')';
        json_ += '[';
        for (bool first = true;; first = false) {
            while (cursor_ < end_ && (*cursor_ == ' ' || *cursor_ == ',')) ++cursor_;
            if (cursor_ == end_) return false;
            if (*cursor_ == closing) break;
            if (!first) json_ += ',';
            if (!convert_value(depth + 1)) return false;
        }
        ++cursor_;
        json_ += ']';
        return true;
    }

    // Copies a string if it is also valid JSON: it has no control characters, and only escapes that both share.
    bool convert_string() {
        const char* begin = cursor_++;
        for (; cursor_ < end_ && *cursor_ != '"'; ++cursor_) {
            if (static_cast<unsigned char>(*cursor_) < ' ') return false;
            if (*cursor_ == '\\' && (++cursor_ == end_ || !std::strchr("\"\\bfnrt", *cursor_))) return false;
        }
        if (cursor_ == end_) return false;
        json_.append(begin, ++cursor_);
        return true;
    }

    bool convert_atom(Text text) {
        if (text.empty()) return false;
        const bool keyword = text[0] == ':';
        if (keyword || FormReader::is_letter(text[0])) {
            if (text == "nil") {
                json_ += "null";
            } else if (text == "true" || text == "false") {
                json_ += text;
            } else {
                if (text.size() == 1 && keyword) return false;
                ((json_ += '"') += text.substr(keyword)) += '"';  // Both :ok and ok become "ok".
            }
            return true;
        }
        json_ += text;
        return is_number(text);
    }

    // Whether the number is spelled the same in JSON, and is short enough to rule out overflow.
    static bool is_number(Text text) {
        size_t at = text[0] == '-', begin = at;
        const auto skip_digits = [&] {
            const size_t from = at;
            while (at < text.size() && text[at] >= '0' && text[at] <= '9') ++at;
            return at - from;
        };
        const size_t integer_digits = skip_digits();
        // Leading zeros and -0 are left to Python.
        if (integer_digits == 0 || integer_digits > max_integer_digits ||
            (text[begin] == '0' && (integer_digits > 1 || text.size() == 2)))
            return false;
        if (at == text.size()) return true;
        // The rest must be a fraction, without an exponent or a suffix.
        return text[at++] == '.' && skip_digits() > 0 && at == text.size() && text.size() < decimal_length_limit;
    }

    // Whether the character can occur in a simple name or number.
    static bool is_name_char(char c) {
        return FormReader::is_letter(c) || (c >= '0' && c <= '9') || (c != '\0' && std::strchr("-_.:/*+!?<>=", c));
    }

    const char *cursor_, *end_;
    std::string& json_;
};

}  // namespace splitbrain
