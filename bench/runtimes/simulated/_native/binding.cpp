// The simulator's hot paths as an extension module. Its functions mirror the methods of the same names in loop.py, and
// fall back on them for uncommon cases.
#include "heap.hpp"
#include "objects.hpp"

namespace {

// Interned attribute and method names.
struct Names {
#define NAME(name) name { #name }
    Name NAME(_armed), NAME(_complete), NAME(_copied), NAME(_cut), NAME(_delays), NAME(_expire), NAME(_failed),
        NAME(_faults), NAME(_fire), NAME(_flush), NAME(_heap), NAME(_held), NAME(_hooks), NAME(_host), NAME(_hosts),
        NAME(_monitors), NAME(_part), NAME(_path), NAME(_pending), NAME(_pickle_nodes), NAME(_queue_or_drop),
        NAME(_root), NAME(_send_on_link), NAME(_sequence), NAME(_syncs), NAME(_triggers), NAME(_unhandled),
        NAME(_watch), NAME(_watches), NAME(affected), NAME(after_send), NAME(append), NAME(appendleft),
        NAME(before_send), NAME(believes), NAME(blocked), NAME(codec), NAME(complete), NAME(context), NAME(count),
        NAME(cuts), NAME(delay), NAME(deliver), NAME(disk), NAME(drop), NAME(dst), NAME(epoch), NAME(event),
        NAME(family), NAME(faulty), NAME(finish), NAME(fire), NAME(handlers), NAME(held), NAME(hold),
        NAME(instance), NAME(is_client), held_of_link{"held"}, NAME(key), NAME(key_of), NAME(keys), NAME(last_sync),
        NAME(latest), NAME(links), NAME(mark), NAME(name), NAME(now), NAME(observe), NAME(ordered), NAME(outputs),
        NAME(parts), NAME(popleft), NAME(rate), NAME(reports), NAME(role), NAME(rules), NAME(setdefault), NAME(src),
        NAME(state), NAME(sync), NAME(sync_done), NAME(sync_start), NAME(syncs), NAME(takes), NAME(taps),
        NAME(tickets), NAME(timer), NAME(timers), NAME(type), NAME(update), NAME(waiting), NAME(wrong);
#undef NAME
    // A Name caches its slot for only one class, so these are separate from the Names used with Host.
    Name timers_of_part{"timers"}, outputs_held{"outputs"};
    PyObject* const whole = PyUnicode_InternFromString("");  // the path of the top-level node in Host.parts
};

Names* names;

// The kinds of events, as in loop.py, and of outputs, as in host.py.
enum Event : long { message_event, timer_event, sync_event };
enum Output : long { send_output, set_output };

// As in links.py and log.py.
constexpr Py_hash_t steps = 4095, jitter = 1023, fraction = (1LL << 53) - 1;
constexpr long long duplicate_after = 20'000'000;
constexpr Py_ssize_t chunk = 1024;

bool is(PyObject* text, const char* word) { return !PyUnicode_CompareWithASCIIString(text, word); }

bool equal(PyObject* one, PyObject* other) {
    const int truth = PyObject_RichCompareBool(one, other, Py_EQ);
    if (truth < 0) throw PythonError{};
    return truth;
}

void append(PyObject* list, PyObject* last) {
    if (PyList_Append(list, last) < 0) throw PythonError{};
}

Ref tuple_of(PyObject* const* items, Py_ssize_t count) {
    Ref made(PyTuple_New(count));
    for (Py_ssize_t place = 0; place < count; ++place) PyTuple_SetItem(made, place, Ref::to(items[place]).release());
    return made;
}

double real(PyObject* object) {
    const double value = PyFloat_AsDouble(object);
    if (value == -1 && PyErr_Occurred()) throw PythonError{};
    return value;
}

// Wraps a Python Loop. Each method mirrors the one of the same name in loop.py.
class Simulator {
public:
    explicit Simulator(PyObject* self)
        : self_(self), events_(get(self, names->_heap)), heap_(Heap::of(events_)), armed_(get(self, names->_armed)),
          pending_(get(self, names->_pending)), now_(get(self, names->now)), root_(get(self, names->_root)),
          delays_(get(self, names->_delays)), codec_(get(self, names->codec)), triggers_(get(self, names->_triggers)),
          monitors_(get(self, names->_monitors)), watches_(get(monitors_, names->_watches)),
          hooks_(get(self, names->_hooks)), pickles_(has(self, names->_pickle_nodes)) {}

