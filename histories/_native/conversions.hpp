// Helpers for binding.cpp that convert between Python objects and native columns. No other header here uses Python.
#pragma once

#include "../../splitbrain/support/python.hpp"

#include <exception>
#include <vector>

#include "scan.hpp"

namespace splitbrain {

// Runs `body(check_signals)` without the GIL. The body calls it periodically, so that Python can handle Ctrl-C.
template <class Body>
void without_gil(Body body) {
    PyThreadState* state = PyEval_SaveThread();
    const auto check_signals = [&] {
        PyEval_RestoreThread(state);
        const bool interrupted = PyErr_CheckSignals() < 0;
        state = PyEval_SaveThread();
        if (interrupted) throw PythonError{};
    };
    try {
        body(check_signals);
    } catch (...) {
        PyEval_RestoreThread(state);
        throw;
    }
    PyEval_RestoreThread(state);
}

// Copies a column to an `array.array` and frees it at once, so that the next copy can use its memory.
template <class Element>
Ref move_to_array(std::vector<Element>& column) {
    std::vector<Element> elements = std::exchange(column, {});
    const char* type_code = sizeof(Element) == 8 ? "q" : sizeof(Element) == 4 ? "i" : "B";
    Ref array(PyObject_CallMethod(Ref(PyImport_ImportModule("array")), "array", "s", type_code));
    if (elements.empty()) return array;
    const auto size = static_cast<Py_ssize_t>(elements.size() * sizeof(Element));
    Ref view(PyMemoryView_FromMemory(reinterpret_cast<char*>(elements.data()), size, PyBUF_READ));
    const Ref none(PyObject_CallMethod(array, "frombytes", "N", view.release()));
    return array;
}

// A tuple of arrays.
template <class... Elements>
PyObject* arrays_of(std::vector<Elements>&... columns) {
    return PyTuple_Pack(sizeof...(columns), static_cast<PyObject*>(move_to_array(columns))...);
}

// A typed view of a Python array.
template <class Element>
class Column {
public:
    explicit Column(PyObject* source, int access = PyBUF_SIMPLE) {
        if (PyObject_GetBuffer(source, &view_, access) < 0) throw PythonError{};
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
size_t common_length(const First& first, const Others&... others) {
    if (((first.size() != others.size()) || ...)) {
        PyErr_SetString(PyExc_ValueError, "the columns are not of one length");
        throw PythonError{};
    }
    return first.size();
}

inline void append(PyObject* list, PyObject* item) {
    const bool failed = !item || PyList_Append(list, item) < 0;
    Py_XDECREF(item);
    if (failed) throw PythonError{};
}

// Calls the body with a new Python list, and returns the list.
template <class Body>
PyObject* build_list(Body body) {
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

// Calls the body with a column of 8-bit or 32-bit integers.
template <class Body>
auto with_column(PyObject* source, Body body) {
    const size_t width = Column<uint8_t>(source).width();
    if (width == 1) return body(Column<uint8_t>(source));
    if (width == 4) return body(Column<int32_t>(source));
    PyErr_SetString(PyExc_TypeError, "the column is not of type B or i");
    throw PythonError{};
}

// The same for a column that may also have 64-bit integers.
template <class Body>
auto with_any_column(PyObject* source, Body body) {
    return Column<uint8_t>(source).width() == 8 ? body(Column<int64_t>(source)) : with_column(source, body);
}

// Like `guarded`, but returns None if the input needs Python's general reader.
template <class Body>
PyObject* guarded_or_none(Body body) {
    try {
        return guarded(body);
    } catch (const UnsupportedInput&) {
        return Py_BuildValue("");
    }
}

// Returns `count` elements as bytes, which `fill(elements)` writes in place. That saves a copy.
template <class Element, class Fill>
Ref filled_bytes(size_t count, Fill fill) {
    Ref bytes(PyBytes_FromStringAndSize(nullptr, static_cast<Py_ssize_t>(count * sizeof(Element))));
    fill(reinterpret_cast<Element*>(PyBytes_AsString(bytes)));
    return bytes;
}

}  // namespace splitbrain
