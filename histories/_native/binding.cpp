// Python bindings for the history readers and column functions, using the limited API. See _reader.pyi for the return
// values.
// `guarded` converts C++ exceptions to Python exceptions, and `Py_BuildValue("")` is None.
#include "../../splitbrain/support/python.hpp"

#include <exception>
#include <new>
#include <optional>
#include <unordered_set>
#include <vector>

#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "conversions.hpp"
#include "edn_records.hpp"
#include "foreign.hpp"
#include "jepsen.hpp"
#include "large_files.hpp"
#include "ours.hpp"
#include "passes.hpp"
#include "records.hpp"
#include "scanned.hpp"
#include "step_lists.hpp"
#include "time_columns.hpp"

namespace {

using namespace splitbrain;

// The columns refer to the list `values_json` by index. `other_lines` locates the lines that Python parses itself, such
// as nemesis events.
PyObject* columns_of(Rows& rows, const std::string& values_json, const std::vector<int64_t>& other_lines) {
    Ref items[] = {move_to_array(rows.process),
                   move_to_array(rows.f),
                   move_to_array(rows.key),
                   move_to_array(rows.input),
                   move_to_array(rows.output),
                   move_to_array(rows.outcome),
                   move_to_array(rows.call),
                   move_to_array(rows.ret),
                   move_to_array(rows.invoked),
                   move_to_array(rows.completed),
                   move_to_array(rows.node),
                   move_to_array(rows.error),
                   move_to_array(rows.invocation_lines),
                   move_to_array(rows.completion_lines),
                   Ref(bytes_of(other_lines)),
                   Ref(PyBytes_FromStringAndSize(values_json.data(), static_cast<Py_ssize_t>(values_json.size())))};
    Ref tuple(PyTuple_New(std::size(items)));
    Py_ssize_t index = 0;
    for (Ref& item : items) PyTuple_SetItem(tuple, index++, item.release());
    return tuple.release();
}

// Returns (count, first line, first client) for operations that were moved to new processes.
// That happens if a client continues after an unknown outcome, or while another of its operations is pending.
PyObject* summary_of(const ProcessNumbering::Reassignments& reassignments) {
    return Py_BuildValue("LLL", static_cast<long long>(reassignments.count), static_cast<long long>(reassignments.line),
                         static_cast<long long>(reassignments.client));
}

PyObject* to_python(SplitbrainReader& reader, Text) {
    return columns_of(reader.rows, reader.texts.json_list(), reader.other_lines);
}

// `roles` tells for each value whether it was used as an operation name, a node, an error or a field name.
PyObject* to_python(ThirdPartyReader& reader, Text) {
    return Py_BuildValue("NNNNLiN", columns_of(reader.rows, reader.values_json, reader.other_lines),
                         bytes_of(reader.roles), summary_of(reader.processes.after_unknown),
                         summary_of(reader.processes.while_pending), static_cast<long long>(reader.connect_errors),
                         int{reader.is_order_ambiguous}, bytes_of(reader.processes.fresh_process_owners()));
}

template <bool is_json>
PyObject* to_python(JepsenReader<is_json>& reader, Text data) {
    // EDN values without a JSON form are null in this list. `unconverted` locates them for Python's parser.
    const std::string values_json = reader.json_list(data);
    std::string unknown_fields;
    for (const Text name : reader.unknown_fields) (unknown_fields += name) += ' ';
    return Py_BuildValue("NNNNNsiN", columns_of(reader.rows, values_json, reader.other_lines),
                         summary_of(reader.processes.after_unknown), summary_of(reader.processes.while_pending),
                         bytes_of(reader.has_output_field), bytes_of(reader.unconverted), unknown_fields.c_str(),
                         reader.has_times | reader.has_keys << 1, bytes_of(reader.processes.fresh_process_owners()));
}

// Reads the buffer from an offset. Returns an empty tuple if the input needs Python's general reader.
template <class Reader>
PyObject* read(PyObject*, PyObject* arguments) {
    Py_buffer data{};
    Py_ssize_t begin;
    unsigned threads;
    if (!PyArg_ParseTuple(arguments, "y*nI", &data, &begin, &threads)) return nullptr;
    PyObject* result = nullptr;
    try {
        Reader reader;
        const Text text{static_cast<const char*>(data.buf), static_cast<size_t>(data.len)};
        without_gil([&](const auto& check_signals) {
            reader.read(text, static_cast<size_t>(begin), {threads, check_signals});
        });
        result = to_python(reader, text);
    } catch (const PythonError&) {
    } catch (const UnsupportedInput&) {
        result = Py_BuildValue("()");
    } catch (const std::exception&) {  // out of memory
        PyErr_NoMemory();
    }
    PyBuffer_Release(&data);
    return result;
}

// By default, glibc returns each large block to the kernel when it is freed, so the next column costs page faults.
PyObject* keep_freed_memory(PyObject*, PyObject*) {
#ifdef __GLIBC__
    mallopt(M_MMAP_THRESHOLD, 32 << 20);  // the largest value that glibc accepts
    mallopt(M_TRIM_THRESHOLD, 256 << 20);
#endif
    return Py_BuildValue("");
}

PyObject* py_distinct(PyObject*, PyObject* source) {
    return build_list([&](PyObject* list) {
        const Column<int32_t> column(source);
        for_each_distinct(column.data(), column.size(), [&](int32_t number) { append(list, PyLong_FromLong(number)); });
    });
}

// The distinct prefixes of some Python strings.
class Prefixes {
public:
    explicit Prefixes(Py_ssize_t length) : length_(length) {}

