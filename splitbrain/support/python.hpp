// References, errors and bytes for all native modules, in Python's limited API.
#pragma once

#define PY_SSIZE_T_CLEAN
#define Py_LIMITED_API 0x030B0000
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
