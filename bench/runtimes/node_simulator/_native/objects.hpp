// Limited-API helpers for the simulator's loop: attribute access, conversions and calls on Python objects.
// A `Ref` owns a Python reference: `Ref(x)` takes over a new one, or throws if it is null, and `Ref::to(x)` adds one.
#pragma once

#include "../../../../splitbrain/support/python.hpp"

#include <structmember.h>

#include <limits>
#include <utility>

using namespace splitbrain;

// An interned attribute or method name. If the most recently seen class stores the attribute in __slots__, its offset
// is cached, which makes access much faster.
class Name {
public:
    explicit Name(const char* text) : text_(PyUnicode_InternFromString(text)) {}

    operator PyObject*() const { return text_; }

    Ref get(PyObject* object) {
        cache_offset(reinterpret_cast<PyObject*>(Py_TYPE(object)));
        if (offset_ && slot_in(object)) return Ref::to(slot_in(object));
        return Ref(PyObject_GetAttr(object, text_));
    }

    void set(PyObject* object, PyObject* value) {
        cache_offset(reinterpret_cast<PyObject*>(Py_TYPE(object)));
        if (offset_)
            Py_XDECREF(std::exchange(slot_in(object), Ref::to(value).release()));
        else if (PyObject_SetAttr(object, text_, value) < 0)
            throw PythonError{};
    }

private:
    PyObject*& slot_in(PyObject* object) const {
        return *reinterpret_cast<PyObject**>(reinterpret_cast<char*>(object) + offset_);
    }

    void cache_offset(PyObject* type) {
#ifdef Py_GIL_DISABLED
        return;  // All threads share the names, and only the GIL protects their caches.
#endif
        if (type == type_) return;
        const Py_ssize_t offset = offset_in(type);
        Py_INCREF(type);
        offset_ = offset;
        Py_XDECREF(std::exchange(type_, type));
    }

    // Returns the slot's offset in instances of the class, or 0 if the attribute is not a slot.
    Py_ssize_t offset_in(PyObject* type) const {
        PyObject* const attribute = PyObject_GetAttr(type, text_);
        if (!attribute) {
            PyErr_Clear();
            return 0;
        }
        const Ref slot(attribute);
        if (Py_TYPE(attribute) != &PyMemberDescr_Type) return 0;
        // The limited API hides a descriptor's offset, so look it up in the member table of the defining class.
        static PyObject* const objclass_name = PyUnicode_InternFromString("__objclass__");
        const Ref owner(PyObject_GetAttr(slot, objclass_name));
        PyTypeObject* const base = reinterpret_cast<PyTypeObject*>(static_cast<PyObject*>(owner));
        if (!PyType_IsSubtype(reinterpret_cast<PyTypeObject*>(type), base)) return 0;
        // An entry of __slots__ has the type T_OBJECT_EX, and no flag such as READONLY.
        for (auto* member = static_cast<PyMemberDef*>(PyType_GetSlot(base, Py_tp_members)); member && member->name;
             ++member)
            if (member->type == T_OBJECT_EX && !member->flags && !PyUnicode_CompareWithASCIIString(text_, member->name))
                return member->offset;
        return 0;
    }

    PyObject* text_;
    PyObject* type_ = nullptr;
    Py_ssize_t offset_ = 0;
};

inline Ref get_attr(PyObject* object, Name& name) { return name.get(object); }

inline void set_attr(PyObject* object, Name& name, PyObject* value) { name.set(object, value); }

inline bool is_true(PyObject* object) {
    if (object == Py_True) return true;
    if (object == Py_False || object == Py_None) return false;
    const int truth = PyObject_IsTrue(object);
    if (truth < 0) throw PythonError{};
    return truth;
}

inline bool is_attr_true(PyObject* object, Name& name) { return is_true(get_attr(object, name)); }

inline long long as_integer(PyObject* object) {
    const long long value = PyLong_AsLongLong(object);
    if (value == -1 && PyErr_Occurred()) throw PythonError{};
    return value;
}

// Times that overflow 64 bits of nanoseconds (about 300 years) saturate at `never`.
inline constexpr long long never = std::numeric_limits<long long>::max();
inline long long as_time(PyObject* object) {
    int overflow;
    const long long value = PyLong_AsLongLongAndOverflow(object, &overflow);
    if (value == -1 && PyErr_Occurred()) throw PythonError{};
    return overflow ? never : value;
}

inline PyObject* tuple_item(PyObject* tuple, Py_ssize_t index) {
    PyObject* const element = PyTuple_GetItem(tuple, index);
    if (!element) throw PythonError{};
    return element;
}

inline Ref py_int(long long value) { return Ref(PyLong_FromLongLong(value)); }

// Returns a borrowed reference to dict[key], or null.
inline PyObject* dict_get(PyObject* dict, PyObject* key) {
    PyObject* const value = PyDict_GetItemWithError(dict, key);
    if (!value && PyErr_Occurred()) throw PythonError{};
    return value;
}

template <class... Items>
inline Ref tuple(const Items&... items) {
    return Ref(PyTuple_Pack(sizeof...(items), static_cast<PyObject*>(items)...));
}

template <class... Arguments>
inline Ref call_method(PyObject* object, const Name& method, const Arguments&... arguments) {
    return Ref(PyObject_CallMethodObjArgs(object, method, static_cast<PyObject*>(arguments)..., nullptr));
}
