// The simulator's hot paths as an extension module. Its functions mirror the methods of the same names in loop.py, and
// fall back on them for uncommon cases.
//
// A host runs one node, whose parts (the node and its nested nodes) are addressed by path. A handler only queues
// outputs. They are emitted when it returns, or held until its disk sync is done. A trigger starts a fault at an event
// such as a send, so a host may be blocked (paused or down) after any call of `fire`.
//
//   event:   (time, sequence, message_event, link, message, path, send time)
//            (time, sequence, timer_event, host, name, ticket)
//            (time, sequence, sync_event, host, epoch, mark)
//            (time, sequence, any other kind, function, arguments)
//   output:  (send_output, link, message, path, [identity, serial])
//            (set_timer_output, name, ticket, delay)
//            any other kind completes a client's operation
//   timer:   (ticket, part, handler, arguments)
//
// A ticket identifies one setting of a timer, an epoch one life of a node, and a mark the writes that a sync covers.
//
// A `Ref` owns a Python reference: `Ref(x)` takes over a new one, or throws if it is null, and `Ref::to(x)` adds one.
#include "heap.hpp"
#include "objects.hpp"

namespace {

// Interned attribute and method names.
struct Names {
#define NAME(name) \
    name { #name }
    Name NAME(_armed), NAME(_complete), NAME(_copied), NAME(_cut), NAME(_delays), NAME(_expire), NAME(_failed),
        NAME(_faults), NAME(_fire), NAME(_flush), NAME(_heap), NAME(_held), NAME(_hooks), NAME(_host), NAME(_hosts),
        NAME(_monitors), NAME(_part), NAME(_path), NAME(_pending), NAME(_pickle_nodes), NAME(_queue_or_drop),
        NAME(_root), NAME(_send_on_link), NAME(_sequence), NAME(_syncs), NAME(_triggers), NAME(_unhandled),
        NAME(_watch), NAME(_watches), NAME(affected), NAME(after_send), NAME(append), NAME(appendleft),
        NAME(before_send), NAME(believes), NAME(blocked), NAME(codec), NAME(complete), NAME(context), NAME(count),
        NAME(cuts), NAME(delay), NAME(deliver), NAME(disk), NAME(drop), NAME(dst), NAME(epoch), NAME(event),
        NAME(family), NAME(faulty), NAME(finish), NAME(fire), NAME(handlers), NAME(held), NAME(hold), NAME(instance),
        NAME(is_client), held_of_link{"held"}, NAME(key), NAME(key_of), NAME(keys), NAME(last_sync), NAME(latest),
        NAME(links), NAME(mark), NAME(name), NAME(now), NAME(observe), NAME(ordered), NAME(outputs), NAME(parts),
        NAME(popleft), NAME(rate), NAME(reports), NAME(role), NAME(rules), NAME(setdefault), NAME(src), NAME(state),
        NAME(sync), NAME(sync_done), NAME(sync_start), NAME(syncs), NAME(takes), NAME(taps), NAME(tickets), NAME(timer),
        NAME(timers), NAME(type), NAME(update), NAME(waiting), NAME(wrong);
#undef NAME
    // A Name caches its slot for only one class, so these are separate from the Names used with Host.
    Name timers_of_part{"timers"}, outputs_held{"outputs"};
    PyObject* const root_path = PyUnicode_InternFromString("");  // the path of the top-level node in Host.parts
};

Names* names;

// The kinds of events, as in loop.py, and of outputs, as in host.py.
enum Event : long { message_event, timer_event, sync_event };
enum Output : long { send_output, set_timer_output };

// As in links.py and log.py. A hash serves as a random number: its low 12 bits select a delay quantile, and the next 10
// add jitter in nanoseconds. Alternatively, 53 bits form a fraction in [0, 1).
constexpr Py_hash_t quantile_mask = 4095, jitter_mask = 1023, fraction_mask = (1LL << 53) - 1;
constexpr long long default_duplicate_delay_ns = 20'000'000;
constexpr Py_ssize_t log_chunk_events = 1024;

bool equals_ascii(PyObject* text, const char* word) { return !PyUnicode_CompareWithASCIIString(text, word); }

bool equal(PyObject* one, PyObject* other) {
    const int truth = PyObject_RichCompareBool(one, other, Py_EQ);
    if (truth < 0) throw PythonError{};
    return truth;
}

void append(PyObject* list, PyObject* element) {
    if (PyList_Append(list, element) < 0) throw PythonError{};
}

Ref tuple_of(PyObject* const* items, Py_ssize_t count) {
    Ref result(PyTuple_New(count));
    for (Py_ssize_t index = 0; index < count; ++index) PyTuple_SetItem(result, index, Ref::to(items[index]).release());
    return result;
}

double as_double(PyObject* object) {
    const double value = PyFloat_AsDouble(object);
    if (value == -1 && PyErr_Occurred()) throw PythonError{};
    return value;
}

// Wraps a Python Loop for the duration of one call.
class Simulator {
public:
    explicit Simulator(PyObject* self)
        : self_(self), events_(get_attr(self, names->_heap)), heap_(Heap::from_python(events_)),
          armed_triggers_(get_attr(self, names->_armed)), unflushed_log_(get_attr(self, names->_pending)),
          now_(get_attr(self, names->now)), seed_(get_attr(self, names->_root)),
          delay_quantiles_(get_attr(self, names->_delays)), codec_(get_attr(self, names->codec)),
          awaited_events_(get_attr(self, names->_triggers)), monitors_(get_attr(self, names->_monitors)),
          watches_(get_attr(monitors_, names->_watches)), hooks_(get_attr(self, names->_hooks)),
          pickles_nodes_(is_attr_true(self, names->_pickle_nodes)) {}

