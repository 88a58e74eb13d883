// Python bindings for the transaction reader, using the limited API. See _plain.pyi for the return values.
// `guarded` converts C++ exceptions to Python exceptions.
#include "../../../splitbrain/support/python.hpp"

#include "reader.hpp"

namespace {

using namespace splitbrain;

// Calls `parse(reader, check_signals)` without the GIL. Returns the columns, or None if the input needs Python.
template <Notation notation, class Parse>
PyObject* columns_in(Text text, Parse parse) {
    PyThreadState* state = PyEval_SaveThread();
    // The reader calls this periodically. It takes the GIL briefly, so that Python can handle Ctrl-C.
    const auto check_signals = [&] {
        PyEval_RestoreThread(state);
        const bool interrupted = PyErr_CheckSignals() < 0;
        state = PyEval_SaveThread();
        if (interrupted) throw PythonError{};
    };
    Reader<notation> reader(text);
    try {
        parse(reader, check_signals);
    } catch (const UnsupportedInput&) {
        PyEval_RestoreThread(state);
        return Py_BuildValue("");
    } catch (...) {
        PyEval_RestoreThread(state);
        throw;
    }
    PyEval_RestoreThread(state);
    const ColumnBuilder& columns = reader.builder;
    // The columns for the checker, then a tuple of details for reports. Each vector becomes a bytes object.
    return Py_BuildValue(
        "NNNNNNNNNNNNNNNNNN(NNNNNNNNO)", bytes_of(columns.process), bytes_of(columns.outcome), bytes_of(columns.call),
        bytes_of(columns.ret), bytes_of(columns.steps_begin), bytes_of(columns.steps_end),
        bytes_of(columns.storage_order), bytes_of(columns.kind), bytes_of(columns.key), bytes_of(columns.version),
        bytes_of(columns.version_offsets), bytes_of(columns.writers), bytes_of(columns.key_type),
        bytes_of(columns.anomalies), bytes_of(columns.steps), bytes_of(columns.names), bytes_of(columns.elements),
        bytes_of(columns.values), bytes_of(reader.invoked), bytes_of(reader.completed), bytes_of(reader.node),
        bytes_of(reader.error), bytes_of(reader.inputs), bytes_of(reader.outputs), bytes_of(reader.texts()),
        bytes_of(reader.nemesis_events), reader.has_times ? Py_True : Py_False);
}

// Takes the bytes of a file and a start offset.
template <Notation notation>
PyObject* read(PyObject*, PyObject* arguments) {
    const char* text;
    Py_ssize_t size;
    Py_ssize_t begin;
    if (!PyArg_ParseTuple(arguments, "y#n", &text, &size, &begin)) return nullptr;
    return guarded([&] {
        if (begin < 0 || begin > size) throw std::invalid_argument("a place outside of the text");
        return columns_in<notation>({text, static_cast<size_t>(size)}, [&](auto& reader, const auto& check_signals) {
            reader.read(static_cast<size_t>(begin), check_signals);
        });
    });
}

// A `bytes` argument that holds an array. Python aligns its content.
template <class Element>
struct ArrayArgument {
    const Element* data;
    Py_ssize_t bytes;

    ArrayView<Element> view() const { return {data, static_cast<size_t>(bytes) / sizeof(Element)}; }
};

PyObject* read_step_lists(PyObject*, PyObject* arguments) {
    const char* text;
    Py_ssize_t size;
    ArrayArgument<int64_t> starts, requests;
    ArrayArgument<uint8_t> outcomes;
    ArrayArgument<int32_t> order;
    if (!PyArg_ParseTuple(arguments, "y#y#y#y#y#", &text, &size, &starts.data, &starts.bytes, &requests.data,
                          &requests.bytes, &outcomes.data, &outcomes.bytes, &order.data, &order.bytes))
        return nullptr;
    return guarded([&] {
        const auto parse = [&](auto& reader, const auto& check_signals) {
            reader.read_step_lists(starts.view(), requests.view(), outcomes.view(), order.view(), check_signals);
        };
        return columns_in<Notation::json>({text, static_cast<size_t>(size)}, parse);
    });
}

PyMethodDef methods[] = {
    {"read_ours", read<Notation::splitbrain>, METH_VARARGS, "The transactions in our own format, in columns."},
    {"read_edn", read<Notation::edn>, METH_VARARGS, "The transactions in Jepsen's EDN, in columns."},
    {"read_json", read<Notation::json>, METH_VARARGS, "The transactions in elle-cli's JSON, in columns."},
    {"read_step_lists", read_step_lists, METH_VARARGS, "The steps of loaded transactions, in columns."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_plain", "Reads plain files of transactions.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__plain() { return splitbrain::create_module(&definition); }
