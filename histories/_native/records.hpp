// Splits JSON Lines, a JSON array or CSV into one column per field, without interpreting the fields.
// formats/sampled/scan.py describes the result. For unsupported input `require` throws, and Python reads the file.
#pragma once

#include <algorithm>
#include <array>
#include <map>

#include "chunks.hpp"
#include "timestamps.hpp"

namespace splitbrain {

// The cells of all records. A cell is a number that identifies a field's text.
// `Texts` is an `InternTable` for a whole file, and a `TextList` for a chunk.
template <class Texts>
class BasicRecordColumns {
public:
    // Cells with a fixed number. The text with id n is the cell `null + n`, and the text "null" has id 0.
    static constexpr int32_t absent = 0, object = 1, null = 2;
    // Within these limits, formats/rows/table.py also gives each nested field a column.
    static constexpr size_t max_fields = 60;
    static constexpr int max_depth = 6;

    struct Field {
        std::string path;
        int64_t unit = 0;            // nanoseconds per unit for a timestamp field, and otherwise 0
        std::vector<int32_t> cells;  // for timestamps, their types
        std::vector<int64_t> times;
        std::string name;  // the last part of a JSON path, which distinguishes {"a.b": 1} from {"a": {"b": 1}}
    };

    std::map<std::string, int64_t> units;  // the unit of each timestamp field, by path
    size_t max_records = SIZE_MAX;
    std::vector<Field> fields;
    std::vector<int64_t> offsets;  // where each record begins, and where the last one ends
    std::vector<int32_t> lines;
    Texts texts;

    size_t add_field(const std::string& path, const std::string& name = "") {
        const auto has_path = [&](const Field& field) { return field.path == path; };
        require(fields.size() < max_fields && std::none_of(fields.begin(), fields.end(), has_path));
        fields.push_back({path, units.count(path) ? units[path] : 0, {}, {}, name});
        reserve(fields.back());
        return fields.size() - 1;
    }

    // Makes room for this many records, also in the fields that are added later.
    void reserve(size_t records) {
        offsets.reserve(records);
        lines.reserve(records);
        for (Field& field : fields) reserve(field);
    }

    void add_record(size_t offset, int64_t line, size_t file_size) {
        require(line < max_rows && lines.size() < max_rows);
        if (lines.size() == sample_records) reserve_for_file(offset, file_size);
        offsets.push_back(static_cast<int64_t>(offset));
        lines.push_back(static_cast<int32_t>(line));
    }

    // Sets a field of the current record. Timestamps are parsed, and other texts are interned.
    void set(size_t index, Text text, bool is_json) {
        Field& field = next_cell_of(index);
        if (field.unit) return set_time(field, parse_timestamp(text, field.unit, is_json));
        const int32_t cell = text.empty() ? absent : null + texts.intern(text);
        field.cells.push_back(cell);
    }

    void set_object(size_t index) {
        require(!fields[index].unit);
        next_cell_of(index).cells.push_back(object);
    }

    void finish(size_t offset) {
        offsets.push_back(static_cast<int64_t>(offset));
        for (Field& field : fields) pad(field, lines.size());
    }

    bool is_full() const { return lines.size() == max_records; }

    // Appends the records of a finished chunk, which follows `offset` bytes and `line_count` lines of the file.
    void append(const BasicRecordColumns<TextList>& chunk, size_t offset, int64_t line_count, size_t file_size) {
        const TextIds ids = texts.intern_all(chunk.texts);
        // Branchless, because nulls are unpredictable. The id of null is 0, so it and the cells below it stay.
        const auto in_file = [&](int32_t cell) { return std::min(cell, null) + ids[std::max(cell - null, 0)]; };
        for (const auto& source : chunk.fields) {
            Field& field = find_or_add_field(source.path, source.name);
            pad(field, lines.size());
            field.times.insert(field.times.end(), source.times.begin(), source.times.end());
            const auto cells = field.cells.insert(field.cells.end(), source.cells.begin(), source.cells.end());
            if (!field.unit) std::transform(cells, field.cells.end(), cells, in_file);
        }
        const size_t count = chunk.lines.size(), previous = lines.size();
        require(!count || (line_count + chunk.lines.back() < max_rows && previous + count < max_rows));
        offsets.resize(previous + count);
        lines.resize(previous + count);
        for (size_t i = 0; i < count; ++i) {
            offsets[previous + i] = static_cast<int64_t>(offset) + chunk.offsets[i];
            lines[previous + i] = static_cast<int32_t>(line_count + chunk.lines[i]);
        }
        if (previous < sample_records && lines.size() >= sample_records)
            reserve_for_file(static_cast<size_t>(offsets[sample_records - 1]), file_size);
    }

private:
    static constexpr size_t sample_records = 1000;