    // Processes events up to the time `until`, or until there is something to report.
    void run(PyObject* until) {
        const long long end = as_time(until);
        const Ref hosts = get_attr(self_, names->_hosts), reports = get_attr(self_, names->reports);
        while (heap_.has_event_due(end)) {
            const Ref event = heap_.pop();
            PyObject* const time = tuple_item(event, 0);
            set_attr(self_, names->now, time);
            now_ = Ref::to(time);
            PyObject* const target = tuple_item(event, 3);
            PyObject* const payload = tuple_item(event, 4);
            switch (as_integer(tuple_item(event, 2))) {
                case message_event:
                    // A partition has cut the link while the message was in flight.
                    if (is_attr_true(target, names->cuts))
                        call_method(self_, names->_cut, tuple_item(event, 1), target, payload, tuple_item(event, 5),
                                    tuple_item(event, 6));
                    else
                        deliver(hosts, target, payload, tuple_item(event, 5), tuple_item(event, 6));
                    break;
                case timer_event: expire(target, payload, tuple_item(event, 5)); break;
                case sync_event: synced(target, payload, tuple_item(event, 5)); break;
                default: {
                    const Ref done(PyObject_CallObject(target, payload));
                }
            }
            if (PyList_Size(unflushed_log_) >= log_chunk_events) call_method(self_, names->_flush);
            if (PyList_Size(reports)) return;
        }
    }

    void emit(PyObject* host, PyObject* outputs) {
        for (Py_ssize_t index = 0; index < PyList_Size(outputs); ++index)
            emit_one(host, Ref::to(PyList_GetItem(outputs, index)));
        clear(outputs);
    }

    // Releases or holds the outputs of the handler that has just run.
    void settle(PyObject* host, PyObject* event) {
        watch(host, event);
        const Ref outputs = get_attr(host, names->outputs);
        // They wait if the handler requested a sync, earlier outputs still wait, or the host is blocked.
        if (get_attr(host, names->mark) != Py_None || is_attr_true(host, names->held) ||
            is_attr_true(host, names->blocked))
            hold(host, event);
        else if (awaits_outputs())
            release(host, outputs);
        else if (PyList_Size(outputs))
            emit(host, outputs);
    }

private:
    void emit_one(PyObject* host, PyObject* output) {
        switch (as_integer(tuple_item(output, 0))) {
            case send_output: {
                PyObject* const link = tuple_item(output, 1);
                PyObject* const path = tuple_item(output, 3);
                // Messages are counted per link and class, so that other traffic does not change their delays.
                PyObject* const key = tuple_item(output, 4);
                const Ref identity = Ref::to(PyList_GetItem(key, 0)), serial = Ref::to(PyList_GetItem(key, 1));
                if (PyList_SetItem(key, 1, py_int(as_integer(serial) + 1).release()) < 0) throw PythonError{};
                const Py_hash_t draw = PyObject_Hash(tuple(identity, serial, seed_));
                const Ref due =
                    py_int(as_integer(now_) + as_integer(tuple_item(delay_quantiles_, draw & quantile_mask)) +
                           (draw >> 12 & jitter_mask));
                PyObject* const original = tuple_item(output, 2);
                // With a codec, the receiver gets a copy of the message.
                const Ref message =
                    codec_ == Py_None ? Ref::to(original) : call_method(self_, names->_copied, host, original);
                if (is_attr_true(link, names->faulty))
                    send_on_link(link, message, path, identity, serial, due);
                else
                    push(link, message, path, due);
                break;
            }
            case set_timer_output: {
                PyObject* const delay = tuple_item(output, 3);
                const Ref skewed_clock = get_attr(host, names->wrong);
                const Ref real_delay =
                    skewed_clock == Py_None ? Ref::to(delay) : call_method(skewed_clock, names->takes, delay);
                const Ref due(PyNumber_Add(now_, real_delay));
                heap_.push(tuple(due, next_sequence(), py_int(timer_event), host, tuple_item(output, 1),
                                 tuple_item(output, 2)));
                break;
            }
            default:
                call_method(self_, names->_complete, host, tuple_item(output, 1), tuple_item(output, 2),
                            tuple_item(output, 3), tuple_item(output, 4));
        }
    }

