// Python bindings for the history readers and column functions, using the limited API. See _reader.pyi for the return
// values.
#include "../../splitbrain/support/python.hpp"

#include <exception>
#include <new>
#include <vector>

#include "edn_records.hpp"
#include "foreign.hpp"
#include "jepsen.hpp"
#include "ours.hpp"
#include "passes.hpp"
#include "records.hpp"
#include "scanned.hpp"

namespace {

using namespace splitbrain;

// Runs `body(pause)` without the GIL. The body calls `pause` periodically, so that Python can handle Ctrl-C.
template <class Body>
void without_gil(Body body) {
    PyThreadState* state = PyEval_SaveThread();
    const auto pause = [&] {
        PyEval_RestoreThread(state);
        const bool interrupted = PyErr_CheckSignals() < 0;
        state = PyEval_SaveThread();
        if (interrupted) throw PythonError{};
    };
    try {
        body(pause);
    } catch (...) {
        PyEval_RestoreThread(state);
        throw;
    }
    PyEval_RestoreThread(state);
}

// Frees each column as soon as it is copied, so that the next copy can use its memory.
template <class Element>
PyObject* taken(std::vector<Element>& column) {
    return bytes_of(std::exchange(column, {}));
}

PyObject* columns_of(Rows& rows, const std::string& list, const std::vector<int64_t>& others) {
    return Py_BuildValue("NNNNNNNNNNNNNy#", taken(rows.process), taken(rows.f), taken(rows.key),
                         taken(rows.input), taken(rows.output), taken(rows.outcome), taken(rows.call),
                         taken(rows.ret), taken(rows.invoked), taken(rows.completed), taken(rows.node),
                         taken(rows.error), bytes_of(others), list.data(), static_cast<Py_ssize_t>(list.size()));
}

PyObject* split_of(const Processes::Split& split) {
    return Py_BuildValue("LLL", static_cast<long long>(split.count), static_cast<long long>(split.line),
                         static_cast<long long>(split.name));
}

PyObject* result_of(Ours& reader, Text) { return columns_of(reader.rows, reader.texts.list(), reader.others); }

PyObject* result_of(Foreign& reader, Text) {
    return Py_BuildValue("NNNNLiN", columns_of(reader.rows, reader.texts.list(), reader.others), bytes_of(reader.places),
                         split_of(reader.processes.after_unknown), split_of(reader.processes.while_open),
                         static_cast<long long>(reader.connect_errors), int{reader.coarse}, bytes_of(reader.processes.continued()));
}

template <bool in_json>
PyObject* result_of(Jepsen<in_json>& reader, Text data) {
    const std::string list = reader.list(data);
    std::string unknown;
    for (const Text name : reader.unknown) (unknown += name) += ' ';
    return Py_BuildValue("NNNNNsiN(NN)", columns_of(reader.rows, list, reader.others),
                         split_of(reader.processes.after_unknown), split_of(reader.processes.while_open),
                         bytes_of(reader.outright), bytes_of(reader.untold), unknown.c_str(),
                         reader.has_times | reader.has_keys << 1, bytes_of(reader.processes.continued()),
                         taken(reader.invocation_lines), taken(reader.completion_lines));
}

// Reads the buffer from an offset. Returns an empty tuple if it is not plain.
template <class Reader>
PyObject* read(PyObject*, PyObject* arguments) {
    Py_buffer data{};
    Py_ssize_t begin;
    if (!PyArg_ParseTuple(arguments, "y*n", &data, &begin)) return nullptr;
    PyObject* result = nullptr;
    try {
        Reader reader;
        const Text text{static_cast<const char*>(data.buf), static_cast<size_t>(data.len)};
        without_gil([&](const auto& pause) { reader.read(text, static_cast<size_t>(begin), pause); });
        result = result_of(reader, text);
    } catch (const PythonError&) {
    } catch (const NotPlain&) {
        result = Py_BuildValue("()");
    } catch (const std::exception&) {  // out of memory
        PyErr_NoMemory();
    }
    PyBuffer_Release(&data);
    return result;
}

// A typed view of a Python array.
template <class Element>
class Column {
public:
    explicit Column(PyObject* given, int access = PyBUF_SIMPLE) {
        if (PyObject_GetBuffer(given, &view_, access) < 0) throw PythonError{};
    }
    Column(const Column&) = delete;
    Column& operator=(const Column&) = delete;
    ~Column() { PyBuffer_Release(&view_); }

