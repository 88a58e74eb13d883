// Splits EDN into forms. Most can be converted to JSON; the rest stay as text for the Python parser.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "interned.hpp"

namespace splitbrain {

// Iterates over the forms of a text. Plain input is like the output of Clojure's printer: ASCII outside strings, with
// no comments or discarded forms.
class Forms {
public:
    Forms(Text data, size_t begin) : data_(data), at_(data.data() + begin), end_(data.data() + data.size()) {}

    // Skips whitespace and peeks at the next character. Returns 0 at the end.
    char next() {
        while (at_ < end_ && is_space(*at_)) ++at_;
        return at_ < end_ ? *at_ : '\0';
    }

    void skip() { ++at_; }

    size_t place() const { return static_cast<size_t>(at_ - data_.data()); }

    // Consumes a form with its tags. It does not check that bracket types match, or that atoms are valid.
    Text form() {
        const char initial = next();
        const char* begin = at_;
        if (initial != '#' && is_of_atom(initial)) {  // Most forms are atoms.
            atom();
            return {begin, static_cast<size_t>(at_ - begin)};
        }
        while (next() == '#' && !begins_set()) tag();
        int depth = 0;
        do {
            const char first = next();
            if (first == '"') {
                string();
            } else if (first == '#' && !begins_set()) {
                tag();
            } else if (first == '#') {
                ++depth, at_ += 2;
            } else if (first == '[' || first == '(' || first == '{') {
                ++depth, ++at_;
            } else if (first == ']' || first == ')' || first == '}') {
                require(--depth >= 0);
                ++at_;
            } else {
                atom();
            }
        } while (depth > 0);
        return {begin, static_cast<size_t>(at_ - begin)};
    }

    void tag() {
        require(at_ + 1 < end_ && (is_letter(at_[1]) || at_[1] == ':'));
        ++at_;
        atom();
    }

    static bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

private:
    static bool is_space(char c) { return c == ' ' || c == ',' || c == '\n' || c == '\t' || c == '\r'; }

    static bool is_of_atom(char c) {
        static constexpr auto allowed = [] {
            std::array<bool, 256> flags{};
            for (char each = '!'; each <= '~'; ++each) flags[static_cast<uint8_t>(each)] = true;
            for (const char each : Text(",\";()[]{}")) flags[static_cast<uint8_t>(each)] = false;
            return flags;
        }();
        return allowed[static_cast<uint8_t>(c)];
    }

    bool begins_set() const { return at_ + 1 < end_ && at_[1] == '{'; }

    void atom() {
        const char* begin = at_;
        if (at_ + 1 < end_ && *at_ == '\\') {  // a character, which may be a bracket
            require(at_[1] > ' ' && at_[1] <= '~');
            at_ += 2;
        }
        at_ = std::find_if_not(at_, end_, [](char c) { return is_of_atom(c); });
        require(at_ > begin && (at_ == end_ || static_cast<unsigned char>(*at_) <= '~') && (at_ == end_ || *at_ != ';'));
    }

    void string() {
        for (++at_; at_ < end_ && *at_ != '"';) at_ += *at_ == '\\' ? 2 : 1;
        require(at_ < end_);
        ++at_;
    }

    Text data_;
    const char *at_, *end_;
};

// Converts one form to JSON.
class InJson {
public:
    // Appends the form. Returns false, with nothing appended, if it has no simple JSON equivalent.
    static bool append(Text form, std::string& json) {
        const size_t size = json.size();
        InJson told(form, json);
        if (told.any(0) && told.at_ == told.end_) return true;
        json.resize(size);
        return false;
    }

private:
    static constexpr int deepest = 50;

    InJson(Text form, std::string& json) : at_(form.data()), end_(form.data() + form.size()), json_(json) {}

    bool any(int depth) {
        if (at_ == end_) return false;
        if (*at_ == '"') return string();
        if (*at_ == '[' || *at_ == '(') return depth < deepest && list(depth);
        const char* begin = at_;
        while (at_ < end_ && is_of_name(*at_)) ++at_;
        return atom({begin, static_cast<size_t>(at_ - begin)});
    }

    bool list(int depth) {
        const char closing = *at_++ == '[' ? ']' : ')';
        json_ += '[';
        for (bool first = true;; first = false) {
            while (at_ < end_ && (*at_ == ' ' || *at_ == ',')) ++at_;
            if (at_ == end_) return false;
            if (*at_ == closing) break;
            if (!first) json_ += ',';
            if (!any(depth + 1)) return false;
        }
        ++at_;
        json_ += ']';
        return true;
    }

    bool string() {
        const char* begin = at_++;
        for (; at_ < end_ && *at_ != '"'; ++at_) {
            if (static_cast<unsigned char>(*at_) < ' ') return false;
            if (*at_ == '\\' && (++at_ == end_ || !std::strchr("\"\\bfnrt", *at_))) return false;
        }
        if (at_ == end_) return false;
        json_.append(begin, ++at_);
        return true;
    }

    bool atom(Text text) {
        if (text.empty()) return false;
        const bool keyword = text[0] == ':';
        if (keyword || Forms::is_letter(text[0])) {
            if (text == "nil") {
                json_ += "null";
            } else if (text == "true" || text == "false") {
                json_ += text;
            } else {
                if (text.size() == 1 && keyword) return false;
                ((json_ += '"') += text.substr(keyword)) += '"';
            }
            return true;
        }
        json_ += text;
        return is_number(text);
    }

    // Whether the number is spelled the same in JSON, and is short enough to rule out overflow.
    static bool is_number(Text text) {
        size_t at = text[0] == '-', begin = at;
        const auto digits = [&] {
            const size_t from = at;
            while (at < text.size() && text[at] >= '0' && text[at] <= '9') ++at;
            return at - from;
        };
        const size_t whole = digits();
        if (whole == 0 || whole > 18 || (text[begin] == '0' && (whole > 1 || text.size() == 2))) return false;
        if (at == text.size()) return true;
        return text[at++] == '.' && digits() > 0 && at == text.size() && text.size() < 30;
    }

    // Whether the character can occur in a simple name or number.
    static bool is_of_name(char c) {
        return Forms::is_letter(c) || (c >= '0' && c <= '9') || (c != '\0' && std::strchr("-_.:/*+!?<>=", c));
    }

    const char *at_, *end_;
    std::string& json_;
};

}  // namespace splitbrain
