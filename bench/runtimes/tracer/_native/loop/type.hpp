// The Python type that wraps `Loop`. A `Ref` owns a Python reference, and `guarded` turns C++ exceptions into Python's.
#pragma once
#include "loop.hpp"

namespace bench {

struct LoopObject {
    PyObject_HEAD
    Loop* loop;
};

inline Loop& loop_of(PyObject* object) { return *reinterpret_cast<LoopObject*>(object)->loop; }

// Convert each Python argument to its parameter's type, call the member, and convert its result (None for void).
template <class Result, class... Parameters, size_t... indices>
Ref invoke(Loop& loop, Result (Loop::*member)(Parameters...), PyObject* const* args, std::index_sequence<indices...>) {
    std::tuple<Loop&, Parameters...> arguments{loop, Value(Ref::to(args[indices])).as<Parameters>()...};
    if constexpr (std::is_void_v<Result>)
        return std::apply(member, std::move(arguments)), Ref::to(Py_None);
    else
        return to_python(std::apply(member, std::move(arguments)));
}

template <class Result, class... Parameters>
Ref invoke(Loop& loop, Result (Loop::*member)(Parameters...), PyObject* const* args, size_t count) {
    if (count != sizeof...(Parameters)) throw std::invalid_argument("the number of arguments is wrong");
    return invoke(loop, member, args, std::index_sequence_for<Parameters...>{});
}

// A method that converts its arguments to the types of the member's parameters.
template <auto member>
PyMethodDef method(const char* name) {
    auto function = +[](PyObject* self, PyObject* const* args, Py_ssize_t count) {
        return splitbrain::guarded([&] { return invoke(loop_of(self), member, args, count).release(); });
    };
    // Casting through `void (*)()` avoids the compiler's warning about incompatible function types.
    return {name, reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(function)), METH_FASTCALL, nullptr};
}

inline PyObject* new_loop(PyTypeObject* type, PyObject* arguments, PyObject*) {
    int socket, replies;
    PyObject *choose_processor, *fail;
    if (!PyArg_ParseTuple(arguments, "iiOO", &socket, &replies, &choose_processor, &fail)) return nullptr;
    return splitbrain::guarded([&] {
        Ref object(PyType_GenericAlloc(type, 0));
        auto* instance = reinterpret_cast<LoopObject*>(static_cast<PyObject*>(object));
        instance->loop = new Loop(socket, replies, Ref::to(choose_processor), Ref::to(fail));
        return object.release();
    });
}

// The garbage collector cannot see the loop's references, so `close` breaks the cycles.
inline void free_loop(PyObject* object) {
    PyTypeObject* type = Py_TYPE(object);
    delete reinterpret_cast<LoopObject*>(object)->loop;
    PyObject_Free(object);
    Py_DECREF(type);
}

inline PyObject* new_loop_type() {
#define METHOD(name) method<&Loop::name>(#name)
    static PyMethodDef methods[] = {
        METHOD(query), METHOD(close), METHOD(now), METHOD(schedule), METHOD(step), METHOD(add_inline_machine),
        METHOD(add_machine), METHOD(report_all), METHOD(watch), METHOD(start), METHOD(kill), METHOD(set_paused),
        METHOD(wake), METHOD(drift), METHOD(time_of), METHOD(skip), METHOD(jump), METHOD(run),
        METHOD(open_network), METHOD(close_network), METHOD(collect), METHOD(add_wire), METHOD(set_faults),
        METHOD(latency), METHOD(record), METHOD(count_arrivals), METHOD(dial), METHOD(set_options), METHOD(deliver),
        METHOD(last_contact), METHOD(reset_sender), METHOD(count_packets), METHOD(count_slices),
        METHOD(deliver_signal), METHOD(leave_gap), METHOD(is_in_use), METHOD(cut_power), METHOD(count_ends),
        METHOD(connection_loss), {},
    };
#undef METHOD
    static PyType_Slot slots[] = {
        {Py_tp_new, reinterpret_cast<void*>(new_loop)},
        {Py_tp_dealloc, reinterpret_cast<void*>(free_loop)},
        {Py_tp_methods, methods},
        {},
    };
    static PyType_Spec spec{"_tracer.Loop", sizeof(LoopObject), 0, Py_TPFLAGS_DEFAULT, slots};
    return PyType_FromSpec(&spec);
}

}  // namespace bench
