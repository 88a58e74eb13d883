// The native reader of JSON Lines, and passes over columns, as a Python module in the limited API. What it gives is in
// plain.py and column_functions.py.
#include "../../splitbrain/support/python.hpp"

#include <exception>
#include <new>
#include <vector>

#include "foreign.hpp"
#include "jepsen.hpp"
#include "ours.hpp"
#include "passes.hpp"

namespace {

using namespace splitbrain;

// Runs the body without the GIL. What it is given lets Python look after Ctrl-C.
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
    return Py_BuildValue("NNNNNsiN", columns_of(reader.rows, list, reader.others),
                         split_of(reader.processes.after_unknown), split_of(reader.processes.while_open),
                         bytes_of(reader.outright), bytes_of(reader.untold), unknown.c_str(),
                         reader.has_times | reader.has_keys << 1, bytes_of(reader.processes.continued()));
}

// Reads the buffer, from a place on; an empty tuple if it is not plain.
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
    } catch (const std::exception&) {  // there is no memory for it
        PyErr_NoMemory();
    }
    PyBuffer_Release(&data);
    return result;
}

// A column that the caller has as an array of such elements.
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

// The number of rows that all the columns have.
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

// Calls the body with a new list, and gives the list.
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
        return with_column(given, [&](const auto& column) {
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

PyMethodDef methods[] = {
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
