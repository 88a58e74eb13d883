// References, errors and bytes for all native modules, in Python's limited API. Free-threaded Python has none.
#pragma once

#define PY_SSIZE_T_CLEAN
#include <pyconfig.h>
#ifndef Py_GIL_DISABLED
#define Py_LIMITED_API 0x030F0000
#endif
#include <Python.h>

#include <new>
#include <stdexcept>
#include <utility>
#include <vector>

namespace splitbrain {

// Thrown where Python has set an exception.
struct PythonError {};

// An owned reference, released at the end of its scope.
class Ref {
public:
    Ref() = default;
    // Takes over a new reference. Null means that the call which returned it has failed.
    explicit Ref(PyObject* owned) : object_(owned) {
        if (!owned) throw PythonError{};
    }
    Ref(Ref&& other) noexcept : object_(std::exchange(other.object_, nullptr)) {}
    Ref& operator=(Ref&& other) noexcept {
        std::swap(object_, other.object_);
        return *this;
    }
    ~Ref() { Py_XDECREF(object_); }

    // Creates a new reference to a borrowed object.
    static Ref to(PyObject* borrowed) {
        Py_INCREF(borrowed);
        return Ref(borrowed);
    }

    operator PyObject*() const { return object_; }
    PyObject* release() { return std::exchange(object_, nullptr); }

private:
    PyObject* object_ = nullptr;
};

// Creates a module whose import leaves the GIL of free-threaded Python off. It must have no mutable global state, and
// each of its mutable objects must belong to one thread at a time.
inline PyObject* create_module(PyModuleDef* definition) {
    PyObject* const module = PyModule_Create(definition);
#ifdef Py_GIL_DISABLED
    if (module) PyUnstable_Module_SetGIL(module, Py_MOD_GIL_NOT_USED);
#endif
    return module;
}

// Runs the body, and converts C++ exceptions to Python exceptions.
template <class Body>
PyObject* guarded(Body body) {
    try {
        return body();
    } catch (const PythonError&) {
    } catch (const std::bad_alloc&) {
        PyErr_NoMemory();
    } catch (const std::out_of_range&) {
        PyErr_SetString(PyExc_IndexError, "a number is out of range");
    } catch (const std::exception& error) {
        PyErr_SetString(PyExc_ValueError, error.what());
    }
    return nullptr;
}

template <class Element>
PyObject* bytes_of(const std::vector<Element>& elements) {
    return PyBytes_FromStringAndSize(reinterpret_cast<const char*>(elements.data()),
                                     static_cast<Py_ssize_t>(elements.size() * sizeof(Element)));
}

}  // namespace splitbrain
