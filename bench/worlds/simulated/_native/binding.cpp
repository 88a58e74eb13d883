// What the simulator does for nearly every event, as a Python module: the twin of the methods of the same names in
// loop.py, to which it leaves all that is rare.
#include "objects.hpp"

namespace {

// The names of attributes and methods, made once.
struct Names {
#define NAME(name) name { #name }
    Name NAME(_answer), NAME(_armed), NAME(_copied), NAME(_cut), NAME(_delays), NAME(_deliver), NAME(_drain),
        NAME(_expire), NAME(_failed), NAME(_fire), NAME(_flush), NAME(_heap), NAME(_held), NAME(_hosts),
        NAME(_monitors), NAME(_pending), NAME(_pickle_nodes), NAME(_root), NAME(_send_along), NAME(_sequence),
        NAME(_settle), NAME(_syncs), NAME(_watches), NAME(append), NAME(blocked), NAME(codec), NAME(context),
        NAME(cuts), NAME(deliver), NAME(disk), NAME(dst), NAME(epoch), NAME(event), NAME(faulty), NAME(finish),
        NAME(handlers), NAME(held), NAME(instance), NAME(is_client), NAME(key), NAME(last_sync), NAME(mark),
        NAME(name), NAME(now), NAME(observe), NAME(ordered), NAME(outputs), NAME(parts), NAME(popleft),
        NAME(reports), NAME(src), NAME(state), NAME(sync), NAME(sync_done), NAME(syncs), NAME(takes), NAME(timer),
        NAME(timers), NAME(update), NAME(waiting), NAME(wrong), NAME(_moments), NAME(_pass_on), NAME(_see_role),
        NAME(before_send), NAME(after_send), NAME(complete), NAME(sync_start), NAME(latest);
#undef NAME
    PyObject* const whole = PyUnicode_InternFromString("");  // the path of a node itself among its parts
};

Names* names;

// The kinds of events, as in loop.py, and of outputs, as in host.py.
enum Event : long { message_event, timer_event, sync_event };
enum Output : long { send_output, set_output };

// As in links.py and log.py.
constexpr Py_hash_t steps = 4095, jitter = 1023;
constexpr Py_ssize_t chunk = 1024;

// The events that are yet to come: a heap as heapq keeps it, of tuples that begin with a time and their own number.
class Heap {
public:
    explicit Heap(PyObject* list) : list_(list) {}

    Py_ssize_t size() const { return PyList_Size(list_); }

    void push(Ref event) {
        if (PyList_Append(list_, event) < 0) throw PythonError{};
        rise(size() - 1, std::move(event));
    }

    Ref pop() {
        const Py_ssize_t last = size() - 1;
        Ref event = Ref::to(PyList_GetItem(list_, last));
        if (PyList_SetSlice(list_, last, last + 1, nullptr) < 0) throw PythonError{};
        if (!last) return event;
        Ref first = Ref::to(PyList_GetItem(list_, 0));
        rise(gap(last), std::move(event));
        return first;
    }

private:
    // Put the event where it belongs between this place and the top.
    void rise(Py_ssize_t place, Ref event) {
        const Key key = key_of(event);
        while (place) {
            const Py_ssize_t parent = (place - 1) / 2;
            PyObject* const above = PyList_GetItem(list_, parent);
            if (!(key < key_of(above))) break;
            put(place, Ref::to(above));
            place = parent;
        }
        put(place, std::move(event));
    }

    // Move up what comes first below the top, and so on; the place at the bottom that this leaves. What is put there comes
    // from the end of the list, and seldom rises far.
    Py_ssize_t gap(Py_ssize_t size) {
        Py_ssize_t place = 0;
        for (Py_ssize_t child; (child = 2 * place + 1) < size; place = child) {
            PyObject* first = PyList_GetItem(list_, child);
            if (child + 1 < size) {
                PyObject* const other = PyList_GetItem(list_, child + 1);
                if (key_of(other) < key_of(first)) {
                    ++child;
                    first = other;
                }
            }
            put(place, Ref::to(first));
        }
        return place;
    }

    using Key = std::pair<long long, long long>;
    static Key key_of(PyObject* event) { return {moment(item(event, 0)), number(item(event, 1))}; }

    void put(Py_ssize_t place, Ref event) {
        if (PyList_SetItem(list_, place, event.release()) < 0) throw PythonError{};
    }