    void run(PyObject* until) {
        const long long end = moment(until);
        const Ref hosts = get(self_, names->_hosts), reports = get(self_, names->reports);
        while (heap_.has_by(end)) {
            const Ref event = heap_.pop();
            PyObject* const time = item(event, 0);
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
        for (Py_ssize_t place = 0; place < PyList_Size(outputs); ++place)
            emit_one(host, Ref::to(PyList_GetItem(outputs, place)));
        clear(outputs);
    }

    void settle(PyObject* host, PyObject* event) {
        watch(host, event);
        const Ref outputs = get(host, names->outputs);
        if (get(host, names->mark) != Py_None || has(host, names->held) || has(host, names->blocked))
            hold(host, event);
        else if (awaits_outputs())
            release(host, outputs);
        else if (PyList_Size(outputs))
            emit(host, outputs);
    }

private:
    void emit_one(PyObject* host, PyObject* output) {
        switch (number(item(output, 0))) {
            case send_output: {
                PyObject* const link = item(output, 1);
                PyObject* const path = item(output, 3);
                PyObject* const key = item(output, 4);
                const Ref identity = Ref::to(PyList_GetItem(key, 0)), n = Ref::to(PyList_GetItem(key, 1));
                if (PyList_SetItem(key, 1, integer(number(n) + 1).release()) < 0) throw PythonError{};
                const Py_hash_t draw = PyObject_Hash(tuple(identity, n, root_));
                const Ref due = integer(number(now_) + number(item(delays_, draw & steps)) + (draw >> 12 & jitter));
                PyObject* const given = item(output, 2);
                const Ref message = codec_ == Py_None ? Ref::to(given) : call(self_, names->_copied, host, given);
                if (has(link, names->faulty))
                    send_on_link(link, message, path, identity, n, due);
                else
                    push(link, message, path, due);
                break;
            }
            case set_output: {
                PyObject* const delay = item(output, 3);
                const Ref wrong = get(host, names->wrong);
                const Ref takes = wrong == Py_None ? Ref::to(delay) : call(wrong, names->takes, delay);
                const Ref due(PyNumber_Add(now_, takes));
                heap_.push(tuple(due, next(), integer(timer_event), host, item(output, 1), item(output, 2)));
                break;
            }
            default:
                call(self_, names->_complete, host, item(output, 1), item(output, 2), item(output, 3), item(output, 4));
        }
    }

    void send_on_link(PyObject* link, PyObject* message, PyObject* path, PyObject* key, PyObject* n, PyObject* due) {
        if (has(link, names->taps)) {
            call(self_, names->_send_on_link, link, message, path, key, n, due);
            return;
        }
        const Ref extras = copies(link, message, path, key, n);
        if (PyUnicode_Check(extras)) {
            next();
            record(tuple(now_, extras, get(link, names->dst), get(link, names->src), message, now_));
            return;
        }
        const Ref first(PyNumber_Add(due, PyList_GetItem(extras, 0)));
        for (Py_ssize_t place = 1; place < PyList_Size(extras); ++place)
            push(link, message, path, Ref(PyNumber_Add(first, PyList_GetItem(extras, place))));
        push(link, message, path, first);
    }

    Ref parcel(PyObject* message, PyObject* path) {
        return tuple(integer(number(get(self_, names->_sequence)) + 1), message, path, now_);
    }

    // As Link.copies.
    Ref copies(PyObject* link, PyObject* message, PyObject* path, PyObject* key, PyObject* n) {
        if (has(link, names->cuts)) return call(link, names->drop, parcel(message, path));
        const Ref rules = get(link, names->rules), kept = get(link, names->held_of_link);
        const auto keep = [&](PyObject* unit) {
            append(call(kept, names->setdefault, unit, Ref(PyList_New(0))), parcel(message, path));
            return Ref::to(names->hold);
        };
        const auto count = [](PyObject* effect) {
            set(effect, names->count, integer(number(get(effect, names->count)) + 1));
        };
        PyObject *unit, *rule;
        for (Py_ssize_t place = 0; PyDict_Next(rules, &place, &unit, &rule);) {
            if (!is(get(item(rule, 0), names->family), "links.hold")) continue;
            count(item(rule, 1));
            return keep(unit);
        }
        const Ref name(PyType_GetName(Py_TYPE(message)));
        Ref extra = integer(0), extras(PyList_New(0));
        for (Py_ssize_t place = 0; PyDict_Next(rules, &place, &unit, &rule);) {
            PyObject* const fault = item(rule, 0);
            const auto chance = [&](long which) {
                return (PyObject_Hash(tuple(key, n, root_, unit, integer(which))) & fraction) / (fraction + 1.0);
            };
            const Ref type = get(fault, names->type);
            const bool follows = has(link, names->ordered) && found(kept, unit);
            if (!follows && is_true(type) && !equal(type, name)) continue;
            if (!follows && chance(0) >= real(get(fault, names->rate))) continue;
            count(item(rule, 1));
            append(get(link, names->affected), tuple(unit, name, now_));
            const Ref family = get(fault, names->family);
            if (is(family, "messages.loss")) return Ref::to(names->drop);
            if (is(family, "messages.hold")) return keep(unit);
            const double delay = real(get(fault, names->delay));
            if (is(family, "messages.delay"))
                extra = Ref(PyNumber_Add(extra, Ref(PyLong_FromDouble(chance(1) * delay))));
            else
                append(extras, Ref(PyLong_FromDouble(chance(1) * (delay ? delay : duplicate_after))));
        }
        if (PyList_Insert(extras, 0, extra) < 0) throw PythonError{};
        return extras;
    }

    void push(PyObject* link, PyObject* message, PyObject* path, PyObject* due) {
        heap_.push(tuple(arrival(link, due), next(), integer(message_event), link, message, path, now_));
    }

    // Mirrors Link.in_order for FIFO links.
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
        if (awaits(names->deliver) && !has(host, names->blocked)) fire(names->deliver, message, host);
        if (has(host, names->blocked)) {
            call(self_, names->_queue_or_drop, host, src, message, path, sent);
            return;
        }
        record(tuple(now_, names->deliver, dst, src, message, sent));
        const Ref parts = get(host, names->parts);
        PyObject* const part = found(parts, path);
        const Ref handlers = part ? get(part, names->handlers) : Ref();
        PyObject* const handler = part ? found(handlers, reinterpret_cast<PyObject*>(Py_TYPE(message))) : nullptr;
        if (!handler) raise(call(self_, names->_unhandled, host, src, message, path));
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

    // Releases a handler's result, or reports its exception if the result is null.
    void handled(PyObject* host, PyObject* handler, PyObject* result) {
        if (!result) fail(host, handler);
        Py_DECREF(result);
    }

    // Wraps the exception of a handler or monitor with Loop._failed, and raises it.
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
        raise(said);
    }

