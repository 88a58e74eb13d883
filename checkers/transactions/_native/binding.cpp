// The Python binding, which uses the limited API. kernel.py shows the arguments of each function.
#include "../../../splitbrain/support/python.hpp"

#include <deque>
#include <exception>
#include <new>

#include "dependencies.hpp"
#include "precedence.hpp"
#include "visibility.hpp"

namespace {

using namespace splitbrain;

// Runs the body without the GIL.
template <class Body>
auto without_gil(Body body) {
    struct Released {
        PyThreadState* state = PyEval_SaveThread();
        ~Released() { PyEval_RestoreThread(state); }
    } released;
    return body();
}

// Holds the buffers of the caller's columns, and releases them on destruction.
class Held {
public:
    Held() = default;
    Held(const Held&) = delete;
    Held& operator=(const Held&) = delete;
    ~Held() {
        for (Py_buffer& view : views_) PyBuffer_Release(&view);
    }

    template <class Element>
    Array<Element> get(PyObject* object) {
        Py_buffer view;
        if (!object || PyObject_GetBuffer(object, &view, PyBUF_SIMPLE) < 0) throw PythonError{};
        views_.push_back(view);
        const bool aligned = reinterpret_cast<uintptr_t>(view.buf) % alignof(Element) == 0;
        if ((view.len && !aligned) || static_cast<size_t>(view.len) % sizeof(Element)) throw std::invalid_argument("a column of a wrong type");
        return {static_cast<const Element*>(view.buf), static_cast<size_t>(view.len) / sizeof(Element)};
    }

    template <class Element>
    Array<Element> get(PyObject* tuple, Py_ssize_t place) {
        return get<Element>(PyTuple_GetItem(tuple, place));
    }