    PyObject* list_;
};

// What a simulator is asked for; each method is the twin of the one of its name in loop.py.
class Simulator {
public:
    explicit Simulator(PyObject* self)
        : self_(self), events_(get(self, names->_heap)), heap_(events_), armed_(get(self, names->_armed)),
          pending_(get(self, names->_pending)), now_(get(self, names->now)), root_(get(self, names->_root)),
          delays_(get(self, names->_delays)), codec_(get(self, names->codec)) {}

    void run(PyObject* until) {
        const long long end = moment(until);
        const Ref hosts = get(self_, names->_hosts), reports = get(self_, names->reports);
        moments_ = get(self_, names->_moments);
        pickles_ = has(self_, names->_pickle_nodes);
        monitors_ = get(self_, names->_monitors);
        watches_ = get(monitors_, names->_watches);
        while (heap_.size()) {
            Ref event = heap_.pop();
            PyObject* const time = item(event, 0);
            if (moment(time) > end || moment(time) == never) {
                heap_.push(std::move(event));
                return;
            }
            set(self_, names->now, time);
            now_ = Ref::to(time);
            PyObject* const whose = item(event, 3);
            PyObject* const what = item(event, 4);
            switch (number(item(event, 2))) {
                case message_event:
                    if (has(whose, names->cuts))
                        call(self_, names->_cut, item(event, 1), whose, what, item(event, 5), item(event, 6));
                    else
                        deliver(hosts, whose, what, item(event, 5), item(event, 6));
                    break;
                case timer_event: expire(whose, what, item(event, 5)); break;
                case sync_event: synced(whose, what, item(event, 5)); break;
                default: { const Ref done(PyObject_CallObject(whose, what)); }
            }
            if (PyList_Size(pending_) >= chunk) call(self_, names->_flush);
            if (PyList_Size(reports)) return;
        }
    }

    void emit(PyObject* host, PyObject* outputs) {
        const Ref wrong = get(host, names->wrong);
        for (Py_ssize_t place = 0; place < PyList_Size(outputs); ++place) {
            const Ref output = Ref::to(PyList_GetItem(outputs, place));
            switch (number(item(output, 0))) {
                case send_output: {
                    PyObject* const link = item(output, 1);
                    PyObject* const path = item(output, 3);
                    PyObject* const key = item(output, 4);
                    const Ref identity = Ref::to(PyList_GetItem(key, 0)), n = Ref::to(PyList_GetItem(key, 1));
                    if (PyList_SetItem(key, 1, integer(number(n) + 1).release()) < 0) throw PythonError{};
                    const Py_hash_t draw = PyObject_Hash(tuple(identity, n, root_));
                    const long long delay = number(item(delays_, draw & steps)) + (draw >> 12 & jitter);
                    const Ref due = integer(number(now_) + delay);
                    PyObject* const given = item(output, 2);
                    const Ref message = codec_ == Py_None ? Ref::to(given) : call(self_, names->_copied, host, given);
                    if (has(link, names->faulty))
                        call(self_, names->_send_along, link, message, path, identity, n, due);
                    else
                        heap_.push(tuple(arrival(link, due), next(), integer(message_event), link, message, path, now_));
                    break;
                }
                case set_output: {
                    PyObject* const name = item(output, 1);
                    PyObject* const ticket = item(output, 2);
                    PyObject* const delay = item(output, 3);
                    const Ref takes = wrong == Py_None ? Ref::to(delay) : call(wrong, names->takes, delay);
                    const Ref due(PyNumber_Add(now_, takes));
                    heap_.push(tuple(due, next(), integer(timer_event), host, name, ticket));
                    break;
                }
                default: {
                    PyObject* const op = item(output, 1);
                    call(self_, names->_answer, host, op, item(output, 2), item(output, 3), item(output, 4));
                }
            }
        }
        if (PyList_SetSlice(outputs, 0, PyList_Size(outputs), nullptr) < 0) throw PythonError{};
    }

private:
    // As Link.in_order, for links that keep their order.
    static Ref arrival(PyObject* link, PyObject* due) {
        if (!has(link, names->ordered)) return Ref::to(due);
        const Ref latest = get(link, names->latest);
        Ref time = moment(due) > moment(latest) ? Ref::to(due) : Ref(PyNumber_Add(latest, integer(1)));
        set(link, names->latest, time);
        return time;
    }

