// The queue of future events as a Python object. It replaces a list ordered by heapq.
#pragma once

#include "objects.hpp"

#include <algorithm>
#include <vector>

// Events are tuples that begin with a time and a sequence number.
// A `Ref` owns a Python reference: `Ref(x)` takes over an existing one, and `Ref::to(x)` adds one.
class Heap {
public:
    // Creates the Python class, which supports len(), indexing and clear().
    static PyObject* make_class() {
        static PyMethodDef methods[] = {
            {"clear", clear_method, METH_NOARGS, nullptr},
            {nullptr, nullptr, 0, nullptr},
        };
        static PyType_Slot slots[] = {
            {Py_tp_new, reinterpret_cast<void*>(create)},
            {Py_tp_dealloc, reinterpret_cast<void*>(destroy)},
            {Py_tp_traverse, reinterpret_cast<void*>(traverse)},
            {Py_tp_clear, reinterpret_cast<void*>(clear)},
            {Py_tp_methods, methods},
            {Py_sq_length, reinterpret_cast<void*>(length)},
            {Py_sq_item, reinterpret_cast<void*>(get_item)},
            {0, nullptr},
        };
        static PyType_Spec spec = {"_loop.Heap", sizeof(Heap), 0, Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC, slots};
        return class_ = PyType_FromSpec(&spec);
    }

    static Heap& from_python(PyObject* object) {
        if (reinterpret_cast<PyObject*>(Py_TYPE(object)) == class_) return self(object);
        PyErr_SetString(PyExc_TypeError, "the native loop needs its own heap");
        throw PythonError{};
    }

    // Whether the first event is due at or before this time.
    // `never` stands for the times that overflow 64 bits, which are never due.
    bool has_event_due(long long time) const {
        return !events_.empty() && events_[0].time <= time && events_[0].time != never;
    }

    void push(Ref event) {
        events_.push_back({as_time(tuple_item(event, 0)), as_integer(tuple_item(event, 1)), event});
        event.release();  // The heap now owns the reference.
        std::push_heap(events_.begin(), events_.end(), Later());
    }

    Ref pop() {
        std::pop_heap(events_.begin(), events_.end(), Later());
        Ref first(events_.back().tuple);
        events_.pop_back();
        return first;
    }

private:
    struct Event {
        long long time, sequence;
        PyObject* tuple;
    };

    struct Later {
        bool operator()(const Event& one, const Event& other) const {
            return one.time == other.time ? one.sequence > other.sequence : one.time > other.time;
        }
    };

    static Heap& self(PyObject* object) { return *reinterpret_cast<Heap*>(object); }

    static PyObject* create(PyTypeObject* type, PyObject*, PyObject*) {
        PyObject* const object = PyType_GenericAlloc(type, 0);
        if (object) new (&self(object).events_) std::vector<Event>();
        return object;
    }

    static void destroy(PyObject* object) {
        PyObject_GC_UnTrack(object);
        clear(object);
        self(object).events_.~vector();
        PyObject_GC_Del(object);
        Py_DECREF(class_);  // Each instance owns a reference to its class.
    }

    static int traverse(PyObject* object, visitproc visit, void* arg) {
        for (const Event& event : self(object).events_) Py_VISIT(event.tuple);
        Py_VISIT(class_);
        return 0;
    }

    static int clear(PyObject* object) {
        for (const Event& event : std::exchange(self(object).events_, {})) Py_DECREF(event.tuple);
        return 0;
    }

    static PyObject* clear_method(PyObject* object, PyObject*) {
        clear(object);
        Py_RETURN_NONE;
    }

    static Py_ssize_t length(PyObject* object) { return self(object).events_.size(); }

    static PyObject* get_item(PyObject* object, Py_ssize_t index) {
        if (0 <= index && index < length(object)) return Ref::to(self(object).events_[index].tuple).release();
        PyErr_SetNone(PyExc_IndexError);
        return nullptr;
    }

    static inline PyObject* class_ = nullptr;

    PyObject head_;  // the Python object header, which must be the first member
    std::vector<Event> events_;
};