    Pairs pairs(PyObject* tuple, Py_ssize_t place) { return {get<int32_t>(tuple, place), get<int32_t>(tuple, place + 1)}; }

private:
    std::deque<Py_buffer> views_;
};

Transactions transactions_of(Held& held, PyObject* columns) {
    Transactions given;
    given.process = held.get<int64_t>(columns, 0);
    given.outcome = held.get<uint8_t>(columns, 1);
    given.call = held.get<int32_t>(columns, 2);
    given.ret = held.get<int32_t>(columns, 3);
    given.first = held.get<int32_t>(columns, 4);
    given.last = held.get<int32_t>(columns, 5);
    given.kind = held.get<uint8_t>(columns, 6);
    given.key = held.get<int32_t>(columns, 7);
    given.place = held.get<int32_t>(columns, 8);
    given.versions = held.get<int32_t>(columns, 9);
    given.writers = held.get<int32_t>(columns, 10);
    given.ordered = held.get<uint8_t>(columns, 11);
    given.odd = held.get<int32_t>(columns, 12);
    if (!given.is_valid()) throw std::invalid_argument("columns that do not fit together");
    return given;
}

PyObject* find_dependencies(PyObject*, PyObject* columns) {
    return guarded([&] {
        Held held;
        const Transactions given = transactions_of(held, columns);
        const Dependencies found = without_gil([&] { return Dependencies(given); });
        std::vector<int32_t> unread, ends;
        for (const Dependencies::Unread& each : found.unread) {
            if (each.writers.size() < 2) continue;
            unread.insert(unread.end(), each.writers.begin(), each.writers.end());
            ends.push_back(static_cast<int32_t>(unread.size()));
        }
        return Py_BuildValue("iNNNNNNNNNN", found.nodes, bytes_of(found.happened), bytes_of(found.writes.source),
                             bytes_of(found.writes.target), bytes_of(found.reads.source), bytes_of(found.reads.target),
                             bytes_of(found.overwrites.source), bytes_of(found.overwrites.target), bytes_of(found.problems),
                             bytes_of(unread), bytes_of(ends));
    });
}

// Parses (transactions, nodes, split, calls, returns, edge columns). The first two edge columns are `overwrites`.
Graph graph_of(Held& held, PyObject* arguments) {
    Graph graph;
    int split = 0;
    PyObject *call, *ret, *edges;
    if (!PyArg_ParseTuple(arguments, "iipOOO!", &graph.transactions, &graph.nodes, &split, &call, &ret, &PyTuple_Type, &edges))
        throw PythonError{};
    graph.split = split;
    graph.call = held.get<int32_t>(call);
    graph.ret = held.get<int32_t>(ret);
    graph.overwrites = held.pairs(edges, 0);
    for (Py_ssize_t place = 2; place < PyTuple_Size(edges); place += 2) graph.before.push_back(held.pairs(edges, place));
    if (!graph.is_valid()) throw std::invalid_argument("an edge leads out of the graph");
    return graph;
}

PyObject* find_schedule(PyObject*, PyObject* arguments) {
    return guarded([&]() -> PyObject* {
        Held held;
        const Graph graph = graph_of(held, arguments);
        std::vector<int32_t> late;
        if (without_gil([&] { return schedule(graph, late); })) return bytes_of(late);
        return Py_BuildValue("");
    });
}

PyObject* find_cycle(PyObject*, PyObject* arguments) {
    PyObject* given;
    long long allowed;
    if (!PyArg_ParseTuple(arguments, "OL", &given, &allowed)) return nullptr;
    return guarded([&] {
        Held held;
        const Graph graph = graph_of(held, given);
        return bytes_of(without_gil([&] { return cycle(graph, allowed); }));
    });
}

PyObject* find_overtaking(PyObject*, PyObject* arguments) {
    PyObject *given, *late;
    long long allowed;
    if (!PyArg_ParseTuple(arguments, "OOL", &given, &late, &allowed)) return nullptr;
    return guarded([&] {
        Held held;
        const Graph graph = graph_of(held, given);
        const Array<int32_t> nodes = held.get<int32_t>(late);
        const int32_t begin = graph.split ? graph.nodes : 0;
        for (const int32_t node : nodes)
            if (node < begin || node >= begin + static_cast<int32_t>(graph.ret.size)) throw std::invalid_argument("a node without a return");
        return bytes_of(without_gil([&] { return overtaking(graph, nodes, allowed); }));
    });
}

PyObject* find_order(PyObject*, PyObject* arguments) {
    PyObject *given, *ends;
    if (!PyArg_ParseTuple(arguments, "OO", &given, &ends)) return nullptr;
    return guarded([&] {
        Held held;
        const Graph graph = graph_of(held, given);
        const Array<int32_t> ret = held.get<int32_t>(ends);
        if (ret.size != static_cast<size_t>(graph.transactions)) throw std::invalid_argument("not one return for each transaction");
        return bytes_of(without_gil([&] { return chronological(graph, ret); }));
    });
}

PyObject* find_missed(PyObject*, PyObject* arguments) {
    PyObject *columns, *happening, *ordering, *sessions;
    long long allowed;
    int closed;
    if (!PyArg_ParseTuple(arguments, "O!OOOpL", &PyTuple_Type, &columns, &happening, &ordering, &sessions, &closed, &allowed)) return nullptr;
    return guarded([&]() -> PyObject* {
        Held held;
        const Transactions given = transactions_of(held, columns);
        const auto happened = held.get<uint8_t>(happening);
        const auto order = held.get<int32_t>(ordering), previous = held.get<int32_t>(sessions);
        const auto size = static_cast<size_t>(given.size());
        bool valid = happened.size == size && order.size == size && (!previous.size || previous.size == size);
        for (const int32_t t : order) valid = valid && t >= 0 && t < given.size();
        for (const int32_t t : previous) valid = valid && t >= -1 && t < given.size();
        if (!valid) throw std::invalid_argument("an order of other transactions");
        try {
            return bytes_of(without_gil([&] { return Visibility(given, happened, order, previous, closed, allowed).missed(); }));
        } catch (const TooLong&) {
            return Py_BuildValue("");
        }
    });
}

PyMethodDef methods[] = {
    {"dependencies", find_dependencies, METH_O, "What must come before what."},
    {"schedule", find_schedule, METH_VARARGS, "The nodes that come too late, or None if there is a cycle."},
    {"cycle", find_cycle, METH_VARARGS, "A short cycle."},
    {"overtaking", find_overtaking, METH_VARARGS, "A short path against real time."},
    {"chronological", find_order, METH_VARARGS, "All transactions in an order near real time."},
    {"missed", find_missed, METH_VARARGS, "Transactions that see each other, while the last misses a write of the first."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_transactions", "Dependencies of transactions, and their graphs.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__transactions() { return PyModule_Create(&definition); }