    void deliver(PyObject* hosts, PyObject* link, PyObject* message, PyObject* path, PyObject* sent) {
        const Ref src = get(link, names->src), dst = get(link, names->dst);
        PyObject* const host = found(hosts, dst);
        const Ref parts = get(host, names->parts);
        PyObject* const part = found(parts, path);
        const Ref handlers = part ? get(part, names->handlers) : Ref();
        PyObject* const handler = part ? found(handlers, reinterpret_cast<PyObject*>(Py_TYPE(message))) : nullptr;
        if (!handler || awaits(names->deliver) || has(host, names->blocked)) {
            call(self_, names->_deliver, host, src, message, path, sent);
            return;
        }
        if (PyList_Append(pending_, tuple(now_, names->deliver, dst, src, message, sent)) < 0) throw PythonError{};
        const Ref instance = get(part, names->instance), context = get(part, names->context);
        handled(host, handler,
                PyObject_CallFunctionObjArgs(handler, static_cast<PyObject*>(instance), static_cast<PyObject*>(context),
                                             static_cast<PyObject*>(src), message, nullptr));
        settle(host, message);
    }

    void expire(PyObject* host, PyObject* name, PyObject* ticket) {
        const Ref timers = get(host, names->timers);
        const Ref timer = Ref::to(found(timers, name) ? found(timers, name) : Py_None);
        if (timer == Py_None || number(item(timer, 0)) != number(ticket)) return;
        if (has(host, names->blocked)) {
            call(self_, names->_expire, host, name, ticket);
            return;
        }
        if (PyDict_DelItem(timers, name) < 0) throw PythonError{};
        note(names->timer, host, name);
        PyObject* const part = item(timer, 1);
        const Ref given = tuple(get(part, names->instance), get(part, names->context));
        const Ref arguments(PySequence_Concat(given, item(timer, 3)));
        handled(host, item(timer, 2), PyObject_CallObject(item(timer, 2), arguments));
        settle(host, name);
    }

    // What a handler has returned, or raised.
    void handled(PyObject* host, PyObject* handler, PyObject* result) {
        if (!result) fail(host, handler);
        Py_DECREF(result);
    }

    // Raise what is to be said of an exception in a handler or monitor.
    [[noreturn]] void fail(PyObject* host, PyObject* function) {
        if (!PyErr_ExceptionMatches(PyExc_Exception)) throw PythonError{};
        PyObject *type, *error, *traceback;
        PyErr_Fetch(&type, &error, &traceback);
        PyErr_NormalizeException(&type, &error, &traceback);
        if (traceback) PyException_SetTraceback(error, traceback);
        const Ref kind(type), cause(error);
        Py_XDECREF(traceback);
        const Ref said = call(self_, names->_failed, host, function, cause);
        PyException_SetCause(said, Ref::to(cause).release());
        PyErr_SetObject(reinterpret_cast<PyObject*>(Py_TYPE(static_cast<PyObject*>(said))), said);
        throw PythonError{};
    }

    void settle(PyObject* host, PyObject* event) {
        if (pickles_ || has(host, names->blocked)) {
            call(self_, names->_settle, host, event);
            return;
        }
        PyObject* const watches = found(watches_, reinterpret_cast<PyObject*>(Py_TYPE(event)));
        if (watches && !has(host, names->is_client)) look(Ref::to(watches), host, event);
        if (PyList_Size(armed_)) {
            if (!has(host, names->is_client)) call(self_, names->_see_role, host);
            if (has(host, names->blocked) || awaits(names->sync_start) || awaits_outputs()) {
                call(self_, names->_pass_on, host, event);
                return;
            }
        }
        const Ref outputs = get(host, names->outputs);
        if (get(host, names->mark) != Py_None || has(host, names->held))
            hold(host, event);
        else if (PyList_Size(outputs))
            emit(host, outputs);
    }

    // The twin of the method in monitors.py.
    void look(const Ref& watches, PyObject* host, PyObject* event) {
        const Ref parts = get(host, names->parts), name = get(host, names->name);
        const Ref node = get(found(parts, names->whole), names->instance);
        for (Py_ssize_t place = 0; place < PyTuple_Size(watches); ++place) {
            PyObject* const watch = item(watches, place);
            const Ref state = get(watch, names->state), observe = get(watch, names->observe);
            PyObject* const seen = PyObject_CallFunctionObjArgs(
                observe, static_cast<PyObject*>(state), event, static_cast<PyObject*>(node),
                static_cast<PyObject*>(name), nullptr);
            if (!seen) fail(host, observe);
            const Ref changed(seen);
            if (changed != state) call(monitors_, names->update, watch, changed, name);
        }
    }

