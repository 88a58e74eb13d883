// Python bindings for the transaction reader, using the limited API. See _plain.pyi for the return values.
#include "../../../splitbrain/support/python.hpp"

#include "reader.hpp"

namespace {

using namespace splitbrain;

template <Notation notation>
PyObject* read(PyObject*, PyObject* arguments) {
    const char* text;
    Py_ssize_t size;
    Py_ssize_t begin;
    if (!PyArg_ParseTuple(arguments, "y#n", &text, &size, &begin)) return nullptr;
    return guarded([&]() -> PyObject* {
        if (begin < 0 || begin > size) throw std::invalid_argument("a place outside of the text");
        PyThreadState* state = PyEval_SaveThread();
        const auto pause = [&] {
            PyEval_RestoreThread(state);
            const bool interrupted = PyErr_CheckSignals() < 0;
            state = PyEval_SaveThread();
            if (interrupted) throw PythonError{};
        };
        Reader<notation> reader({text, static_cast<size_t>(size)});
        try {
            reader.read(static_cast<size_t>(begin), pause);
        } catch (const NotPlain&) {
            PyEval_RestoreThread(state);
            return Py_BuildValue("");
        } catch (...) {
            PyEval_RestoreThread(state);
            throw;
        }
        PyEval_RestoreThread(state);
        const Assembly& found = reader.assembly;
        return Py_BuildValue("NNNNNNNNNNNNNNNNNN(NNNNNNNNO)", bytes_of(found.process), bytes_of(found.outcome), bytes_of(found.call),
                             bytes_of(found.ret), bytes_of(found.first), bytes_of(found.last), bytes_of(found.standing),
                             bytes_of(found.kind), bytes_of(found.key), bytes_of(found.place), bytes_of(found.versions),
                             bytes_of(found.writers), bytes_of(found.ordered), bytes_of(found.odd), bytes_of(found.steps),
                             bytes_of(found.names), bytes_of(found.elements), bytes_of(found.values),
                             bytes_of(reader.invoked), bytes_of(reader.completed), bytes_of(reader.node), bytes_of(reader.error),
                             bytes_of(reader.inputs), bytes_of(reader.outputs), bytes_of(reader.texts()), bytes_of(reader.others),
                             reader.has_times ? Py_True : Py_False);
    });
}

PyMethodDef methods[] = {
    {"read_ours", read<Notation::ours>, METH_VARARGS, "The transactions in our own format, in columns."},
    {"read_edn", read<Notation::edn>, METH_VARARGS, "Those in Jepsen's EDN."},
    {"read_json", read<Notation::json>, METH_VARARGS, "Those in the JSON of elle-cli."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_plain", "Reads plain files of transactions.", 0, methods, nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__plain() { return PyModule_Create(&definition); }