    [[noreturn]] static void raise(PyObject* error) {
        PyErr_SetObject(reinterpret_cast<PyObject*>(Py_TYPE(error)), error);
        throw PythonError{};
    }

    void watch(PyObject* host, PyObject* event) {
        if (pickles_) {
            call(self_, names->_watch, host, event);
            return;
        }
        if (has(host, names->is_client) || !is_up(host)) return;
        PyObject* const watches = found(watches_, reinterpret_cast<PyObject*>(Py_TYPE(event)));
        if (watches) look(Ref::to(watches), host, event);
        for (Py_ssize_t place = 0; place < PyList_Size(hooks_); ++place) {
            const Ref aim = Ref::to(PyList_GetItem(hooks_, place));
            const Ref done(PyObject_CallFunctionObjArgs(aim, host, event, nullptr));
        }
        if (!PyList_Size(armed_) || !is_up(host)) return;
        const Ref role = call(host, names->believes);
        if (equal(role, get(host, names->role))) return;
        set(host, names->role, role);
        call(get(self_, names->_faults), names->fire, names->role, role, host);
    }

    // Mirrors Monitors.look in monitors.py.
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
        if (!is_up(host)) return;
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
        fire(names->sync_start, event, host);
    }

    void synced(PyObject* host, PyObject* epoch, PyObject* mark) {
        if (number(get(host, names->epoch)) != number(epoch) || !is_up(host)) return;
        call(get(host, names->disk), names->finish, mark);
        note(names->sync, host, mark);
        const Ref held = get(host, names->held);
        Py_ssize_t place = 0;
        while (!has(entry(held, place), names->waiting)) ++place;
        const Ref done = entry(held, place);
        set(done, names->waiting, Py_False);
        fire(names->sync_done, get(done, names->event), host);
        drain(host, held);
    }