    void hold(PyObject* host, PyObject* event) {
        const Ref mark = get(host, names->mark), outputs = get(host, names->outputs);
        set(host, names->mark, Py_None);
        set(host, names->outputs, Ref(PyList_New(0)));
        const bool syncs = mark != Py_None;
        if (!syncs && !PyList_Size(outputs)) return;
        const Ref waits = call(self_, names->_held, syncs ? Py_True : Py_False, outputs, event);
        call(get(host, names->held), names->append, waits);
        if (!syncs) return;
        const Ref begun = get(host, names->syncs);
        const Py_hash_t draw = PyObject_Hash(tuple(get(host, names->key), begun, root_));
        const long long done = number(now_) + number(item(get(self_, names->_syncs), draw & steps));
        set(host, names->syncs, integer(number(begun) + 1));
        if (done > number(get(host, names->last_sync))) set(host, names->last_sync, integer(done));
        const Ref due = get(host, names->last_sync), epoch = get(host, names->epoch);
        heap_.push(tuple(due, next(), integer(sync_event), host, epoch, mark));
    }

    void synced(PyObject* host, PyObject* epoch, PyObject* mark) {
        if (number(get(host, names->epoch)) != number(epoch) || !PyDict_Size(get(host, names->parts))) return;
        call(get(host, names->disk), names->finish, mark);
        note(names->sync, host, mark);
        const Ref held = get(host, names->held);
        Py_ssize_t place = 0;
        while (!has(entry(held, place), names->waiting)) ++place;
        const Ref done = entry(held, place);
        set(done, names->waiting, Py_False);
        if (awaits(names->sync_done)) call(self_, names->_fire, names->sync_done, get(done, names->event), host);
        drain(host, held);
    }

    void drain(PyObject* host, PyObject* held) {
        if (awaits_outputs()) {
            call(self_, names->_drain, host);
            return;
        }
        while (is_true(held) && !has(host, names->blocked) && !has(entry(held, 0), names->waiting)) {
            const Ref first = call(held, names->popleft);
            emit(host, get(first, names->outputs));
        }
    }

    // Whether a trigger waits for this moment.
    bool awaits(PyObject* moment) const { return PyList_Size(armed_) && PySet_Contains(moments_, moment) == 1; }
    bool awaits_outputs() const { return awaits(names->before_send) || awaits(names->after_send) || awaits(names->complete); }

    static Ref entry(PyObject* held, Py_ssize_t place) { return Ref(PySequence_GetItem(held, place)); }

    void note(PyObject* kind, PyObject* host, PyObject* subject) {
        const Ref name = get(host, names->name);
        if (PyList_Append(pending_, tuple(now_, kind, name, Py_None, subject, now_)) < 0) throw PythonError{};
    }

    // The number of the next event.
    Ref next() {
        Ref number_of_it = integer(number(get(self_, names->_sequence)) + 1);
        set(self_, names->_sequence, number_of_it);
        return number_of_it;
    }

    PyObject* self_;
    Ref events_;
    Heap heap_;
    Ref armed_, pending_, now_, root_, delays_, codec_;
    Ref moments_, monitors_, watches_;  // while it runs
    bool pickles_ = false;
};

template <class Body>
PyObject* guarded(Body body) {
    try {
        body();
        Py_RETURN_NONE;
    } catch (const PythonError&) {
        return nullptr;
    }
}

PyObject* run(PyObject*, PyObject* arguments) {
    PyObject *self, *until;
    if (!PyArg_ParseTuple(arguments, "OO", &self, &until)) return nullptr;
    return guarded([&] { Simulator(self).run(until); });
}

PyObject* emit(PyObject*, PyObject* arguments) {
    PyObject *self, *host, *outputs;
    if (!PyArg_ParseTuple(arguments, "OOO", &self, &host, &outputs)) return nullptr;
    return guarded([&] { Simulator(self).emit(host, outputs); });
}

PyMethodDef methods[] = {
    {"run", run, METH_VARARGS, "Handle the events of a simulator in order, up to a time."},
    {"emit", emit, METH_VARARGS, "Send the messages and set the timers that a handler has asked for."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_loop", "The simulator's loop.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__loop() {
    static Names made;
    names = &made;
    return PyModule_Create(&definition);
}