    // Sends a message on a faulty or FIFO link.
    void send_on_link(PyObject* link, PyObject* message, PyObject* path, PyObject* identity, PyObject* serial,
                      PyObject* due) {
        // Links with observers (taps) take the Python path.
        if (is_attr_true(link, names->taps)) {
            call_method(self_, names->_send_on_link, link, message, path, identity, serial, due);
            return;
        }
        const Ref extra_delays = apply_link_faults(link, message, path, identity, serial);
        if (PyUnicode_Check(extra_delays)) {  // "drop" or "hold"
            next_sequence();  // The message uses up a sequence number even so; see `parcel`.
            record(tuple(now_, extra_delays, get_attr(link, names->dst), get_attr(link, names->src), message, now_));
            return;
        }
        const Ref first(PyNumber_Add(due, PyList_GetItem(extra_delays, 0)));
        for (Py_ssize_t index = 1; index < PyList_Size(extra_delays); ++index)
            push(link, message, path, Ref(PyNumber_Add(first, PyList_GetItem(extra_delays, index))));
        push(link, message, path, first);
    }

    // Packs a message that is held or dropped.
    Ref parcel(PyObject* message, PyObject* path) {
        return tuple(py_int(as_integer(get_attr(self_, names->_sequence)) + 1), message, path, now_);
    }

    // Mirrors Link.copies. Returns "drop", "hold", or a list: the message's extra delay, then the further delay of each
    // duplicate. The link's rules map a fault id to (fault, effect).
    Ref apply_link_faults(PyObject* link, PyObject* message, PyObject* path, PyObject* identity, PyObject* serial) {
        if (is_attr_true(link, names->cuts)) return call_method(link, names->drop, parcel(message, path));
        const Ref rules = get_attr(link, names->rules), held_by_fault = get_attr(link, names->held_of_link);
        const auto hold_message = [&](PyObject* fault_id) {
            append(call_method(held_by_fault, names->setdefault, fault_id, Ref(PyList_New(0))), parcel(message, path));
            return Ref::to(names->hold);
        };
        const auto count_effect = [](PyObject* effect) {
            set_attr(effect, names->count, py_int(as_integer(get_attr(effect, names->count)) + 1));
        };
        PyObject *fault_id, *rule;
        // A fault that holds the whole link takes precedence over the faults of single messages.
        for (Py_ssize_t index = 0; PyDict_Next(rules, &index, &fault_id, &rule);) {
            if (!equals_ascii(get_attr(tuple_item(rule, 0), names->family), "links.hold")) continue;
            count_effect(tuple_item(rule, 1));
            return hold_message(fault_id);
        }
        const Ref name(PyType_GetName(Py_TYPE(message)));
        Ref extra_delay = py_int(0), extra_delays(PyList_New(0));
        for (Py_ssize_t index = 0; PyDict_Next(rules, &index, &fault_id, &rule);) {
            PyObject* const fault = tuple_item(rule, 0);
            // A deterministic number in [0, 1). Draw 0 decides whether the fault applies, and draw 1 sets its delay.
            const auto uniform_draw = [&](long which) {
                return (PyObject_Hash(tuple(identity, serial, seed_, fault_id, py_int(which))) & fraction_mask) /
                       (fraction_mask + 1.0);
            };
            const Ref type = get_attr(fault, names->type);
            // On a FIFO link, a message must not overtake a held one, whatever the fault's message type and rate.
            const bool is_behind_held = is_attr_true(link, names->ordered) && dict_get(held_by_fault, fault_id);
            if (!is_behind_held && is_true(type) && !equal(type, name)) continue;
            if (!is_behind_held && uniform_draw(0) >= as_double(get_attr(fault, names->rate))) continue;
            count_effect(tuple_item(rule, 1));
            append(get_attr(link, names->affected), tuple(fault_id, name, now_));
            const Ref family = get_attr(fault, names->family);
            if (equals_ascii(family, "messages.loss")) return Ref::to(names->drop);
            if (equals_ascii(family, "messages.hold")) return hold_message(fault_id);
            const double delay = as_double(get_attr(fault, names->delay));
            if (equals_ascii(family, "messages.delay")) {
                extra_delay = Ref(PyNumber_Add(extra_delay, Ref(PyLong_FromDouble(uniform_draw(1) * delay))));
            } else if (equals_ascii(family, "messages.duplicate")) {
                append(extra_delays,
                       Ref(PyLong_FromDouble(uniform_draw(1) * (delay ? delay : default_duplicate_delay_ns))));
            } else {
                PyErr_Format(PyExc_NotImplementedError, "this mode does not implement the fault type %S",
                             static_cast<PyObject*>(family));
                throw PythonError{};
            }
        }
        if (PyList_Insert(extra_delays, 0, extra_delay) < 0) throw PythonError{};
        return extra_delays;
    }