    void drain(PyObject* host, PyObject* held) {
        const bool armed = awaits_outputs();
        while (is_true(held) && !has(host, names->blocked) && !has(entry(held, 0), names->waiting)) {
            const Ref first = call(held, names->popleft);
            if (armed)
                release(host, get(first, names->outputs_held));
            else
                emit(host, get(first, names->outputs_held));
        }
    }

    void release(PyObject* host, PyObject* outputs) {
        for (Py_ssize_t place = 0; place < PyList_Size(outputs);) {
            const Ref output = Ref::to(PyList_GetItem(outputs, place));
            const bool sends = number(item(output, 0)) == send_output;
            if (sends) fire(names->before_send, item(output, 2), host);
            if (!has(host, names->blocked)) {
                emit_one(host, output);
                ++place;
                if (sends) fire(names->after_send, item(output, 2), host);
            }
            if (!has(host, names->blocked)) continue;
            const Ref rest(PyList_GetSlice(outputs, place, PY_SSIZE_T_MAX));
            if (is_up(host) && PyList_Size(rest))
                call(get(host, names->held), names->appendleft, call(self_, names->_held, Py_False, rest, Py_None));
            break;
        }
        clear(outputs);
    }

    void fire(PyObject* moment, PyObject* event, PyObject* host) {
        if (awaits(moment)) call(self_, names->_fire, moment, event, host);
    }

    static bool is_up(PyObject* host) { return PyDict_Size(get(host, names->parts)); }

    static void clear(PyObject* list) {
        if (PyList_SetSlice(list, 0, PY_SSIZE_T_MAX, nullptr) < 0) throw PythonError{};
    }

    // Whether an armed trigger waits for this event.
    bool awaits(PyObject* moment) const { return PyList_Size(armed_) && PySet_Contains(triggers_, moment) == 1; }
    bool awaits_outputs() const { return awaits(names->before_send) || awaits(names->after_send) || awaits(names->complete); }

    static Ref entry(PyObject* held, Py_ssize_t place) { return Ref(PySequence_GetItem(held, place)); }

    void note(PyObject* kind, PyObject* host, PyObject* subject) {
        const Ref name = get(host, names->name);
        record(tuple(now_, kind, name, Py_None, subject, now_));
    }

    // Appends to the log. A record is never in a reference cycle, so the garbage collector need not track it.
    void record(PyObject* event) {
        PyObject_GC_UnTrack(event);
        append(pending_, event);
    }

    // Allocates the next event's sequence number.
    Ref next() {
        Ref number_of_it = integer(number(get(self_, names->_sequence)) + 1);
        set(self_, names->_sequence, number_of_it);
        return number_of_it;
    }

    PyObject* self_;
    Ref events_;
    Heap& heap_;
    Ref armed_, pending_, now_, root_, delays_, codec_, triggers_, monitors_, watches_, hooks_;
    bool pickles_;
};

template <class Body>
PyObject* returning_none(Body body) {
    return guarded([&] {
        body();
        Py_RETURN_NONE;
    });
}

PyObject* run(PyObject*, PyObject* arguments) {
    PyObject *self, *until;
    if (!PyArg_ParseTuple(arguments, "OO", &self, &until)) return nullptr;
    return returning_none([&] { Simulator(self).run(until); });
}

PyObject* emit(PyObject*, PyObject* arguments) {
    PyObject *self, *host, *outputs;
    if (!PyArg_ParseTuple(arguments, "OOO", &self, &host, &outputs)) return nullptr;
    return returning_none([&] { Simulator(self).emit(host, outputs); });
}

PyObject* settle(PyObject*, PyObject* arguments) {
    PyObject *self, *host, *event;
    if (!PyArg_ParseTuple(arguments, "OOO", &self, &host, &event)) return nullptr;
    return returning_none([&] { Simulator(self).settle(host, event); });
}

PyObject* heappush(PyObject*, PyObject* arguments) {
    PyObject *heap, *event;
    if (!PyArg_ParseTuple(arguments, "OO", &heap, &event)) return nullptr;
    return returning_none([&] { Heap::of(heap).push(Ref::to(event)); });
}

