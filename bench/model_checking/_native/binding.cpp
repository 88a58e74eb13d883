// Binds the search to a Space (../space.py). State space queries to Python are memoized.
#include "../../runtimes/simulated/_native/objects.hpp"

#include <new>

#include "search.hpp"

namespace {

Row row_of(PyObject* numbers) {
    const Py_ssize_t size = PyTuple_Size(numbers);
    if (size < 0) throw PythonError{};
    Row row;
    for (Py_ssize_t place = 0; place < size; ++place) row.push_back(static_cast<Number>(number(item(numbers, place))));
    return row;
}

Ref tuple_of(const Number* numbers, std::size_t count) {
    Ref made(PyTuple_New(count));
    for (std::size_t place = 0; place < count; ++place) PyTuple_SetItem(made, place, integer(numbers[place]).release());
    return made;
}

class Space {
    PyObject *const space_, *const should_continue_;

public:
    Space(PyObject* space, PyObject* should_continue) : space_(space), should_continue_(should_continue) {}

    const Number nodes = count("nodes"), servers = count("servers"), network = count("network");
    const bool fifo = flag("fifo"), reliable = flag("reliable"), lasting = flag("lasting"), reduced = flag("reduced");
    const bool staged = flag("milestone");

    const std::vector<Transition>& transitions(Number state, Number kind, Number argument, Number clock) {
        const Number key[] = {state, kind, argument, clock};
        return *transitions_.get(key, 4, [&] { return read(ask("transitions", key, 4)); });
    }

    Number step_automaton(Number automaton, Number state, Number seen) {
        const Number key[] = {automaton, state, seen};
        return cached(steps_, "step_automaton", key, 3);
    }

    Number killable(const Number* states) { return cached(killable_, "killable", states, servers); }

    bool reached(const Row& row) {
        Row key{row[SUCCEEDED]};
        key.insert(key.end(), row.begin() + NODES, row.begin() + NODES + nodes);
        return cached(reached_, "reached", key.data(), key.size());
    }

    bool should_continue(Py_ssize_t states, Py_ssize_t depth, Py_ssize_t size) const {
        return is_true(Ref(PyObject_CallFunction(should_continue_, "nnn", states, depth, size)));
    }

    std::size_t bytes() const {
        return transitions_.bytes() + steps_.bytes() + killable_.bytes() + reached_.bytes() + 160 * lists_.size();
    }

private:
    Ref attribute(const char* name) const { return Ref(PyObject_GetAttrString(space_, name)); }
    Number count(const char* name) const { return static_cast<Number>(number(attribute(name))); }
    bool flag(const char* name) const { return is_true(attribute(name)); }

    Ref ask(const char* method, const Number* arguments, std::size_t count) const {
        return Ref(PyObject_CallObject(attribute(method), tuple_of(arguments, count)));
    }

    Number cached(Memo<Number>& memo, const char* method, const Number* key, std::size_t count) {
        return memo.get(key, count, [&] { return static_cast<Number>(number(ask(method, key, count))); });
    }

    const std::vector<Transition>* read(PyObject* transitions) {
        auto& list = lists_.emplace_back();
        for (Py_ssize_t place = 0; place < PyTuple_Size(transitions); ++place) {
            PyObject* const each = item(transitions, place);
            list.push_back({static_cast<Number>(number(item(each, 0))), is_true(item(each, 1)), is_true(item(each, 2)),
                            is_true(item(each, 3)), row_of(item(each, 4)), row_of(item(each, 5))});
        }
        return &list;
    }

    std::deque<std::vector<Transition>> lists_;
    Memo<const std::vector<Transition>*> transitions_;
    Memo<Number> steps_, killable_, reached_;
};

PyObject* search_from(PyObject*, PyObject* arguments) {
    PyObject *given, *first, *should_continue;
    if (!PyArg_ParseTuple(arguments, "OOO", &given, &first, &should_continue)) return nullptr;
    try {
        Space space(given, should_continue);
        const Searched found = search(space, row_of(first));
        const Ref path(PySequence_List(tuple_of(found.path.data(), found.path.size())));
        return tuple(integer(found.end), integer(found.states), integer(found.depth), integer(found.succeeded),
                     integer(found.size), path).release();
    } catch (const PythonError&) {
        return nullptr;
    } catch (const std::bad_alloc&) {
        return PyErr_NoMemory();
    }
}

PyMethodDef methods[] = {
    {"search", search_from, METH_VARARGS, "Visit all states of a space by their distance from the first."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_search", "The breadth-first search.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__search() { return PyModule_Create(&definition); }
