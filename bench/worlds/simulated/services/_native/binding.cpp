// The way of a message through a simulated service, from its arrival to the answer. Each function is the twin of the
// method in systems/services that its comment names. It handles the usual case, and leaves all others to that method.
#include "../../_native/objects.hpp"

namespace {

// The names of attributes and methods, made once. A name is quickest if it is always used with the same class.
struct Names {
#define NAME(name) name { #name }
    Name NAME(_active), NAME(_any_ready), NAME(_busy), NAME(_come), NAME(_data), NAME(_empty_reads), NAME(_end),
        NAME(_ended), NAME(_environment), NAME(_event_loop_policy), NAME(_gone), NAME(_greenlet), NAME(_loaded),
        NAME(_machine), NAME(_modules), NAME(_names), NAME(_open), NAME(_policy), NAME(_power_cuts), NAME(_read),
        NAME(_ready), NAME(_run_threads), NAME(_scheduler), NAME(_simulator), NAME(_timer), NAME(_turns),
        NAME(_under_way), NAME(_waits), NAME(activate), NAME(append), NAME(clock), NAME(condition), NAME(connection),
        NAME(connections), NAME(data), NAME(dead), NAME(deadline), NAME(due), NAME(error), NAME(failure), NAME(files),
        NAME(flush), NAME(folder), NAME(hooks), NAME(idle), NAME(interpreter), NAME(is_new), NAME(kernel),
        NAME(leave_folder), NAME(left), NAME(loop), NAME(machine), NAME(main), NAME(name), NAME(network), NAME(open),
        NAME(peer), NAME(popleft), NAME(ready), NAME(resume), NAME(running), NAME(send), NAME(set_timer),
        NAME(started), NAME(suspend), NAME(turn), NAME(uptime), NAME(watches), NAME(written);
#undef NAME
    Name stream_network{"network"}, stream_written{"written"}, switch_to{"switch"};
};

Ref named(PyObject* space, const char* name) { return Ref(PyMapping_GetItemString(space, name)); }

// The methods in Python, and the globals of their modules, under the names that they have there.
struct Python {
    Python(PyObject* methods, PyObject* scheduler, PyObject* interpreter, PyObject* endpoints)
        : run(named(methods, "run")), time(named(methods, "time")), select(named(methods, "select")),
          recv(named(methods, "recv")), send(named(methods, "send")), receive(named(methods, "receive")),
          here(named(scheduler, "here")), wake(named(scheduler, "WAKE")), globals(Ref::to(interpreter)),
          bench(named(interpreter, "bench")), modules(named(interpreter, "modules")),
          environment(named(interpreter, "ENVIRONMENT")), events(named(interpreter, "EVENTS")),
          set_running_loop(named(interpreter, "_set_running_loop")), set_hooks(named(interpreter, "set_asyncgen_hooks")),
          getcurrent(PyObject_GetAttrString(Ref(PyImport_ImportModule("greenlet")), "getcurrent")),
          data(named(endpoints, "Data")), stream(named(endpoints, "Stream")), booted(number(named(scheduler, "BOOTED"))),
          busy(number(named(scheduler, "BUSY"))), turn(number(named(scheduler, "TURN"))),
          read(number(named(endpoints, "READ"))), write(number(named(endpoints, "WRITE"))),
          window(number(named(endpoints, "WINDOW"))), reported(number(named(endpoints, "REPORTED"))) {}