// Native versions of NodeContext.send and set_timer (host.py). They fall back on Python for keyword arguments, new
// timer names and errors.
PyObject* in_python(PyObject* context, const char* method, PyObject* const* given, Py_ssize_t count, PyObject* keywords) {
    return returning_none([&] {
        const Ref base(PyObject_GetAttrString(reinterpret_cast<PyObject*>(Py_TYPE(context)), "__base__"));
        const Ref arguments(PySequence_Concat(tuple(context), tuple_of(given, count))), named(PyDict_New());
        for (Py_ssize_t place = 0; keywords && place < PyTuple_Size(keywords); ++place)
            if (PyDict_SetItem(named, item(keywords, place), given[count + place]) < 0) throw PythonError{};
        const Ref done(PyObject_Call(Ref(PyObject_GetAttrString(base, method)), arguments, named));
    });
}

PyObject* send(PyObject* context, PyObject* const* given, Py_ssize_t count, PyObject* keywords) try {
    const Ref host = get(context, names->_host);
    PyObject* const link = count == 2 && !keywords ? found(get(host, names->links), given[0]) : nullptr;
    if (!link) return in_python(context, "send", given, count, keywords);
    PyObject* const kind = reinterpret_cast<PyObject*>(Py_TYPE(given[1]));
    PyObject* const known = found(get(link, names->keys), kind);
    const Ref key = known ? Ref::to(known) : call(link, names->key_of, kind);
    append(get(host, names->outputs), tuple(integer(send_output), link, given[1], get(context, names->_path), key));
    Py_RETURN_NONE;
} catch (const PythonError&) {
    return nullptr;
}

PyObject* set_timer(PyObject* context, PyObject* const* given, Py_ssize_t count, PyObject* keywords) try {
    const Ref host = get(context, names->_host), part = get(context, names->_part);
    const bool plain = count >= 2 && !keywords && PyLong_CheckExact(given[1]) && moment(given[1]) != never;
    PyObject* const known = plain && moment(given[1]) >= 0 ? found(get(part, names->timers_of_part), given[0]) : nullptr;
    if (!known) return in_python(context, "set_timer", given, count, keywords);
    const Ref ticket = integer(number(get(host, names->tickets)) + 1);
    set(host, names->tickets, ticket);
    const Ref timer = tuple(ticket, part, item(known, 1), tuple_of(given + 2, count - 2));
    if (PyDict_SetItem(get(host, names->timers), item(known, 0), timer) < 0) throw PythonError{};
    append(get(host, names->outputs), tuple(integer(set_output), item(known, 0), ticket, given[1]));
    Py_RETURN_NONE;
} catch (const PythonError&) {
    return nullptr;
}

PyObject* add_methods(PyObject*, PyObject* kind) {
    constexpr int flags = METH_FASTCALL | METH_KEYWORDS;
    static PyMethodDef definitions[] = {
        {"send", reinterpret_cast<PyCFunction>(reinterpret_cast<void*>(send)), flags, nullptr},
        {"set_timer", reinterpret_cast<PyCFunction>(reinterpret_cast<void*>(set_timer)), flags, nullptr},
    };
    return returning_none([&] {
        for (PyMethodDef& definition : definitions) {
            const Ref method(PyDescr_NewMethod(reinterpret_cast<PyTypeObject*>(kind), &definition));
            if (PyObject_SetAttrString(kind, definition.ml_name, method) < 0) throw PythonError{};
        }
    });
}

PyMethodDef methods[] = {
    {"run", run, METH_VARARGS, "Handle the events of a simulator in order, up to a time."},
    {"emit", emit, METH_VARARGS, "Send the messages and set the timers that a handler has asked for."},
    {"settle", settle, METH_VARARGS, "Let the outputs of a handler go, or hold them."},
    {"heappush", heappush, METH_VARARGS, "Put an event into a Heap."},
    {"add_methods", add_methods, METH_O, "Give a subclass of NodeContext native methods."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_loop", "The simulator's loop.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__loop() {
    static Names made;
    names = &made;
    PyObject* const module = PyModule_Create(&definition);
    return module && PyModule_AddObjectRef(module, "Heap", Heap::make_class()) == 0 ? module : nullptr;
}