    // Estimates the number of records from the size of the sample, with a 10% margin.
    void reserve_for_file(size_t sample_size, size_t file_size) {
        constexpr size_t min_record_bytes = 16;
        reserve(std::min(file_size / min_record_bytes, file_size * (sample_records * 11 / 10) / sample_size));
    }

    Field& find_or_add_field(const std::string& path, const std::string& name) {
        for (Field& field : fields)
            if (field.path == path && field.name == name) return field;
        return fields[add_field(path, name)];
    }

    Field& next_cell_of(size_t index) {
        Field& field = fields[index];
        if (field.cells.size() + 1 != lines.size()) {
            require(field.cells.size() < lines.size());  // Otherwise the record has this field twice.
            pad(field, lines.size() - 1);
        }
        return field;
    }

    static void set_time(Field& field, const Timestamp& time) {
        const auto type = static_cast<int32_t>(time.type);
        field.cells.push_back(type);
        field.times.push_back(time.nanoseconds);
    }

    static void pad(Field& field, size_t size) {
        while (field.cells.size() < size) {
            field.cells.push_back(absent);
            if (field.unit) field.times.push_back(no_time);
        }
    }

    void reserve(Field& field) const {
        field.cells.reserve(lines.capacity());
        if (field.unit) field.times.reserve(lines.capacity());
    }
};

using RecordColumns = BasicRecordColumns<InternTable>;

template <class Columns>
class JsonScanner {
public:
    JsonScanner(Text data, Columns& columns)
        : begin_(data.data()), cursor_(begin_), end_(begin_ + data.size()), columns_(columns) {}

    void scan(const std::function<void()>& check_signals) {
        skip_space();
        const bool is_array = consume('[');
        for (int64_t previous_line = 0;;) {
            const int64_t line = line_;
            columns_.add_record(static_cast<size_t>(cursor_ - begin_), line, static_cast<size_t>(end_ - begin_));
            read_object(/*parent=*/0, /*depth=*/0);
            require(is_array || (line > previous_line && line_ == line));  // JSON Lines: one record per line
            previous_line = line;
            const auto record_end = static_cast<size_t>(cursor_ - begin_);
            skip_space();
            if (columns_.is_full()) return columns_.finish(record_end);
            if (is_array ? !consume(',') : cursor_ == end_) {  // after the last record
                require((!is_array || consume(']')) && cursor_ == end_);
                return columns_.finish(record_end);
            }
            if (columns_.lines.size() % signal_check_interval == 0) check_signals();
        }
    }

    int64_t newlines() const { return line_ - 1; }

private:
    // Most records have their fields in the same order, so the scanner remembers which field came next the last time.
    // Its label is all text between two values, such as `, "key": `.
    struct Prediction {
        Text label;
        int64_t newlines = 0;  // in the label
        size_t node = 0;
    };

    // Node 0 is the record, and node n is the field n - 1.
    struct Node {
        Text quoted_name;
        size_t parent = 0;
        bool is_process = false;
        Prediction first{}, next{};  // its first nested field, and the field after it
    };

