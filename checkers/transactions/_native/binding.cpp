// The Python binding, which uses the limited API. kernel.py shows the arguments of each function.
// `guarded` converts C++ exceptions to Python exceptions, and `Py_BuildValue("")` is None.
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
class BorrowedBuffers {
public:
    BorrowedBuffers() = default;
    BorrowedBuffers(const BorrowedBuffers&) = delete;
    BorrowedBuffers& operator=(const BorrowedBuffers&) = delete;
    ~BorrowedBuffers() {
        for (Py_buffer& view : views_) PyBuffer_Release(&view);
    }

    template <class Element>
    ArrayView<Element> get(PyObject* object) {
        Py_buffer view;
        if (!object || PyObject_GetBuffer(object, &view, PyBUF_SIMPLE) < 0) throw PythonError{};
        views_.push_back(view);
        const bool aligned = reinterpret_cast<uintptr_t>(view.buf) % alignof(Element) == 0;
        if ((view.len && !aligned) || static_cast<size_t>(view.len) % sizeof(Element))
            throw std::invalid_argument("a column of a wrong type");
        return {static_cast<const Element*>(view.buf), static_cast<size_t>(view.len) / sizeof(Element)};
    }

    template <class Element>
    ArrayView<Element> get(PyObject* tuple, Py_ssize_t index) {
        return get<Element>(PyTuple_GetItem(tuple, index));
    }

    EdgesView edges(PyObject* tuple, Py_ssize_t index) {
        return {get<int32_t>(tuple, index), get<int32_t>(tuple, index + 1)};
    }

private:
    std::deque<Py_buffer> views_;
};

Transactions transactions_of(BorrowedBuffers& buffers, PyObject* columns) {
    Transactions history;
    history.process = buffers.get<int64_t>(columns, 0);
    history.outcome = buffers.get<uint8_t>(columns, 1);
    history.call = buffers.get<int32_t>(columns, 2);
    history.ret = buffers.get<int32_t>(columns, 3);
    history.steps_begin = buffers.get<int32_t>(columns, 4);
    history.steps_end = buffers.get<int32_t>(columns, 5);
    history.kind = buffers.get<uint8_t>(columns, 6);
    history.key = buffers.get<int32_t>(columns, 7);
    history.version = buffers.get<int32_t>(columns, 8);
    history.version_offsets = buffers.get<int32_t>(columns, 9);
    history.writers = buffers.get<int32_t>(columns, 10);
    history.key_type = buffers.get<uint8_t>(columns, 11);
    history.anomalies = buffers.get<int32_t>(columns, 12);
    if (!history.is_valid()) throw std::invalid_argument("columns that do not fit together");
    return history;
}

// Returns the dependency edges and anomalies. For each list with unread appends by several transactions, it also
// returns these writers, whose order is unknown.
PyObject* find_dependencies(PyObject*, PyObject* columns) {
    return guarded([&] {
        BorrowedBuffers buffers;
        const Transactions history = transactions_of(buffers, columns);
        const Dependencies dependencies = without_gil([&] { return Dependencies(history); });
        std::vector<int32_t> unread, ends;  // the writers of all lists, concatenated; each list's end offset
        for (const Dependencies::UnreadAppends& appends : dependencies.unread) {
            if (appends.writers.size() < 2) continue;
            unread.insert(unread.end(), appends.writers.begin(), appends.writers.end());
            ends.push_back(static_cast<int32_t>(unread.size()));
        }
        return Py_BuildValue("iNNNNNNNNNN", dependencies.nodes, bytes_of(dependencies.committed),
                             bytes_of(dependencies.ww_edges.source), bytes_of(dependencies.ww_edges.target),
                             bytes_of(dependencies.wr_edges.source), bytes_of(dependencies.wr_edges.target),
                             bytes_of(dependencies.rw_edges.source), bytes_of(dependencies.rw_edges.target),
                             bytes_of(dependencies.problems), bytes_of(unread), bytes_of(ends));
    });
}

// Parses (transactions, nodes, split, calls, returns, edge columns). The first two edge columns are `rw_edges`.
// For snapshot isolation the graph is split: transaction t starts at node t and commits at node `nodes + t`.
// `nodes` counts the transactions and the auxiliary nodes that join many readers to many writers.
Graph graph_of(BorrowedBuffers& buffers, PyObject* arguments) {
    Graph graph;
    int split = 0;
    PyObject *call, *ret, *edges;
    if (!PyArg_ParseTuple(arguments, "iipOOO!", &graph.transactions, &graph.nodes, &split, &call, &ret, &PyTuple_Type,
                          &edges))
        throw PythonError{};
    graph.split = split;
    graph.call = buffers.get<int32_t>(call);
    graph.ret = buffers.get<int32_t>(ret);
    graph.rw_edges = buffers.edges(edges, 0);
    for (Py_ssize_t index = 2; index < PyTuple_Size(edges); index += 2)
        graph.dependencies.push_back(buffers.edges(edges, index));
    if (!graph.is_valid()) throw std::invalid_argument("an edge leads out of the graph");
    return graph;
}