    void push(PyObject* link, PyObject* message, PyObject* path, PyObject* due) {
        heap_.push(tuple(arrival(link, due), next_sequence(), py_int(message_event), link, message, path, now_));
    }

    // Returns the arrival time, which on a FIFO link is after that of the previous message. Mirrors Link.in_order.
    static Ref arrival(PyObject* link, PyObject* due) {
        if (!is_attr_true(link, names->ordered)) return Ref::to(due);
        const Ref latest = get_attr(link, names->latest);
        Ref time = as_time(due) > as_time(latest) ? Ref::to(due) : Ref(PyNumber_Add(latest, py_int(1)));
        set_attr(link, names->latest, time);
        return time;
    }

    void deliver(PyObject* hosts, PyObject* link, PyObject* message, PyObject* path, PyObject* sent) {
        const Ref src = get_attr(link, names->src), dst = get_attr(link, names->dst);
        PyObject* const host = dict_get(hosts, dst);
        if (awaits(names->deliver) && !is_attr_true(host, names->blocked)) fire(names->deliver, message, host);
        if (is_attr_true(host, names->blocked)) {
            call_method(self_, names->_queue_or_drop, host, src, message, path, sent);
            return;
        }
        record(tuple(now_, names->deliver, dst, src, message, sent));
        const Ref parts = get_attr(host, names->parts);
        PyObject* const part = dict_get(parts, path);
        const Ref handlers = part ? get_attr(part, names->handlers) : Ref();
        PyObject* const handler = part ? dict_get(handlers, reinterpret_cast<PyObject*>(Py_TYPE(message))) : nullptr;
        if (!handler) raise(call_method(self_, names->_unhandled, host, src, message, path));
        const Ref instance = get_attr(part, names->instance), context = get_attr(part, names->context);
        check_handler_result(
            host, handler,
            PyObject_CallFunctionObjArgs(handler, static_cast<PyObject*>(instance), static_cast<PyObject*>(context),
                                         static_cast<PyObject*>(src), message, nullptr));
        settle(host, message);
    }

    void expire(PyObject* host, PyObject* name, PyObject* ticket) {
        const Ref timers = get_attr(host, names->timers);
        const Ref timer = Ref::to(dict_get(timers, name) ? dict_get(timers, name) : Py_None);
        // Ignore a timer that was cancelled or set again.
        if (timer == Py_None || as_integer(tuple_item(timer, 0)) != as_integer(ticket)) return;
        if (is_attr_true(host, names->blocked)) {
            call_method(self_, names->_expire, host, name, ticket);
            return;
        }
        if (PyDict_DelItem(timers, name) < 0) throw PythonError{};
        log_event(names->timer, host, name);
        PyObject* const part = tuple_item(timer, 1);
        const Ref node_and_context = tuple(get_attr(part, names->instance), get_attr(part, names->context));
        const Ref arguments(PySequence_Concat(node_and_context, tuple_item(timer, 3)));
        check_handler_result(host, tuple_item(timer, 2), PyObject_CallObject(tuple_item(timer, 2), arguments));
        settle(host, name);
    }