    Element* data() const { return static_cast<Element*>(view_.buf); }
    size_t width() const { return static_cast<size_t>(view_.itemsize); }
    size_t size() const { return static_cast<size_t>(view_.len) / sizeof(Element); }

private:
    Py_buffer view_{};
};

// Returns the columns' common length. Raises ValueError if they differ.
template <class First, class... Others>
size_t rows_of(const First& first, const Others&... others) {
    if (((first.size() != others.size()) || ...)) {
        PyErr_SetString(PyExc_ValueError, "the columns are not of one length");
        throw PythonError{};
    }
    return first.size();
}

void append(PyObject* list, PyObject* item) {
    const bool failed = !item || PyList_Append(list, item) < 0;
    Py_XDECREF(item);
    if (failed) throw PythonError{};
}

// Calls the body with a new Python list, and returns the list.
template <class Body>
PyObject* listed(Body body) {
    PyObject* list = PyList_New(0);
    try {
        if (list) body(list);
        return list;
    } catch (const PythonError&) {
    } catch (const std::exception&) {
        PyErr_NoMemory();
    }
    Py_XDECREF(list);
    return nullptr;
}

PyObject* distinct_in(PyObject*, PyObject* given) {
    return listed([&](PyObject* list) {
        const Column<int32_t> column(given);
        distinct(column.data(), column.size(), [&](int32_t number) { append(list, PyLong_FromLong(number)); });
    });
}

PyObject* pairs_in(PyObject*, PyObject* arguments) {
    PyObject *first, *second;
    if (!PyArg_ParseTuple(arguments, "OO", &first, &second)) return nullptr;
    return listed([&](PyObject* list) {
        const Column<int32_t> column(first);
        const Column<uint8_t> small(second);
        for (const Beside& each : beside(column.data(), small.data(), rows_of(column, small)))
            append(list, Py_BuildValue("((ii)L)", each.number, each.small, static_cast<long long>(each.times)));
    });
}

// Calls the body with a column of type `B` or `i`.
template <class Body>
auto with_column(PyObject* given, Body body) {
    const size_t width = Column<uint8_t>(given).width();
    if (width == 1) return body(Column<uint8_t>(given));
    if (width == 4) return body(Column<int32_t>(given));
    PyErr_SetString(PyExc_TypeError, "the column is not of type B or i");
    throw PythonError{};
}

// The same for a column that may also be of type `q`.
template <class Body>
auto with_any_column(PyObject* given, Body body) {
    return Column<uint8_t>(given).width() == 8 ? body(Column<int64_t>(given)) : with_column(given, body);
}

PyObject* first_overlap_in(PyObject*, PyObject* arguments) {
    PyObject *processes, *calls, *returns;
    if (!PyArg_ParseTuple(arguments, "OOO", &processes, &calls, &returns)) return nullptr;
    return guarded([&] {
        const Column<int64_t> process(processes);
        const Column<int32_t> call(calls), returned(returns);
        const size_t size = rows_of(process, call, returned);
        return PyLong_FromLongLong(first_overlap(process.data(), call.data(), returned.data(), size));
    });
}

PyObject* times_rise_in(PyObject*, PyObject* arguments) {
    PyObject* given[4];
    if (!PyArg_ParseTuple(arguments, "OOOO", &given[0], &given[1], &given[2], &given[3])) return nullptr;
    return guarded([&] {
        const Column<int32_t> call(given[0]), returned(given[2]);
        const Column<int64_t> invoked(given[1]), completed(given[3]);
        const size_t size = rows_of(call, invoked, returned, completed);
        return PyBool_FromLong(times_rise(call.data(), invoked.data(), returned.data(), completed.data(), size));
    });
}

PyObject* kinds_in(PyObject*, PyObject* columns) {
    return guarded([&] {
        std::vector<int32_t> kinds, first;
        for (Py_ssize_t i = 0; i < PyTuple_Size(columns); ++i)
            first = with_column(PyTuple_GetItem(columns, i), [&](const auto& column) {
                kinds.resize(i ? rows_of(column, kinds) : column.size());
                return refine(kinds, column.data());
            });
        return Py_BuildValue("NN", bytes_of(kinds), bytes_of(first));
    });
}

PyObject* rows_with_in(PyObject*, PyObject* arguments) {
    PyObject *given, *flags;
    if (!PyArg_ParseTuple(arguments, "OO", &given, &flags)) return nullptr;
    return guarded([&] {
        const Column<uint8_t> wanted(flags);
        return with_column(given, [&](const auto& column) {
            return bytes_of(rows_with(column.data(), column.size(), wanted.data(), wanted.size()));
        });
    });
}

PyObject* pick_in(PyObject*, PyObject* arguments) {
    PyObject *given, *numbers, *target;
    if (!PyArg_ParseTuple(arguments, "OOO", &given, &numbers, &target)) return nullptr;
    return guarded([&] {
        const Column<int32_t> rows(numbers);
        return with_any_column(given, [&](const auto& column) {
            const std::decay_t<decltype(column)> picked(target, PyBUF_WRITABLE);
            pick(column.data(), column.size(), rows.data(), rows_of(rows, picked), picked.data());
            return Py_BuildValue("");
        });
    });
}

PyObject* grouped_in(PyObject*, PyObject* arguments) {
    PyObject* given;
    unsigned groups;
    if (!PyArg_ParseTuple(arguments, "OI", &given, &groups)) return nullptr;
    return guarded([&] {
        const Column<int32_t> column(given);
        const auto [rows, ends] = grouped(column.data(), column.size(), groups);
        return Py_BuildValue("NN", bytes_of(rows), bytes_of(ends));
    });
}

PyObject* scatter_in(PyObject*, PyObject* arguments) {
    PyObject *target, *numbers, *given;
    if (!PyArg_ParseTuple(arguments, "OOO", &target, &numbers, &given)) return nullptr;
    return guarded([&] {
        const Column<int32_t> rows(numbers);
        return with_any_column(given, [&](const auto& cells) {
            const std::decay_t<decltype(cells)> column(target, PyBUF_WRITABLE);
            scatter(cells.data(), rows.data(), rows_of(rows, cells), column.data(), column.size());
            return Py_BuildValue("");
        });
    });
}

PyObject* compare_in(PyObject*, PyObject* arguments) {
    PyObject *first, *second;
    if (!PyArg_ParseTuple(arguments, "OO", &first, &second)) return nullptr;
    return guarded([&] {
        return with_any_column(first, [&](const auto& left) {
            const std::decay_t<decltype(left)> right(second);
            std::vector<uint8_t> results(rows_of(left, right));
            const auto compare = [](auto x, auto y) { return static_cast<uint8_t>((x >= y) + (x > y)); };
            std::transform(left.data(), left.data() + left.size(), right.data(), results.begin(), compare);
            return bytes_of(results);
        });
    });
}

// Like `guarded`, and returns None if the file is not plain.
template <class Body>
PyObject* if_plain(Body body) {
    try {
        return guarded(body);
    } catch (const NotPlain&) {
        return Py_BuildValue("");
    }
}

// The first rows with the least and with the greatest positive time; 0 if there is none.
std::pair<Py_ssize_t, Py_ssize_t> extreme_rows(const std::vector<int64_t>& times) {
    const auto is_earlier = [](int64_t x, int64_t y) { return x > 0 && (y <= 0 || x < y); };
    return {std::min_element(times.begin(), times.end(), is_earlier) - times.begin(),
            std::max_element(times.begin(), times.end()) - times.begin()};
}

PyObject* result_of(RecordColumns& columns, Text data, bool is_json) {
    const size_t cells = RecordColumns::null + columns.texts.size();
    std::vector<int64_t> spans(2 * cells);
    std::vector<CellType> types(cells);
    for (size_t cell = RecordColumns::null + 1; cell < cells; ++cell) {
        const Text text = columns.texts[cell - RecordColumns::null];
        spans[2 * cell] = text.data() - data.data();
        spans[2 * cell + 1] = static_cast<int64_t>(text.size());
        types[cell] = type_of(text, is_json);
    }
    columns.texts = {};
    PyObject* fields = listed([&](PyObject* list) {
        for (auto& field : columns.fields) {
            const auto [earliest, latest] = extreme_rows(field.times);
            append(list, Py_BuildValue("(y#NN(nn))", field.path.data(), static_cast<Py_ssize_t>(field.path.size()),
                                       taken(field.cells), taken(field.times), earliest, latest));
        }
    });
    return Py_BuildValue("NNNNN", fields, taken(columns.offsets), taken(columns.lines), taken(spans), taken(types));
}

PyObject* scan_records(PyObject*, PyObject* arguments) {
    const char *bytes, *delimiter;
    Py_ssize_t size, max_records;
    PyObject* units;
    int is_edn = false;
    if (!PyArg_ParseTuple(arguments, "y#sO!n|p", &bytes, &size, &delimiter, &PyDict_Type, &units, &max_records, &is_edn))
        return nullptr;
    return if_plain([&] {
        RecordColumns columns;
        columns.max_records = static_cast<size_t>(max_records);
        PyObject *path, *unit;
        for (Py_ssize_t at = 0; PyDict_Next(units, &at, &path, &unit);) {
            const char* name = PyUnicode_AsUTF8AndSize(path, nullptr);
            if (name) columns.units[name] = PyLong_AsLongLong(unit);
            if (PyErr_Occurred()) throw PythonError{};
        }
        const Text data(bytes, static_cast<size_t>(size));
        without_gil([&](const auto& pause) {
            if (is_edn) return EdnScanner(data, columns).scan(pause);
            *delimiter ? CsvScanner(data, *delimiter, columns).scan(pause) : JsonScanner(data, columns).scan(pause);
        });
        return result_of(columns, data, !*delimiter);
    });
}

PyObject* cells_as_json(PyObject*, PyObject* arguments) {
    const char* bytes;
    Py_ssize_t size;
    PyObject* given[3];
    int is_json, is_edn = false;
    if (!PyArg_ParseTuple(arguments, "y#OOOp|p", &bytes, &size, &given[0], &given[1], &given[2], &is_json, &is_edn))
        return nullptr;
    return guarded([&] {
        const Column<std::array<uint64_t, 2>> spans(given[0]);
        const Column<CellType> types(given[1]);
        const Column<uint32_t> cells(given[2]);
        const size_t count = rows_of(spans, types);
        std::string json = "[";
        for (size_t i = 0; i < cells.size(); ++i) {
            const size_t cell = cells.data()[i];
            if (cell >= count) throw std::out_of_range("no such cell");
            const auto [offset, length] = spans.data()[cell];
            if (i) json += ',';
            const Text text = length ? Text(bytes, static_cast<size_t>(size)).substr(offset, length) : "null";
            if (!is_edn || !length)
                append_json(json, text, types.data()[cell], is_json);
            else if (!InJson::append(text, json))
                json += "null";  // Python parses this form.
        }
        json += ']';
        return PyBytes_FromStringAndSize(json.data(), static_cast<Py_ssize_t>(json.size()));
    });
}

PyObject* pair_events(PyObject*, PyObject* arguments) {
    PyObject* given[3];
    if (!PyArg_ParseTuple(arguments, "OOO", &given[0], &given[1], &given[2])) return nullptr;
    return if_plain([&] {
        const Column<int32_t> owners(given[0]);
        const Column<uint8_t> invokes(given[1]);
        const Column<int64_t> times(given[2]);
        EventPairs pairs(owners.data(), invokes.data(), times.data(), rows_of(owners, invokes, times));
        return Py_BuildValue("NNii", taken(pairs.invocations), taken(pairs.completions), int{pairs.is_sorted},
                             int{pairs.has_abandoned});
    });
}

PyObject* order_operations(PyObject*, PyObject* arguments) {
    PyObject* given[6];
    if (!PyArg_ParseTuple(arguments, "OOOOOO", &given[0], &given[1], &given[2], &given[3], &given[4], &given[5])) return nullptr;
    return if_plain([&] {
        const Column<int64_t> clients(given[0]), calls(given[1]), returns(given[2]);
        const Column<int32_t> lines(given[3]);
        const Column<uint8_t> outcomes(given[4]), keeps(given[5]);
        const size_t size = rows_of(clients, calls, returns, lines, outcomes, keeps);
        OrderedOperations found({clients.data(), calls.data(), returns.data(), lines.data(), outcomes.data(), keeps.data(), size});
        return Py_BuildValue("NNNN(NN)iN", taken(found.rows), taken(found.process), taken(found.call), taken(found.ret),
                             split_of(found.processes.after_unknown), split_of(found.processes.while_open),
                             int{found.coarse}, bytes_of(found.processes.continued()));
    });
}

PyMethodDef methods[] = {
    {"scan_records", scan_records, METH_VARARGS, "Split JSON, EDN or CSV records into one column per field."},
    {"cells_as_json", cells_as_json, METH_VARARGS, "Some scanned cells as a JSON list."},
    {"pair_events", pair_events, METH_VARARGS, "Pair invocations with their completions."},
    {"order_operations", order_operations, METH_VARARGS, "Order operations by their times, and assign their processes."},
    {"scatter", scatter_in, METH_VARARGS, "Copy cells into some rows of a column."},
    {"compare", compare_in, METH_VARARGS, "Compare two columns row by row."},
    {"kinds", kinds_in, METH_VARARGS, "Numbers for the distinct rows of some columns, and the first row of each."},
    {"rows_with", rows_with_in, METH_VARARGS, "The rows that hold one of some numbers."},
    {"pick", pick_in, METH_VARARGS, "Copy some rows of a column into another column."},
    {"grouped", grouped_in, METH_VARARGS, "The rows in the order of their numbers."},
    {"times_rise", times_rise_in, METH_VARARGS, "Whether times agree with the order of events."},
    {"distinct", distinct_in, METH_O, "The numbers in a column."},
    {"pairs", pairs_in, METH_VARARGS, "How often numbers of two columns stand beside each other."},
    {"first_overlap", first_overlap_in, METH_VARARGS, "The first row that overlaps the one before of its process."},
    {"read_ours", read<Ours>, METH_VARARGS, "The columns of a history in our own format."},
    {"read_events", read<Events>, METH_VARARGS, "The columns of a history in the format events."},
    {"read_paired", read<Paired>, METH_VARARGS, "The columns of a history in the format paired."},
    {"read_jepsen", read<Jepsen<false>>, METH_VARARGS, "The columns of a history in the format jepsen."},
    {"read_elle", read<Jepsen<true>>, METH_VARARGS, "The columns of a history in the format elle."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_reader", "The native reader of JSON Lines.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__reader() { return PyModule_Create(&definition); }