// Returns the commit nodes that are forced past their transaction's return, or None if the graph has a cycle.
// Such a node is late: it depends on a transaction that was called only after that return.
PyObject* find_schedule(PyObject*, PyObject* arguments) {
    return guarded([&]() -> PyObject* {
        BorrowedBuffers buffers;
        const Graph graph = graph_of(buffers, arguments);
        std::vector<int32_t> late;
        if (without_gil([&] { return schedule(graph, late); })) return bytes_of(late);
        return Py_BuildValue("");
    });
}

PyObject* find_cycle(PyObject*, PyObject* arguments) {
    PyObject* graph_tuple;
    long long max_steps;
    if (!PyArg_ParseTuple(arguments, "OL", &graph_tuple, &max_steps)) return nullptr;
    return guarded([&] {
        BorrowedBuffers buffers;
        const Graph graph = graph_of(buffers, graph_tuple);
        return bytes_of(without_gil([&] { return short_cycle(graph, max_steps); }));
    });
}

// Returns a short path to one of the `late` nodes that contradicts real time.
PyObject* find_real_time_violation(PyObject*, PyObject* arguments) {
    PyObject *graph_tuple, *late;
    long long max_steps;
    if (!PyArg_ParseTuple(arguments, "OOL", &graph_tuple, &late, &max_steps)) return nullptr;
    return guarded([&] {
        BorrowedBuffers buffers;
        const Graph graph = graph_of(buffers, graph_tuple);
        const ArrayView<int32_t> nodes = buffers.get<int32_t>(late);
        const int32_t commit_offset = graph.split ? graph.nodes : 0;
        for (const int32_t node : nodes)
            if (node < commit_offset || node >= commit_offset + static_cast<int32_t>(graph.ret.size))
                throw std::invalid_argument("a node without a return");
        return bytes_of(without_gil([&] { return real_time_violation(graph, nodes, max_steps); }));
    });
}

// Returns the transactions in a topological order that stays close to the order of their returns.
PyObject* find_order(PyObject*, PyObject* arguments) {
    PyObject *graph_tuple, *return_column;
    if (!PyArg_ParseTuple(arguments, "OO", &graph_tuple, &return_column)) return nullptr;
    return guarded([&] {
        BorrowedBuffers buffers;
        const Graph graph = graph_of(buffers, graph_tuple);
        const ArrayView<int32_t> ret = buffers.get<int32_t>(return_column);
        if (ret.size != static_cast<size_t>(graph.transactions))
            throw std::invalid_argument("not one return for each transaction");
        return bytes_of(without_gil([&] { return topological_order(graph, ret); }));
    });
}

// Returns a violation of read atomic or (if transitive) causal consistency as a path, or None at the step limit.
PyObject* find_missed(PyObject*, PyObject* arguments) {
    PyObject *columns, *committed_column, *order_column, *sessions;
    long long max_steps;
    int is_transitive;
    if (!PyArg_ParseTuple(arguments, "O!OOOpL", &PyTuple_Type, &columns, &committed_column, &order_column, &sessions,
                          &is_transitive, &max_steps))
        return nullptr;
    return guarded([&]() -> PyObject* {
        BorrowedBuffers buffers;
        const Transactions history = transactions_of(buffers, columns);
        const auto committed = buffers.get<uint8_t>(committed_column);
        // `previous` has each transaction's predecessor in its session, or -1. It is empty if sessions are ignored.
        const auto order = buffers.get<int32_t>(order_column), previous = buffers.get<int32_t>(sessions);
        const auto size = static_cast<size_t>(history.size());
        bool valid = committed.size == size && order.size == size && (!previous.size || previous.size == size);
        for (const int32_t t : order) valid = valid && t >= 0 && t < history.size();
        for (const int32_t t : previous) valid = valid && t >= -1 && t < history.size();
        if (!valid) throw std::invalid_argument("an order of other transactions");
        try {
            return bytes_of(without_gil([&] {
                return Visibility(history, committed, order, previous, is_transitive, max_steps).find_missed_write();
            }));
        } catch (const StepLimitReached&) {
            return Py_BuildValue("");
        }
    });
}

PyMethodDef methods[] = {
    {"dependencies", find_dependencies, METH_O, "The dependency edges and anomalies."},
    {"schedule", find_schedule, METH_VARARGS, "The nodes that come too late, or None if there is a cycle."},
    {"cycle", find_cycle, METH_VARARGS, "A short cycle."},
    {"overtaking", find_real_time_violation, METH_VARARGS, "A short path that contradicts real time."},
    {"chronological", find_order, METH_VARARGS, "All transactions in an order near real time."},
    {"missed", find_missed, METH_VARARGS, "A visibility path whose last transaction misses a write of the first."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_transactions", "Dependencies of transactions, and their graphs.", 0,
                          methods, nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__transactions() { return splitbrain::create_module(&definition); }