    // Releases a handler's result, or reports its exception if the result is null.
    void check_handler_result(PyObject* host, PyObject* handler, PyObject* result) {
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
        const Ref wrapped = call_method(self_, names->_failed, host, function, cause);
        PyException_SetCause(wrapped, Ref::to(cause).release());
        raise(wrapped);
    }

    [[noreturn]] static void raise(PyObject* error) {
        PyErr_SetObject(reinterpret_cast<PyObject*>(Py_TYPE(error)), error);
        throw PythonError{};
    }

    // Runs the monitors and hooks after a handler, and reports a change of the node's role.
    void watch(PyObject* host, PyObject* event) {
        if (pickles_nodes_) {
            call_method(self_, names->_watch, host, event);
            return;
        }
        if (is_attr_true(host, names->is_client) || !is_up(host)) return;
        PyObject* const watches = dict_get(watches_, reinterpret_cast<PyObject*>(Py_TYPE(event)));
        if (watches) run_monitors(Ref::to(watches), host, event);
        for (Py_ssize_t index = 0; index < PyList_Size(hooks_); ++index) {
            const Ref hook = Ref::to(PyList_GetItem(hooks_, index));
            const Ref done(PyObject_CallFunctionObjArgs(hook, host, event, nullptr));
        }
        if (!PyList_Size(armed_triggers_) || !is_up(host)) return;
        const Ref role = call_method(host, names->believes);  // the role that the node claims, such as leader
        if (equal(role, get_attr(host, names->role))) return;
        set_attr(host, names->role, role);
        call_method(get_attr(self_, names->_faults), names->fire, names->role, role, host);
    }

    // Mirrors Monitors.look in monitors.py.
    void run_monitors(const Ref& watches, PyObject* host, PyObject* event) {
        const Ref parts = get_attr(host, names->parts), name = get_attr(host, names->name);
        const Ref node = get_attr(dict_get(parts, names->root_path), names->instance);
        for (Py_ssize_t index = 0; index < PyTuple_Size(watches); ++index) {
            PyObject* const watch = tuple_item(watches, index);
            const Ref state = get_attr(watch, names->state), observe = get_attr(watch, names->observe);
            PyObject* const result =
                PyObject_CallFunctionObjArgs(observe, static_cast<PyObject*>(state), event,
                                             static_cast<PyObject*>(node), static_cast<PyObject*>(name), nullptr);
            if (!result) fail(host, observe);
            const Ref next_state(result);
            if (next_state != state) call_method(monitors_, names->update, watch, next_state, name);
        }
    }

    // Queues a handler's outputs behind earlier ones, and starts its sync if it requested one.
    void hold(PyObject* host, PyObject* event) {
        if (!is_up(host)) return;
        const Ref mark = get_attr(host, names->mark), outputs = get_attr(host, names->outputs);
        set_attr(host, names->mark, Py_None);
        set_attr(host, names->outputs, Ref(PyList_New(0)));
        const bool syncs = mark != Py_None;
        if (!syncs && !PyList_Size(outputs)) return;
        const Ref held_entry = call_method(self_, names->_held, syncs ? Py_True : Py_False, outputs, event);
        call_method(get_attr(host, names->held), names->append, held_entry);
        if (!syncs) return;
        const Ref sync_count = get_attr(host, names->syncs);
        const Py_hash_t draw = PyObject_Hash(tuple(get_attr(host, names->key), sync_count, seed_));
        const long long finish_time =
            as_integer(now_) + as_integer(tuple_item(get_attr(self_, names->_syncs), draw & quantile_mask));
        set_attr(host, names->syncs, py_int(as_integer(sync_count) + 1));
        // A host's syncs finish in the order in which they started.
        if (finish_time > as_integer(get_attr(host, names->last_sync)))
            set_attr(host, names->last_sync, py_int(finish_time));
        const Ref due = get_attr(host, names->last_sync), epoch = get_attr(host, names->epoch);
        heap_.push(tuple(due, next_sequence(), py_int(sync_event), host, epoch, mark));
        fire(names->sync_start, event, host);
    }