    // Inlining all steps but the rare ones saves a tenth of the scan.
    [[gnu::flatten]] void read_object(size_t parent, int depth) {
        require(depth < RecordColumns::max_depth && peek() == '{');
        ++cursor_;
        bool is_nemesis = false;
        for (Prediction* field = &nodes_[parent].first; read_label(*field, parent);) {
            const size_t node = field->node;
            field = &nodes_[node].next;
            // The details of a fault get no columns.
            if (is_nemesis && (peek() == '{' || peek() == '[')) {
                columns_.set_object(node - 1);
                skip_collection();
            } else if (peek() == '{') {
                columns_.set_object(node - 1);
                read_object(node, depth + 1);
            } else {
                const Text value = read_value();
                columns_.set(node - 1, value, /*is_json=*/true);
                is_nemesis |= nodes_[node].is_process && value == "\"nemesis\"";
            }
        }
    }

    // Advances to the next field's value, and corrects the prediction. Returns false after the object's last field.
    bool read_label(Prediction& field, size_t parent) {
        if (!has_label(cursor_, end_, field.label)) return read_unpredicted_label(field, parent);
        cursor_ += field.label.size();
        line_ += field.newlines;
        skip_space();
        return true;
    }

    [[gnu::noinline]] bool read_unpredicted_label(Prediction& field, size_t parent) {
        const char* const begin = cursor_;
        const int64_t line = line_;
        skip_space();
        if (peek() == '}') {
            ++cursor_;
            return false;
        }
        const bool is_first = &field == &nodes_[parent].first;
        require((is_first || consume(',')) && peek() == '"');
        const size_t node = node_of(read_value(), parent);
        skip_space();
        require(consume(':'));
        field = {Text(begin, static_cast<size_t>(cursor_ - begin)), line_ - line, node};
        return true;
    }

    // A new name gets a node and a column.
    size_t node_of(Text quoted, size_t parent) {
        for (size_t node = 1; node < node_count_; ++node)
            if (nodes_[node].parent == parent && nodes_[node].quoted_name == quoted) return node;
        const std::string name(quoted.substr(1, quoted.size() - 2));
        require(name.find('\\') == name.npos);
        columns_.add_field(parent ? columns_.fields[parent - 1].path + "." + name : name, name);
        nodes_.at(node_count_) = {quoted, parent, !parent && name == "process"};
        return node_count_++;
    }

    Text read_value() {
        const Text value = FieldReader::first_value({cursor_, static_cast<size_t>(end_ - cursor_)});
        if (value[0] == '[') line_ += std::count(value.begin(), value.end(), '\n');
        cursor_ += value.size();
        return value;
    }

    // Skips an object or a list, without validating it.
    void skip_collection() {
        int depth = 0;
        do {
            const char next = peek();
            if (next == '"') {
                read_value();
                continue;
            }
            depth += (next == '{' || next == '[') - (next == '}' || next == ']');
            line_ += next == '\n';
            ++cursor_;
        } while (depth > 0);
    }

    char peek() const {
        require(cursor_ < end_);
        return *cursor_;
    }

    bool consume(char wanted) {
        if (peek() != wanted) return false;
        ++cursor_;
        skip_space();
        return true;
    }

    void skip_space() {
        // The comparison with ' ' rejects most characters at once.
        for (; cursor_ < end_ && *cursor_ <= ' ' &&
               (*cursor_ == ' ' || *cursor_ == '\n' || *cursor_ == '\r' || *cursor_ == '\t');
             ++cursor_)
            line_ += *cursor_ == '\n';
    }

    const char *begin_, *cursor_, *end_;
    int64_t line_ = 1;
    Columns& columns_;
    std::array<Node, RecordColumns::max_fields + 1> nodes_{};
    size_t node_count_ = 1;
};

// The records in a chunk of JSON Lines.
struct ScannedChunk {
    Text text;
    BasicRecordColumns<TextList> columns;
    int64_t newlines;

