// Splits EDN maps into one column per field, as records.hpp does for JSON. The fields are those of `records` in
// formats/jepsen/history.py. Values stay as text, which is validated when it is decoded.
// For unsupported input `require` throws, and Python reads the file instead.
#pragma once

#include "edn.hpp"
#include "records.hpp"

namespace splitbrain {

class EdnScanner {
public:
    EdnScanner(Text data, RecordColumns& columns) : data_(data), columns_(columns) {}

    void scan(const std::function<void()>& check_signals) {
        FormReader forms(data_, 0);
        // The records may be wrapped in one vector or list.
        const char closing = forms.peek() == '[' ? ']' : forms.peek() == '(' ? ')' : '\0';
        if (closing) forms.advance();
        size_t record_end = 0;
        while (forms.peek() != closing) {
            read_record(forms);
            record_end = forms.offset();
            if (columns_.is_full()) return columns_.finish(record_end);  // The caller wants no more records.
            if (columns_.lines.size() % signal_check_interval == 0) check_signals();
        }
        if (closing) forms.advance();
        forms.peek();  // Skip trailing whitespace.
        require(forms.offset() == data_.size());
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

    // The parent of the top-level fields: an index that no field has.
    static constexpr size_t top_level = RecordColumns::max_fields;

    void read_record(FormReader& forms) {
        const size_t begin = forms.offset();
        const Text skipped = data_.substr(lines_counted_to_, begin - lines_counted_to_);
        for (size_t at = skipped.find('\n'); at != Text::npos; at = skipped.find('\n', at + 1)) ++line_;
        lines_counted_to_ = begin;
        columns_.add_record(begin, line_, data_.size());
        require(!has_namespace(data_.substr(begin)));
        if (forms.peek() == '#') forms.skip_tag();  // as in #jepsen.history.Op{...}
        read_map(forms, top_level, 0);
    }

    void read_map(FormReader& forms, size_t parent, int depth) {
        require(depth < RecordColumns::max_depth && forms.peek() == '{');
        std::vector<Entry>& entries = entries_[depth];
        entries.clear();
        forms.advance();
        while (forms.peek() != '}') entries.push_back({forms.read_form(), forms.read_form()});
        forms.advance();

        // A nested map gets a column per key, unless it describes a fault or is an operation's value with numeric keys.
        const bool is_nemesis = parent == top_level && std::any_of(entries.begin(), entries.end(), is_nemesis_process);
        for (const auto& [key, value] : entries) {
            const size_t field = field_of(parent, key);
            // Cells use JSON's spelling of nil, so the EDN symbol `null` would be mistaken for it.
            require(value != "null" && (is_nemesis || !has_namespace(value)));
            const bool is_single_value = parent == top_level && key == ":value" && has_numbered_keys(value);
            if (value[0] != '{' || is_single_value) {
                columns_.set(field, value == "nil" ? "null" : value, /*is_json=*/true);
                continue;
            }
            columns_.set_object(field);  // The cell only records that the value is a map.
            FormReader inner(value, 0);
            if (!is_nemesis) read_map(inner, field, depth + 1);
        }
    }

    // Returns the key's column, which is added on first use. In {:a {:b 1}}, the inner one is named "a.b".
    size_t field_of(size_t parent, Text key) {
        for (const Child& child : children_[parent])
            if (child.key == key) return child.field;
        const std::string prefix = parent == top_level ? "" : columns_.fields[parent].path + ".";
        const size_t field = columns_.add_field(prefix + name_of(key));
        children_[parent].push_back({key, field});
        return field;
    }

    // The field name for a keyword, a string or an integer.
    static std::string name_of(Text key) {
        if (key[0] != ':' && key[0] != '"') return std::to_string(parse_integer(key));
        const Text name = key[0] == ':' ? key.substr(1) : key.substr(1, key.size() - 2);
        require(!name.empty() && is_unescaped_ascii(name));
        return std::string(name);
    }

    static bool is_nemesis_process(const Entry& entry) { return entry.key == ":process" && entry.value == ":nemesis"; }

    // As in `#:db{:id 1}`, which renames the map's keys.
    static bool has_namespace(Text form) { return form.substr(0, 2) == "#:"; }

    // Whether the form is a map such as the balances `{0 10, 1 5}`.
    static bool has_numbered_keys(Text form) {
        FormReader inner(form, 1);
        return form[0] == '{' && is_digit(inner.peek()) && parse_integer(inner.read_form()) >= 0;
    }

    const Text data_;
    RecordColumns& columns_;
    int64_t line_ = 1;
    size_t lines_counted_to_ = 0;  // an offset
    std::array<std::vector<Child>, top_level + 1> children_;
    std::array<std::vector<Entry>, RecordColumns::max_depth> entries_;  // One reusable buffer per depth.
};

}  // namespace splitbrain