    // Completes the oldest running sync, unless the node has crashed since it began.
    void synced(PyObject* host, PyObject* epoch, PyObject* mark) {
        if (as_integer(get_attr(host, names->epoch)) != as_integer(epoch) || !is_up(host)) return;
        call_method(get_attr(host, names->disk), names->finish, mark);
        log_event(names->sync, host, mark);
        const Ref held = get_attr(host, names->held);
        Py_ssize_t index = 0;
        while (!is_attr_true(entry(held, index), names->waiting)) ++index;
        const Ref done = entry(held, index);
        set_attr(done, names->waiting, Py_False);
        fire(names->sync_done, get_attr(done, names->event), host);
        drain(host, held);
    }

    // Releases held outputs in order, up to the first that still wait for a sync.
    void drain(PyObject* host, PyObject* held) {
        const bool armed = awaits_outputs();
        while (is_true(held) && !is_attr_true(host, names->blocked) && !is_attr_true(entry(held, 0), names->waiting)) {
            const Ref first = call_method(held, names->popleft);
            if (armed)
                release(host, get_attr(first, names->outputs_held));
            else
                emit(host, get_attr(first, names->outputs_held));
        }
    }

    // Emits outputs one at a time, so that a trigger can fire between them. A paused node holds the rest.
    void release(PyObject* host, PyObject* outputs) {
        for (Py_ssize_t index = 0; index < PyList_Size(outputs);) {
            const Ref output = Ref::to(PyList_GetItem(outputs, index));
            const bool sends = as_integer(tuple_item(output, 0)) == send_output;
            if (sends) fire(names->before_send, tuple_item(output, 2), host);
            if (!is_attr_true(host, names->blocked)) {
                emit_one(host, output);
                ++index;
                if (sends) fire(names->after_send, tuple_item(output, 2), host);
            }
            if (!is_attr_true(host, names->blocked)) continue;
            const Ref rest(PyList_GetSlice(outputs, index, PY_SSIZE_T_MAX));
            if (is_up(host) && PyList_Size(rest))
                call_method(get_attr(host, names->held), names->appendleft,
                            call_method(self_, names->_held, Py_False, rest, Py_None));
            break;
        }
        clear(outputs);
    }

    void fire(PyObject* trigger, PyObject* event, PyObject* host) {
        if (awaits(trigger)) call_method(self_, names->_fire, trigger, event, host);
    }

    static bool is_up(PyObject* host) { return PyDict_Size(get_attr(host, names->parts)); }

    static void clear(PyObject* list) {
        if (PyList_SetSlice(list, 0, PY_SSIZE_T_MAX, nullptr) < 0) throw PythonError{};
    }

    // Whether an armed trigger waits for this event.
    bool awaits(PyObject* trigger) const {
        return PyList_Size(armed_triggers_) && PySet_Contains(awaited_events_, trigger) == 1;
    }
    bool awaits_outputs() const {
        return awaits(names->before_send) || awaits(names->after_send) || awaits(names->complete);
    }

    static Ref entry(PyObject* held, Py_ssize_t index) { return Ref(PySequence_GetItem(held, index)); }

    void log_event(PyObject* kind, PyObject* host, PyObject* subject) {
        const Ref name = get_attr(host, names->name);
        record(tuple(now_, kind, name, Py_None, subject, now_));
    }

    // Appends to the log. A record is never in a reference cycle, so the garbage collector need not track it.
    void record(PyObject* event) {
        PyObject_GC_UnTrack(event);
        append(unflushed_log_, event);
    }

    // Allocates the next event's sequence number.
    Ref next_sequence() {
        Ref sequence = py_int(as_integer(get_attr(self_, names->_sequence)) + 1);
        set_attr(self_, names->_sequence, sequence);
        return sequence;
    }