    ScannedChunk(Text chunk, const std::map<std::string, int64_t>& units) : text(chunk) {
        const size_t first = text.find_first_not_of(" \t\r\n");
        if (first == Text::npos) {
            newlines = std::count(text.begin(), text.end(), '\n');
            return;
        }
        require(text[first] == '{');
        constexpr size_t usual_records = 1000;
        columns.units = units;
        columns.reserve(usual_records);
        JsonScanner scanner(text, columns);
        scanner.scan([] {});
        newlines = scanner.newlines();
    }
};

// Scans a whole file of JSON Lines in chunks, and an array or a limited number of records in one piece.
inline void scan_json(Text data, RecordColumns& columns, const Threads& threads) {
    const size_t first = data.find_first_not_of(" \t\r\n");
    require(first != Text::npos);
    if (data[first] == '[' || columns.max_records != SIZE_MAX) return JsonScanner(data, columns).scan(threads.poll);

    const std::vector<Text> chunks = chunks_of(data);
    const auto scan = [&chunks, units = columns.units](Task task) { return ScannedChunk(chunks[task.index], units); };
    int64_t line_count = 0;
    run_in_order(chunks.size(), threads, scan, [&](const ScannedChunk& chunk) {
        columns.append(chunk.columns, static_cast<size_t>(chunk.text.data() - data.data()), line_count, data.size());
        line_count += chunk.newlines;
    });
    columns.finish(data.rfind('}') + 1);
}

// A table whose first line is the header, and whose rows are one line each.
class CsvScanner {
public:
    CsvScanner(Text data, char delimiter, RecordColumns& columns)
        : data_(data), delimiter_(delimiter), columns_(columns) {}

    void scan(const std::function<void()>& check_signals) {
        Text header = take_line();
        do columns_.add_field(std::string(take_cell(header)));
        while (take_prefix(header, delimiter_));
        for (int64_t number = 2; cursor_ < data_.size() && !columns_.is_full(); ++number) {
            if (number % signal_check_interval == 0) check_signals();
            const size_t offset = cursor_;
            Text line = take_line();
            if (line.empty()) continue;
            columns_.add_record(offset, number, data_.size());
            for (size_t index = 0; index < columns_.fields.size(); ++index) {
                require(!index || take_prefix(line, delimiter_));
                columns_.set(index, take_cell(line), /*is_json=*/false);
            }
            require(line.empty());
        }
        columns_.finish(cursor_);
    }

private:
    Text take_line() {
        Text line = data_.substr(cursor_, data_.find('\n', cursor_) - cursor_);
        cursor_ = std::min(cursor_ + line.size() + 1, data_.size());
        if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
        require(line.find('\r') == Text::npos);
        return line;
    }

    // The cell without its outer quotes and spaces. Inner quotes stay doubled.
    Text take_cell(Text& line) const {
        while (take_prefix(line, ' ')) {
        }
        const bool is_quoted = take_prefix(line, '"');
        size_t end = 0;
        if (is_quoted) {
            // Find the closing quote, skipping doubled ones.
            while ((end = line.find('"', end)) != Text::npos && line.substr(end, 2) == "\"\"") end += 2;
            require(end != Text::npos);
        } else {
            while (end < line.size() && line[end] != delimiter_ && line[end] != '"') ++end;
        }
        Text cell = line.substr(0, end);
        line.remove_prefix(end + is_quoted);
        // Quoted spaces belong to a string, but not to a number. Python tells them apart.
        require(!is_quoted || cell.empty() || (cell.front() != ' ' && cell.back() != ' '));
        while (!cell.empty() && cell.back() == ' ') cell.remove_suffix(1);
        return cell;
    }