    // Adds the string's prefix, and returns whether it is new.
    bool add(PyObject* string) {
        const Py_ssize_t length = std::min(length_, PyUnicode_GetLength(string));
        previous_.swap(current_);
        current_.resize(static_cast<size_t>(length));
        for (Py_ssize_t i = 0; i < length; ++i) current_[static_cast<size_t>(i)] = PyUnicode_ReadChar(string, i);
        if (!seen_.empty() && current_ == previous_) return false;  // the usual case, which needs no hash
        return seen_.emplace(current_.begin(), current_.end()).second;
    }

private:
    const Py_ssize_t length_;
    std::vector<char32_t> current_, previous_;
    std::unordered_set<std::u32string> seen_;
};

PyObject* py_distinct_values(PyObject*, PyObject* arguments) {
    PyObject *source, *values;
    Py_ssize_t prefix_length;
    if (!PyArg_ParseTuple(arguments, "OOn", &source, &values, &prefix_length)) return nullptr;
    return build_list([&](PyObject* list) {
        const Column<int32_t> column(source);
        Prefixes prefixes(prefix_length);
        for_each_distinct(column.data(), column.size(), [&](int32_t number) {
            Ref value(PySequence_GetItem(values, number));
            const bool has_prefix = prefix_length > 0 && PyUnicode_CheckExact(static_cast<PyObject*>(value));
            if (!has_prefix || prefixes.add(value)) append(list, value.release());
        });
    });
}

PyObject* py_count_pairs(PyObject*, PyObject* arguments) {
    PyObject *first, *second;
    if (!PyArg_ParseTuple(arguments, "OO", &first, &second)) return nullptr;
    return build_list([&](PyObject* list) {
        const Column<int32_t> first_column(first);
        const Column<uint8_t> second_column(second);
        for (const PairCount& pair :
             count_pairs(first_column.data(), second_column.data(), common_length(first_column, second_column)))
            append(list, Py_BuildValue("((ii)L)", pair.first, pair.second, static_cast<long long>(pair.count)));
    });
}

PyObject* py_first_overlap(PyObject*, PyObject* arguments) {
    PyObject *processes, *calls, *returns;
    if (!PyArg_ParseTuple(arguments, "OOO", &processes, &calls, &returns)) return nullptr;
    return guarded([&] {
        const Column<int64_t> process(processes);
        const Column<int32_t> call(calls), returned(returns);
        const size_t size = common_length(process, call, returned);
        return PyLong_FromLongLong(first_overlap(process.data(), call.data(), returned.data(), size));
    });
}

PyObject* py_are_times_monotonic(PyObject*, PyObject* arguments) {
    PyObject* objects[4];
    if (!PyArg_ParseTuple(arguments, "OOOO", &objects[0], &objects[1], &objects[2], &objects[3])) return nullptr;
    return guarded([&] {
        const Column<int32_t> call(objects[0]), returned(objects[2]);
        const Column<int64_t> invoked(objects[1]), completed(objects[3]);
        const size_t size = common_length(call, invoked, returned, completed);
        return PyBool_FromLong(
            are_times_monotonic(call.data(), invoked.data(), returned.data(), completed.data(), size));
    });
}

PyObject* py_time_range(PyObject*, PyObject* source) {
    return guarded([&] {
        const Column<int64_t> times(source);
        const auto [least, greatest] = time_range(times.data(), times.size());
        return Py_BuildValue("LL", static_cast<long long>(least), static_cast<long long>(greatest));
    });
}

PyObject* py_time_differences(PyObject*, PyObject* arguments) {
    PyObject *first, *second;
    if (!PyArg_ParseTuple(arguments, "OO", &first, &second)) return nullptr;
    return guarded([&] {
        const Column<int64_t> ends(first), starts(second);
        return bytes_of(time_differences(ends.data(), starts.data(), common_length(ends, starts)));
    });
}

PyObject* py_rows_by_time(PyObject*, PyObject* source) {
    return guarded([&] {
        const Column<int64_t> times(source);
        return bytes_of(rows_by_time(times.data(), times.size()));
    });
}

// Groups the rows that are equal in all columns. Returns each row's group, and each group's first row.
PyObject* py_group_equal_rows(PyObject*, PyObject* columns) {
    return guarded([&] {
        std::optional<RowGroups> rows;
        for (Py_ssize_t i = 0; i < PyTuple_Size(columns); ++i)
            with_column(PyTuple_GetItem(columns, i), [&](const auto& column) {
                if (!rows) rows.emplace(column.size());
                common_length(column, *rows);
                rows->split(column.data());
            });
        if (!rows) rows.emplace(0);
        std::vector<int32_t> first_rows = rows->renumber();
        return arrays_of(rows->groups, first_rows);
    });
}

PyObject* py_outermost_rows(PyObject*, PyObject* arguments) {
    PyObject* source;
    unsigned count;
    if (!PyArg_ParseTuple(arguments, "OI", &source, &count)) return nullptr;
    return guarded([&] {
        const Column<int32_t> column(source);
        return bytes_of(outermost_rows(column.data(), column.size(), count));
    });
}

PyObject* py_rows_with(PyObject*, PyObject* arguments) {
    PyObject *source, *flags;
    if (!PyArg_ParseTuple(arguments, "OO", &source, &flags)) return nullptr;
    return guarded([&] {
        const Column<uint8_t> wanted(flags);
        return with_column(source, [&](const auto& column) {
            std::vector<int32_t> rows = rows_with(column.data(), column.size(), wanted.data(), wanted.size());
            return move_to_array(rows).release();
        });
    });
}

PyObject* py_gather(PyObject*, PyObject* arguments) {
    PyObject *source, *row_numbers, *target;
    if (!PyArg_ParseTuple(arguments, "OOO", &source, &row_numbers, &target)) return nullptr;
    return guarded([&] {
        const Column<int32_t> rows(row_numbers);
        return with_any_column(source, [&](const auto& column) {
            const std::decay_t<decltype(column)> result(target, PyBUF_WRITABLE);
            gather(column.data(), column.size(), rows.data(), common_length(rows, result), result.data());
            return Py_BuildValue("");
        });
    });
}

PyObject* py_sort_by_group(PyObject*, PyObject* arguments) {
    PyObject* source;
    unsigned groups;
    if (!PyArg_ParseTuple(arguments, "OI", &source, &groups)) return nullptr;
    return guarded([&] {
        const Column<int32_t> column(source);
        const auto [rows, ends] = sort_by_group(column.data(), column.size(), groups);
        return Py_BuildValue("NN", bytes_of(rows), bytes_of(ends));
    });
}

PyObject* py_scatter(PyObject*, PyObject* arguments) {
    PyObject *target, *row_numbers, *source;
    if (!PyArg_ParseTuple(arguments, "OOO", &target, &row_numbers, &source)) return nullptr;
    return guarded([&] {
        const Column<int32_t> rows(row_numbers);
        return with_any_column(source, [&](const auto& cells) {
            const std::decay_t<decltype(cells)> column(target, PyBUF_WRITABLE);
            scatter(cells.data(), rows.data(), common_length(rows, cells), column.data(), column.size());
            return Py_BuildValue("");
        });
    });
}

// Returns for each row 0 if the first column is less, 1 if it is equal, and 2 if it is greater.
PyObject* py_compare(PyObject*, PyObject* arguments) {
    PyObject *first, *second;
    if (!PyArg_ParseTuple(arguments, "OO", &first, &second)) return nullptr;
    return guarded([&] {
        return with_any_column(first, [&](const auto& left) {
            const std::decay_t<decltype(left)> right(second);
            std::vector<uint8_t> results(common_length(left, right));
            const auto compare = [](auto x, auto y) { return static_cast<uint8_t>((x >= y) + (x > y)); };
            std::transform(left.data(), left.data() + left.size(), right.data(), results.begin(), compare);
            return bytes_of(results);
        });
    });
}

// The first rows with a field's least and greatest time, other than zero and placeholders; 0 if there is none.
std::pair<Py_ssize_t, Py_ssize_t> extreme_rows(const RecordColumns::Field& field) {
    std::pair<Py_ssize_t, Py_ssize_t> rows;
    int64_t least = INT64_MAX, greatest = INT64_MIN;
    for (size_t row = 0; row < field.times.size(); ++row) {
        if (field.cells[row] <= static_cast<int32_t>(TimeType::zero)) continue;
        if (field.times[row] < least) least = field.times[rows.first = static_cast<Py_ssize_t>(row)];
        if (field.times[row] > greatest) greatest = field.times[rows.second = static_cast<Py_ssize_t>(row)];
    }
    return rows;
}

// The offset and the length of a cell's text. Both are 0 for the reserved cells, which are those up to `null`.
using Span = std::array<uint64_t, 2>;

PyObject* to_python(RecordColumns& columns, std::vector<CellType>& types, Text data) {
    Ref spans = filled_bytes<Span>(types.size(), [&](Span* span_of) {
        std::fill_n(span_of, RecordColumns::null + 1, Span{});
        for (size_t cell = RecordColumns::null + 1; cell < types.size(); ++cell) {
            const Text text = columns.texts[cell - RecordColumns::null];
            span_of[cell] = {static_cast<uint64_t>(text.data() - data.data()), text.size()};
        }
    });
    columns.texts = {};
    PyObject* fields = build_list([&](PyObject* list) {
        for (auto& field : columns.fields) {
            const auto [earliest, latest] = extreme_rows(field);
            append(list, Py_BuildValue("(y#N(nn))", field.path.data(), static_cast<Py_ssize_t>(field.path.size()),
                                       arrays_of(field.cells, field.times), earliest, latest));
        }
    });
    return Py_BuildValue("NNN", fields, arrays_of(columns.offsets, columns.lines, types), spans.release());
}

// Takes (data, CSV delimiter or "", nanoseconds per unit for each timestamp field, record limit, is_edn, threads).
PyObject* scan_records(PyObject*, PyObject* arguments) {
    const char *bytes, *delimiter;
    Py_ssize_t size, max_records;
    PyObject* units;
    int is_edn;
    unsigned threads;
    if (!PyArg_ParseTuple(arguments, "y#sO!npI", &bytes, &size, &delimiter, &PyDict_Type, &units, &max_records,
                          &is_edn, &threads))
        return nullptr;
    return guarded_or_none([&] {
        RecordColumns columns;
        columns.max_records = static_cast<size_t>(max_records);
        PyObject *path, *unit;
        for (Py_ssize_t at = 0; PyDict_Next(units, &at, &path, &unit);) {
            const char* name = PyUnicode_AsUTF8AndSize(path, nullptr);
            if (name) columns.units[name] = PyLong_AsLongLong(unit);
            if (PyErr_Occurred()) throw PythonError{};
        }
        const Text data(bytes, static_cast<size_t>(size));
        std::vector<CellType> types;
        without_gil([&](const auto& check_signals) {
            if (is_edn)
                EdnScanner(data, columns).scan(check_signals);
            else if (*delimiter)
                CsvScanner(data, *delimiter, columns).scan(check_signals);
            else
                scan_json(data, columns, {threads, check_signals});
            types = cell_types(columns.texts, /*is_json=*/!*delimiter, {threads, check_signals});
        });
        return to_python(columns, types, data);
    });
}

// Returns some cells of `scan_records` as one JSON list. A reserved cell has an empty span, and becomes null.
PyObject* cells_as_json(PyObject*, PyObject* arguments) {
    const char* bytes;
    Py_ssize_t size;
    PyObject* objects[3];
    int is_json, is_edn = false;
    if (!PyArg_ParseTuple(arguments, "y#OOOp|p", &bytes, &size, &objects[0], &objects[1], &objects[2], &is_json,
                          &is_edn))
        return nullptr;
    return guarded([&] {
        const Column<Span> spans(objects[0]);
        const Column<CellType> types(objects[1]);
        const Column<uint32_t> cells(objects[2]);
        const size_t count = common_length(spans, types);
        const Text data(bytes, static_cast<size_t>(size));
        const auto write_list = [&](auto write) {
            write("[");
            for (size_t i = 0; i < cells.size(); ++i) {
                const size_t cell = cells.data()[i];
                if (cell >= count) throw std::out_of_range("no such cell");
                const auto [offset, length] = spans.data()[cell];
                if (i) write(",");
                const Text text = length ? data.substr(offset, length) : "null";
                const CellType type = types.data()[cell];
                if (!is_edn || !length || type != CellType::irregular) {  // A regular EDN cell is JSON too.
                    write_json(text, type, is_json, write);
                } else {
                    std::string json;
                    write(EdnToJson::append(text, json) ? Text(json) : "null");  // Python parses the other forms.
                }
            }
            write("]");
        };
        size_t json_size = 0;
        write_list([&](Text part) { json_size += part.size(); });
        return filled_bytes<char>(json_size, [&](char* end) {
                   write_list([&](Text part) { end = std::copy(part.begin(), part.end(), end); });
               }).release();
    });
}

// Takes a text, and the offsets and the lengths of some JSON values in it.
PyObject* count_steps(PyObject*, PyObject* arguments) {
    const char* bytes;
    Py_ssize_t size;
    PyObject* objects[2];
    if (!PyArg_ParseTuple(arguments, "y#OO", &bytes, &size, &objects[0], &objects[1])) return nullptr;
    return guarded([&] {
        const Column<uint64_t> starts(objects[0]), sizes(objects[1]);
        const Text text(bytes, static_cast<size_t>(size));
        std::vector<int32_t> counts(common_length(starts, sizes));
        for (size_t i = 0; i < counts.size(); ++i)
            counts[i] = StepList::count_steps(text.substr(starts.data()[i], sizes.data()[i]));
        return move_to_array(counts).release();
    });
}

// Pairs each completion with the latest invocation of the same owner: a client, or an operation id.
PyObject* pair_events(PyObject*, PyObject* arguments) {
    PyObject* objects[3];
    if (!PyArg_ParseTuple(arguments, "OOO", &objects[0], &objects[1], &objects[2])) return nullptr;
    return guarded_or_none([&] {
        const Column<int32_t> owners(objects[0]);
        const Column<uint8_t> invokes(objects[1]);
        const Column<int64_t> times(objects[2]);
        EventPairs pairs(owners.data(), invokes.data(), times.data(), common_length(owners, invokes, times));
        return Py_BuildValue("Nii", arrays_of(pairs.invocations, pairs.completions), int{pairs.is_sorted},
                             int{pairs.has_abandoned});
    });
}

PyObject* order_operations(PyObject*, PyObject* arguments) {
    PyObject* objects[6];
    unsigned threads;
    if (!PyArg_ParseTuple(arguments, "OOOOOOI", &objects[0], &objects[1], &objects[2], &objects[3], &objects[4],
                          &objects[5], &threads))
        return nullptr;
    return guarded_or_none([&] {
        const Column<int64_t> clients(objects[0]), calls(objects[1]), returns(objects[2]);
        const Column<int32_t> lines(objects[3]);
        const Column<uint8_t> outcomes(objects[4]), keeps_process(objects[5]);
        const size_t size = common_length(clients, calls, returns, lines, outcomes, keeps_process);
        OrderedOperations ordered(
            {clients.data(), calls.data(), returns.data(), lines.data(), outcomes.data(), keeps_process.data(), size},
            {threads, [] {}});
        return Py_BuildValue("N(NN)iN", arrays_of(ordered.rows, ordered.process, ordered.call, ordered.ret),
                             summary_of(ordered.processes.after_unknown), summary_of(ordered.processes.while_pending),
                             int{ordered.is_order_ambiguous}, bytes_of(ordered.processes.fresh_process_owners()));
    });
}

PyObject* read_large_file(PyObject*, PyObject* arguments) {
    int descriptor;
    Py_ssize_t size;
    unsigned threads;
    if (!PyArg_ParseTuple(arguments, "inI", &descriptor, &size, &threads)) return nullptr;
    return guarded_or_none([&] {
        const auto count = static_cast<size_t>(size);
        const auto fill = [&](char* data) {
            without_gil([&](const auto& check_signals) {
                read_in_parallel(descriptor, data, count, {threads, check_signals});
            });
        };
        return filled_bytes<char>(count, fill).release();
    });
}

PyMethodDef methods[] = {
    {"read_large_file", read_large_file, METH_VARARGS, "The first bytes of a file, read on several threads."},
    {"scan_records", scan_records, METH_VARARGS, "Split JSON, EDN or CSV records into one column per field."},
    {"cells_as_json", cells_as_json, METH_VARARGS, "Some scanned cells as a JSON list."},
    {"count_steps", count_steps, METH_VARARGS, "The number of plain steps in each of some JSON values."},
    {"pair_events", pair_events, METH_VARARGS, "Pair invocations with their completions."},
    {"order_operations", order_operations, METH_VARARGS,
     "Order operations by their times, and assign their processes."},
    {"scatter", py_scatter, METH_VARARGS, "Copy cells into some rows of a column."},
    {"compare", py_compare, METH_VARARGS, "Compare two columns row by row."},
    {"time_range", py_time_range, METH_O, "The least and the greatest time in a column."},
    {"time_differences", py_time_differences, METH_VARARGS, "Subtract two columns of times row by row."},
    {"rows_by_time", py_rows_by_time, METH_O, "The rows in the order of their times."},
    {"kinds", py_group_equal_rows, METH_VARARGS,
     "Numbers for the distinct rows of some columns, and the first row of each."},
    {"outermost_rows", py_outermost_rows, METH_VARARGS, "The first and the last row of the first distinct numbers."},
    {"rows_with", py_rows_with, METH_VARARGS, "The rows that hold one of some numbers."},
    {"pick", py_gather, METH_VARARGS, "Copy some rows of a column into another column."},
    {"grouped", py_sort_by_group, METH_VARARGS, "The rows in the order of their numbers."},
    {"times_rise", py_are_times_monotonic, METH_VARARGS, "Whether times agree with the order of events."},
    {"keep_freed_memory", keep_freed_memory, METH_NOARGS, "Make the process's allocator reuse large blocks."},
    {"distinct", py_distinct, METH_O, "The numbers in a column."},
    {"distinct_values", py_distinct_values, METH_VARARGS, "The values to which a column refers."},
    {"pairs", py_count_pairs, METH_VARARGS, "Count the distinct pairs in two columns."},
    {"first_overlap", py_first_overlap, METH_VARARGS, "The first row that overlaps its process's previous one."},
    {"read_ours", read<SplitbrainReader>, METH_VARARGS, "The columns of a history in our own format."},
    {"read_events", read<EventsReader>, METH_VARARGS, "The columns of a history in the format events."},
    {"read_paired", read<PairedReader>, METH_VARARGS, "The columns of a history in the format paired."},
    {"read_jepsen", read<JepsenReader<false>>, METH_VARARGS, "The columns of a history in the format jepsen."},
    {"read_elle", read<JepsenReader<true>>, METH_VARARGS, "The columns of a history in the format elle."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_reader", "The native reader of JSON Lines.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__reader() { return splitbrain::create_module(&definition); }