    PyObject* self_;
    Ref events_;
    Heap& heap_;
    Ref armed_triggers_, unflushed_log_, now_, seed_, delay_quantiles_, codec_, awaited_events_, monitors_, watches_,
        hooks_;
    bool pickles_nodes_;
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
    return returning_none([&] { Heap::from_python(heap).push(Ref::to(event)); });
}

// Native versions of NodeContext.send and set_timer (host.py). They fall back on Python for keyword arguments, new
// timer names and errors.
PyObject* call_base_method(PyObject* context, const char* method, PyObject* const* args, Py_ssize_t count,
                           PyObject* keywords) {
    return returning_none([&] {
        const Ref base(PyObject_GetAttrString(reinterpret_cast<PyObject*>(Py_TYPE(context)), "__base__"));
        const Ref arguments(PySequence_Concat(tuple(context), tuple_of(args, count))), kwargs(PyDict_New());
        for (Py_ssize_t index = 0; keywords && index < PyTuple_Size(keywords); ++index)
            if (PyDict_SetItem(kwargs, tuple_item(keywords, index), args[count + index]) < 0) throw PythonError{};
        const Ref done(PyObject_Call(Ref(PyObject_GetAttrString(base, method)), arguments, kwargs));
    });
}

PyObject* send(PyObject* context, PyObject* const* args, Py_ssize_t count, PyObject* keywords) try {
    const Ref host = get_attr(context, names->_host);
    PyObject* const link = count == 2 && !keywords ? dict_get(get_attr(host, names->links), args[0]) : nullptr;
    if (!link) return call_base_method(context, "send", args, count, keywords);
    PyObject* const type = reinterpret_cast<PyObject*>(Py_TYPE(args[1]));
    // The key is the [identity, serial] list of this link and message class.
    PyObject* const cached_key = dict_get(get_attr(link, names->keys), type);
    const Ref key = cached_key ? Ref::to(cached_key) : call_method(link, names->key_of, type);
    append(get_attr(host, names->outputs),
           tuple(py_int(send_output), link, args[1], get_attr(context, names->_path), key));
    Py_RETURN_NONE;
} catch (const PythonError&) {
    return nullptr;
}

PyObject* set_timer(PyObject* context, PyObject* const* args, Py_ssize_t count, PyObject* keywords) try {
    const Ref host = get_attr(context, names->_host), part = get_attr(context, names->_part);
    const bool has_simple_delay = count >= 2 && !keywords && PyLong_CheckExact(args[1]) && as_time(args[1]) != never;
    PyObject* const name_and_handler =
        has_simple_delay && as_time(args[1]) >= 0 ? dict_get(get_attr(part, names->timers_of_part), args[0]) : nullptr;
    if (!name_and_handler) return call_base_method(context, "set_timer", args, count, keywords);
    const Ref ticket = py_int(as_integer(get_attr(host, names->tickets)) + 1);
    set_attr(host, names->tickets, ticket);
    const Ref timer = tuple(ticket, part, tuple_item(name_and_handler, 1), tuple_of(args + 2, count - 2));
    if (PyDict_SetItem(get_attr(host, names->timers), tuple_item(name_and_handler, 0), timer) < 0) throw PythonError{};
    append(get_attr(host, names->outputs),
           tuple(py_int(set_timer_output), tuple_item(name_and_handler, 0), ticket, args[1]));
    Py_RETURN_NONE;
} catch (const PythonError&) {
    return nullptr;
}

PyObject* add_methods(PyObject*, PyObject* type) {
    constexpr int flags = METH_FASTCALL | METH_KEYWORDS;
    static PyMethodDef definitions[] = {
        {"send", reinterpret_cast<PyCFunction>(reinterpret_cast<void*>(send)), flags, nullptr},
        {"set_timer", reinterpret_cast<PyCFunction>(reinterpret_cast<void*>(set_timer)), flags, nullptr},
    };
    return returning_none([&] {
        for (PyMethodDef& definition : definitions) {
            const Ref method(PyDescr_NewMethod(reinterpret_cast<PyTypeObject*>(type), &definition));
            if (PyObject_SetAttrString(type, definition.ml_name, method) < 0) throw PythonError{};
        }
    });
}

PyMethodDef methods[] = {
    {"run", run, METH_VARARGS, "Handle the events of a simulator in order, up to a time."},
    {"emit", emit, METH_VARARGS, "Send a handler's messages and set its timers."},
    {"settle", settle, METH_VARARGS, "Release or hold a handler's outputs."},
    {"heappush", heappush, METH_VARARGS, "Put an event into a Heap."},
    {"add_methods", add_methods, METH_O, "Give a subclass of NodeContext native methods."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_loop", "The simulator's loop.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__loop() {
    static Names interned;
    names = &interned;
    PyObject* const module = splitbrain::create_module(&definition);
    return module && PyModule_AddObjectRef(module, "Heap", Heap::make_class()) == 0 ? module : nullptr;
}