    const Ref run, time, select, recv, send, receive;
    const Ref here, wake, globals, bench, modules, environment, events, set_running_loop, set_hooks;
    const Ref getcurrent, data, stream;
    const long long booted, busy, turn, read, write, window, reported;
};

Names* names;
const Python* python;

template <class... Arguments>
Ref apply(PyObject* function, const Arguments&... arguments) {
    return Ref(PyObject_CallFunctionObjArgs(function, static_cast<PyObject*>(arguments)..., nullptr));
}

void check(int status) {
    if (status < 0) throw PythonError{};
}

bool is_a(PyObject* object, PyObject* type) { return reinterpret_cast<PyObject*>(Py_TYPE(object)) == type; }
long long number_in(PyObject* object, Name& name) { return number(get(object, name)); }
void set_number(PyObject* object, Name& name, long long value) { set(object, name, integer(value)); }
void clear(PyObject* list) { check(PyList_SetSlice(list, 0, PyList_Size(list), nullptr)); }

// The arguments of a call of a method. A twin returns false to leave the call to Python, before it has changed anything.
struct Call {
    PyObject* self;
    PyObject* const* arguments;
    Py_ssize_t count;
    Ref result = Ref::to(Py_None);
};

// Sockets

// Endpoint.turn
void turn(PyObject* stream, long long ready) {
    set_number(stream, names->ready, ready);
    const Ref watches = get(stream, names->watches);
    for (Py_ssize_t place = 0; place < PyList_Size(watches); ++place) {
        PyObject* const watch = PyList_GetItem(watches, place);
        PyObject *const files = item(watch, 0), *const file = item(watch, 1);
        if (const long long events = ready & number(item(watch, 2)))
            check(PyDict_SetItem(files, file, tuple(item(watch, 3), integer(events))));
        else if (found(files, file))
            check(PyDict_DelItem(files, file));
    }
}

// Network.receive with Stream.take, for data.
bool receive(Call& given) {
    if (given.count != 2 || !is_a(given.arguments[1], python->data)) return false;
    PyObject* const segment = given.arguments[1];
    PyObject* const stream = found(get(given.self, names->connections), get(segment, names->connection));
    if (!stream || has(stream, names->_gone)) return false;
    call(get(stream, names->_come), names->append, get(segment, names->data));
    turn(stream, number_in(stream, names->ready) | python->read);
    return true;
}

// Whether it is a connection that never blocks, and is ready for the event.
bool is_ready(PyObject* socket, PyObject* end, long long event) {
    const Ref waits = get(socket, names->_waits);
    return is_a(end, python->stream) && waits != Py_None && !is_true(waits) && number_in(end, names->ready) & event;
}

// Socket.recv with Stream.recv, if one message has come and is read whole.
bool recv(Call& given) {
    const Ref end = get(given.self, names->_end);
    if (given.count != 1 || !PyLong_CheckExact(given.arguments[0])) return false;
    if (!is_ready(given.self, end, python->read)) return false;
    const Ref come = get(end, names->_come);
    if (PySequence_Size(come) != 1 || has(end, names->_ended) || has(end, names->error)) return false;
    const Ref data(PySequence_GetItem(come, 0));
    if (!PyBytes_CheckExact(data) || PyBytes_Size(data) > number(given.arguments[0])) return false;
    const long long read = number_in(end, names->_read) + PyBytes_Size(data);
    if (read >= python->reported) return false;
    given.result = call(come, names->popleft);
    turn(end, number_in(end, names->ready) & python->write);
    set_number(end, names->_read, read);
    return true;
}

// Socket.send with Stream.send, for bytes to another node that leave room in the window.
bool send(Call& given) {
    const Ref end = get(given.self, names->_end);
    if (given.count != 1 || !PyBytes_CheckExact(given.arguments[0])) return false;
    if (!is_ready(given.self, end, python->write)) return false;
    const long long size = PyBytes_Size(given.arguments[0]), under_way = number_in(end, names->_under_way) + size;
    if (!size || under_way >= python->window || !has(end, names->_open) || !has(end, names->peer)) return false;
    const Ref written = get(end, names->stream_written);
    if (!PyList_Size(written)) check(PyList_Append(get(get(end, names->stream_network), names->written), end));
    check(PyList_Append(written, given.arguments[0]));
    set_number(end, names->_under_way, under_way);
    given.result = integer(size);
    return true;
}

// Network.flush with Stream.flush, in a node that is alive.
void flush(PyObject* network, PyObject* kernel) {
    const Ref streams = get(network, names->written);
    for (Py_ssize_t place = 0; place < PyList_Size(streams); ++place) {
        const Ref stream = Ref::to(PyList_GetItem(streams, place)), written = get(stream, names->stream_written);
        if (PyList_Size(written) != 1) {
            call(stream, names->flush);
            continue;
        }
        const Ref segment = apply(python->data, get(stream, names->name), PyList_GetItem(written, 0));
        call(kernel, names->send, get(stream, names->peer), segment);
        clear(written);
    }
    clear(streams);
}

// The event loop

// Scheduler.time
bool loop_time(Call& given) {
    const long long busy = number_in(given.self, names->_busy) + 1;
    const long long clock = number_in(get(given.self, names->_machine), names->clock);
    if (given.count || busy >= python->busy || clock >> 53) return false;  // a larger one would be rounded twice
    set_number(given.self, names->_busy, busy);
    given.result = Ref(PyFloat_FromDouble(static_cast<double>(clock) / 1e9));
    return true;
}

// Scheduler.idle
void idle(PyObject* scheduler, PyObject* due, PyObject* condition) {
    if (!has(scheduler, names->_power_cuts)) {
        const Ref thread = get(scheduler, names->running);
        set(thread, names->due, due);
        set(thread, names->condition, condition);
        apply(get(thread, names->suspend));
    }
    if (has(scheduler, names->_power_cuts)) call(scheduler, names->idle, due, condition);  // it raises PowerCut
}

// Scheduler.turn
void count_turn(PyObject* scheduler) {
    const long long turns = number_in(scheduler, names->_turns) - 1;
    const long long busy = number_in(scheduler, names->_busy) + python->turn;
    if (!turns || busy >= python->busy || PyList_Size(get(scheduler, names->started))) {
        call(scheduler, names->turn);
        return;
    }
    set_number(scheduler, names->_turns, turns);
    set_number(scheduler, names->_busy, busy);
}

// Selector.select
bool select_files(Call& given) {
    if (given.count != 1) return false;
    PyObject* const timeout = given.arguments[0];
    const Ref scheduler = get(given.self, names->_scheduler), ready = get(given.self, names->_ready);
    if (!PyDict_Size(ready) && (timeout == Py_None || is_true(timeout))) {
        const Ref due = timeout == Py_None ? Ref::to(Py_None) : call(scheduler, names->deadline, timeout);
        idle(scheduler, due, get(given.self, names->_any_ready));
    }
    count_turn(scheduler);
    given.result = Ref(PyDict_Values(ready));
    return true;
}

// The process

// Interpreter.activate, from one node to another that has modules of the same names.
void activate(PyObject* interpreter) {
    const Ref old = Ref::to(found(python->globals, names->_active));
    if (old == interpreter) return;
    const Py_ssize_t loaded = PyDict_Size(python->modules);
    if (old == python->bench || number_in(old, names->_loaded) != loaded ||
        PyObject_RichCompareBool(get(old, names->_names), get(interpreter, names->_names), Py_EQ) != 1) {
        call(interpreter, names->activate);
        return;
    }
    check(PyDict_Update(python->modules, get(interpreter, names->_modules)));
    set_number(interpreter, names->_loaded, PyDict_Size(python->modules));
    set(python->environment, names->_data, get(interpreter, names->_environment));
    set(old, names->_policy, Ref(PyObject_GetItem(python->events, names->_event_loop_policy)));
    check(PyDict_SetItem(python->events, names->_event_loop_policy, get(interpreter, names->_policy)));
    apply(python->set_running_loop, get(interpreter, names->loop));
    const Ref hooked(PyObject_CallObject(python->set_hooks, get(interpreter, names->hooks)));
    check(PyDict_SetItem(python->globals, names->_active, interpreter));
}

// MainThread.resume
void resume(PyObject* main) {
    if (apply(python->getcurrent) == static_cast<PyObject*>(get(main, names->_simulator)))
        call(get(main, names->_greenlet), names->switch_to);
    else
        call(main, names->resume);
}

// The part of Scheduler.run in which the node's code runs.
void run_threads(PyObject* scheduler, PyObject* machine, PyObject* kernel, long long clock) {
    activate(get(machine, names->interpreter));
    set_number(scheduler, names->_busy, 0);
    set_number(scheduler, names->_empty_reads, 0);
    const Ref main = get(scheduler, names->main), before = get(main, names->due);
    if (is_true(apply(get(main, names->condition))) || (before != Py_None && moment(before) <= clock)) resume(main);
    const Ref due = has(scheduler, names->started) ? call(scheduler, names->_run_threads) : get(main, names->due);
    if (has(machine, names->dead)) return;
    if (const Ref files = get(machine, names->files); files != Py_None && has(files, names->open)) call(files, names->written);
    flush(get(machine, names->network), kernel);
    const Ref timer = get(scheduler, names->_timer);
    if (due != Py_None && (timer == Py_None || PyObject_RichCompareBool(due, timer, Py_LT) == 1)) {
        set(scheduler, names->_timer, due);
        const Ref delay = moment(due) > clock ? Ref(PyNumber_Subtract(due, integer(clock))) : integer(0);
        call(kernel, names->set_timer, python->wake, delay);
    }
}

// The `finally` of Scheduler.run
void leave(PyObject* machine) {
    set(python->here, names->machine, Py_None);
    if (get(machine, names->left) != Py_None) call(machine, names->leave_folder);
}

// Scheduler.run
bool run(Call& given) {
    const Ref machine = get(given.self, names->_machine), files = get(machine, names->files);
    if (given.count || get(machine, names->folder) != Py_None) return false;
    if (files != Py_None && has(files, names->is_new)) return false;
    const Ref kernel = get(machine, names->kernel);
    const long long clock = python->booted + number_in(kernel, names->uptime);
    set_number(machine, names->clock, clock);
    set(python->here, names->machine, machine);
    try {
        run_threads(given.self, machine, kernel, clock);
    } catch (const PythonError&) {
        PyObject *type, *error, *traceback;
        PyErr_Fetch(&type, &error, &traceback);
        leave(machine);
        PyErr_Restore(type, error, traceback);
        throw;
    }
    leave(machine);
    if (const Ref failure = get(machine, names->failure); failure != Py_None) {
        PyErr_SetObject(reinterpret_cast<PyObject*>(Py_TYPE(static_cast<PyObject*>(failure))), failure);
        throw PythonError{};
    }
    return true;
}

// The binding

// Call a method in Python with arguments as a native method gets them.
Ref in_python(PyObject* function, const Call& given, PyObject* keywords) {
    const Ref in_order(PyTuple_New(given.count + 1)), by_name(PyDict_New());
    check(PyTuple_SetItem(in_order, 0, Ref::to(given.self).release()));
    for (Py_ssize_t place = 0; place < given.count; ++place)
        check(PyTuple_SetItem(in_order, place + 1, Ref::to(given.arguments[place]).release()));
    for (Py_ssize_t place = 0; keywords && place < PyTuple_Size(keywords); ++place)
        check(PyDict_SetItem(by_name, item(keywords, place), given.arguments[given.count + place]));
    return Ref(PyObject_Call(function, in_order, by_name));
}

template <bool (*twin)(Call&), const Ref Python::*function>
PyObject* method(PyObject* self, PyObject* const* arguments, Py_ssize_t count, PyObject* keywords) {
    try {
        Call given{self, arguments, count};
        if (!keywords && twin(given)) return given.result.release();
        return in_python(python->*function, given, keywords).release();
    } catch (const PythonError&) {
        return nullptr;
    }
}

#define TWIN(name, twin)                                                                             \
    {#name, reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(method<twin, &Python::name>)), \
     METH_FASTCALL | METH_KEYWORDS, nullptr}
PyMethodDef twinned[] = {TWIN(run, run),   TWIN(time, loop_time), TWIN(select, select_files),
                         TWIN(recv, recv), TWIN(send, send),      TWIN(receive, receive)};
#undef TWIN

PyObject* twins(PyObject*, PyObject* arguments) {
    PyObject *classes, *methods, *scheduler, *interpreter, *endpoints;
    if (!PyArg_ParseTuple(arguments, "OOOOO", &classes, &methods, &scheduler, &interpreter, &endpoints)) return nullptr;
    try {
        python = new Python(methods, scheduler, interpreter, endpoints);  // it stays until the process ends
        Ref made(PyDict_New());
        for (PyMethodDef& twin : twinned) {
            const Ref kind = named(classes, twin.ml_name);
            const Ref descriptor(PyDescr_NewMethod(reinterpret_cast<PyTypeObject*>(static_cast<PyObject*>(kind)), &twin));
            check(PyDict_SetItemString(made, twin.ml_name, descriptor));
        }
        return made.release();
    } catch (const PythonError&) {
        return nullptr;
    }
}

PyMethodDef methods[] = {
    {"twins", twins, METH_VARARGS, "The native methods by name, for these classes and methods in Python."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_services", "Methods of simulated services.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__services() {
    static Names made;
    names = &made;
    return PyModule_Create(&definition);
}