    const Text data_;
    const char delimiter_;
    RecordColumns& columns_;
    size_t cursor_ = 0;
};

// `CellType` in formats/sampled/scan.py has the same numbers. Python decodes and classifies the irregular cells.
enum class CellType : uint8_t { irregular, integer, decimal, string };

// Whether the text is certainly an ordinary string. It must need no escapes, have no `{` or `=` as a nested record
// would, and contain a digit, which rules out words such as "none".
inline bool is_regular_string(Text text) {
    static constexpr uint8_t digit = 1, special = 2;
    static constexpr auto flags_of = [] {
        std::array<uint8_t, 256> flags{};
        for (int c = 0; c < 256; ++c) {
            if (c >= '0' && c <= '9') flags[c] = digit;
            if (c < ' ' || c > '~' || c == '"' || c == '\\' || c == '{' || c == '=') flags[c] = special;
        }
        return flags;
    }();
    uint8_t flags = 0;
    for (const char c : text) flags |= flags_of[static_cast<uint8_t>(c)];
    return flags == digit;
}

// Whether a CSV cell may be a number, or a literal of JSON or Python.
inline bool may_be_literal(Text text) {
    if (is_digit(text[0])) {
        Text rest = text;
        take_digits(rest);
        // A hyphen after the digits indicates a date or an id.
        return !take_prefix(rest, '-') && text.find_first_not_of("0123456789.,eE+-") == Text::npos;
    }
    if (text[0] != '(') return text[0] == '[' || text[0] == '-' || text[0] == '+';
    // A name after the parenthesis, as in `(error 1)`, rules out a tuple, except for `(set(), 1)` and `(b'x', 1)`.
    const bool has_name = text.size() > 1 && text[1] >= 'a' && text[1] <= 'z' && text.substr(1, 3) != "set";
    return !has_name || text.find('\'') != Text::npos;
}

// A regular number is short, and has no leading or trailing zeros. 0 and 1 are irregular, as they may mean booleans.
inline CellType type_of(Text text, bool is_json) {
    // Lengths in characters. Longer numbers are left to Python.
    constexpr size_t max_int64_digits = 19, max_json_decimal = 24, max_csv_decimal = 16;
    Text rest = text;
    const Text whole = take_digits(rest);
    if (!whole.empty() && whole.size() <= max_int64_digits && (whole[0] != '0' || whole.size() == 1)) {
        if (rest.empty()) return text == "0" || text == "1" ? CellType::irregular : CellType::integer;
        const bool has_fraction =
            take_prefix(rest, '.') && !take_digits(rest).empty() && rest.empty() && text.back() != '0';
        if (has_fraction && text.size() <= (is_json ? max_json_decimal : max_csv_decimal)) return CellType::decimal;
    }
    const bool is_string = is_json ? text[0] == '"' : !may_be_literal(text);
    const bool is_regular = is_string && is_regular_string(is_json ? text.substr(1, text.size() - 2) : text);
    return is_regular ? CellType::string : CellType::irregular;
}

// Returns the type of each cell number. Those up to `null` are irregular.
inline std::vector<CellType> cell_types(const InternTable& texts, bool is_json, const Threads& threads) {
    constexpr size_t block_size = 1 << 14;
    std::vector<CellType> types(RecordColumns::null + 1);
    const auto classify = [&](Task task) {
        std::vector<CellType> block;
        const size_t begin = 1 + task.index * block_size, end = std::min(begin + block_size, texts.size());
        for (size_t id = begin; id < end; ++id) block.push_back(type_of(texts[id], is_json));
        return block;
    };
    run_in_order(texts.size() / block_size + 1, threads, classify,
                 [&](const std::vector<CellType>& block) { types.insert(types.end(), block.begin(), block.end()); });
    return types;
}

// Writes a cell as JSON, by calling `write` for each part. An irregular CSV cell becomes a string, which Python has yet
// to interpret.
template <class Write>
void write_json(Text text, CellType type, bool is_json, Write write) {
    if (is_json || type == CellType::integer || type == CellType::decimal) return write(text);
    write("\"");
    if (type == CellType::string) write(text);
    // CSV doubles its quotes, so the second one is skipped.
    for (size_t at = 0; type == CellType::irregular && at < text.size(); at += text[at] == '"' ? 2 : 1) {
        if (text[at] == '"' || text[at] == '\\' || text[at] == '\t') write("\\");
        write(text[at] == '\t' ? "t" : text.substr(at, 1));
    }
    write("\"");
}

}  // namespace splitbrain
