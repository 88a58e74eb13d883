// Splits EDN maps into one column per field, as records.hpp does for JSON. The fields are those of `records` in
// formats/jepsen/history.py. Values stay as text, which is validated when it is decoded.
#pragma once

#include "edn.hpp"
#include "records.hpp"

namespace splitbrain {

class EdnScanner {
public:
    EdnScanner(Text data, RecordColumns& columns) : data_(data), columns_(columns) {}

    void scan(const std::function<void()>& pause) {
        Forms forms(data_, 0);
        const char closing = forms.next() == '[' ? ']' : forms.next() == '(' ? ')' : '\0';
        if (closing) forms.skip();
        size_t record_end = 0;
        while (forms.next() != closing) {
            read_record(forms);
            record_end = forms.place();
            if (columns_.is_full()) return columns_.finish(record_end);
            if (columns_.lines.size() % 20000 == 0) pause();
        }
        if (closing) forms.skip();
        forms.next();
        require(forms.place() == data_.size());
        columns_.finish(record_end);
    }

private:
    struct Entry {
        Text key, value;
    };

    // A key that has occurred in the record or in a nested map, and its column.
    struct Child {
        Text key;
        size_t field;
    };

    // The parent of the top-level fields.
    static constexpr size_t record = RecordColumns::max_fields;

    void read_record(Forms& forms) {
        const size_t begin = forms.place();
        const Text skipped = data_.substr(counted_, begin - counted_);
        for (size_t at = skipped.find('\n'); at != Text::npos; at = skipped.find('\n', at + 1)) ++line_;
        counted_ = begin;
        columns_.add_record(begin, line_, data_.size());
        require(!has_namespace(data_.substr(begin)));
        if (forms.next() == '#') forms.tag();
        read_map(forms, record, 0);
    }

    void read_map(Forms& forms, size_t parent, int depth) {
        require(depth < RecordColumns::max_depth && forms.next() == '{');
        std::vector<Entry>& entries = entries_[depth];
        entries.clear();
        forms.skip();
        while (forms.next() != '}') entries.push_back({forms.form(), forms.form()});
        forms.skip();

        const bool is_nemesis = parent == record && std::any_of(entries.begin(), entries.end(), names_nemesis);
        for (const auto& [key, value] : entries) {
            const size_t field = field_of(parent, key);
            require(value != "null" && (is_nemesis || !has_namespace(value)));  // `null` is a symbol.
            const bool is_data = parent == record && key == ":value" && has_numbered_keys(value);
            if (value[0] != '{' || is_data) {
                columns_.set(field, value == "nil" ? "null" : value, true);
                continue;
            }
            columns_.set_object(field);
            Forms inner(value, 0);
            if (!is_nemesis) read_map(inner, field, depth + 1);
        }
    }

    size_t field_of(size_t parent, Text key) {
        for (const Child& child : children_[parent])
            if (child.key == key) return child.field;
        const std::string prefix = parent == record ? "" : columns_.fields[parent].path + ".";
        const size_t field = columns_.add_field(prefix + name_of(key));
        children_[parent].push_back({key, field});
        return field;
    }

    // The field name for a keyword, a string or an integer.
    static std::string name_of(Text key) {
        if (key[0] != ':' && key[0] != '"') return std::to_string(integer(key));
        const Text name = key[0] == ':' ? key.substr(1) : key.substr(1, key.size() - 2);
        require(!name.empty() && is_plain_text(name));
        return std::string(name);
    }

    static bool names_nemesis(const Entry& entry) { return entry.key == ":process" && entry.value == ":nemesis"; }

    // As in `#:db{:id 1}`, which renames the map's keys.
    static bool has_namespace(Text form) { return form.substr(0, 2) == "#:"; }

    // Whether the form is a map such as the balances `{0 10, 1 5}`.
    static bool has_numbered_keys(Text form) {
        Forms inner(form, 1);
        return form[0] == '{' && is_digit(inner.next()) && integer(inner.form()) >= 0;
    }

    const Text data_;
    RecordColumns& columns_;
    int64_t line_ = 1;
    size_t counted_ = 0;  // The offset up to which lines have been counted.
    std::array<std::vector<Child>, record + 1> children_;
    std::array<std::vector<Entry>, RecordColumns::max_depth> entries_;  // One reusable buffer per depth.
};

}  // namespace splitbrain
