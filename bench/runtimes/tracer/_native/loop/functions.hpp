// Passes values between Python and the loop, and calls Python's functions.
#pragma once
#include "../../../../../splitbrain/support/python.hpp"

#include <map>
#include <string>
#include <string_view>

#include "../clock.hpp"

namespace bench {

using splitbrain::PythonError;
using splitbrain::Ref;  // `Ref(p)` takes over a reference, and throws if it is null. `Ref::to(p)` adds a reference.
using tracer::never;
using tracer::Time;

// Python's numbers have no limit. A time that does not fit here is never reached.
inline Time saturate(__int128 time) { return std::clamp<__int128>(time, -never, never); }

inline Ref to_python(Ref value) { return value; }
inline Ref to_python(bool value) { return Ref(PyBool_FromLong(value)); }
inline Ref to_python(int64_t value) { return Ref(PyLong_FromLongLong(value)); }
inline Ref to_python(std::string_view bytes) { return Ref(PyBytes_FromStringAndSize(bytes.data(), bytes.size())); }

template <class... Values>
Ref tuple_of(Values&&... values) {
    return Ref(PyTuple_Pack(sizeof...(values), static_cast<PyObject*>(to_python(std::forward<Values>(values)))...));
}

// A Python argument or result, converted on demand.
class Value {
public:
    explicit Value(Ref object) : object_(std::move(object)) {}

    bool is_none() const { return object_ == Py_None; }

    template <class Type>
    Type as() const {
        if constexpr (std::is_same_v<Type, Ref>) {
            return Ref::to(object_);
        } else if constexpr (std::is_same_v<Type, bool>) {
            return checked(PyObject_IsTrue(object_));
        } else if constexpr (std::is_same_v<Type, double>) {
            return checked(PyFloat_AsDouble(object_));
        } else if constexpr (std::is_same_v<Type, std::string>) {
            Py_ssize_t size = checked(PyBytes_Size(object_));
            return std::string(PyBytes_AsString(object_), size);
        } else if constexpr (std::is_same_v<Type, uint64_t>) {
            return checked(PyLong_AsUnsignedLongLong(object_));
        } else {
            int overflow;
            int64_t number = checked(PyLong_AsLongLongAndOverflow(object_, &overflow));
            return static_cast<Type>(overflow ? overflow * never : number);  // Saturate: `overflow` is 1 or -1.
        }
    }

private:
    Ref object_;

    template <class Result>
    static Result checked(Result result) {
        if (result == Result(-1) && PyErr_Occurred()) throw PythonError{};
        return result;
    }
};

// Call a function, holding a reference during the call. Throw if it raises an exception or was already released.
template <class... Arguments>
Value call(const Ref& function, Arguments&&... arguments) {
    if (!function) throw std::logic_error("the tracer is closed");
    return Value(Ref(PyObject_CallObject(Ref::to(function), tuple_of(std::forward<Arguments>(arguments)...))));
}

// Python looks up attributes much faster by interned strings. They are cached by the address of `literal`.
inline PyObject* interned(const char* literal) {
    static std::map<const char*, PyObject*> texts;
    PyObject*& text = texts[literal];
    if (!text) text = Ref(PyUnicode_InternFromString(literal)).release();
    return text;
}

template <class... Arguments>
Value call_method(const Ref& object, const char* name, Arguments&&... arguments) {
    if (!object) throw std::logic_error("the tracer is closed");
    return call(Ref(PyObject_GetAttr(object, interned(name))), std::forward<Arguments>(arguments)...);
}

// Return a system call's result, or raise OSError if it failed.
template <class Result>
Result or_raise(Result result) {
    if (result >= 0) return result;
    PyErr_SetFromErrno(PyExc_OSError);
    throw PythonError{};
}

// Lets Python handle signals. Ctrl-C raises an error here.
inline void handle_signals() {
    if (PyErr_CheckSignals() < 0) throw PythonError{};
}

}  // namespace bench
