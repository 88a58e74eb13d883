// The native kernel as a Python module, using the limited API. See _kernel.pyi and kernel.py for the arguments.
#include "python.hpp"

#include "cells.hpp"
#include "frontier.hpp"
#include "keys.hpp"
#include "rank.hpp"
#include "reference.hpp"
#include "registers.hpp"

namespace {

using namespace splitbrain;

int32_t size_of(Py_ssize_t size) {
    if (size > std::numeric_limits<int32_t>::max() / 4) throw std::length_error("too many operations");
    return static_cast<int32_t>(size);
}

void require_positions(const Times& times, Meter& meter) {
    for (int32_t i = 0; i < times.size; ++i) {
        meter.tick();
        if (times.call[i] < 0 || times.call[i] == never || times.ret[i] < times.call[i])
            throw std::invalid_argument("an operation returns before its call");
    }
}

// A register as passed from Python: its columns, the number of values, and the initial value.
struct RegisterArguments {
    PyObject *kind, *a, *b, *call, *ret;
    int values, initial;
};

class RegisterBuffers {
public:
    explicit RegisterBuffers(const RegisterArguments& from) {
        given_.kind = kind_.get<uint8_t>(from.kind);
        const Py_ssize_t size = kind_.size<uint8_t>();
        given_.a = a_.get<int32_t>(from.a, size);
        given_.b = b_.get<int32_t>(from.b, size);
        given_.times = {size_of(size), call_.get<int32_t>(from.call, size), ret_.get<int32_t>(from.ret, size)};
        given_.values = from.values;
        given_.initial = from.initial;
    }

    // Returns the register after validating it, so that the engines need no bounds checks.
    Register checked(Meter& meter) const { return checked(0, size(), given_.values, meter); }

    // The same for a range of rows with its own value numbering.
    Register checked(int32_t begin, int32_t size, int32_t values, Meter& meter) const {
        const Times times{size, given_.times.call + begin, given_.times.ret + begin};
        const Register part{times, given_.kind + begin, given_.a + begin, given_.b + begin, values, given_.initial};
        bool valid = part.initial >= 0 && part.initial < values;
        for (int32_t i = 0; i < size; ++i) {
            meter.tick();
            valid = valid && part.is_valid(i);
        }
        if (!valid) throw std::invalid_argument("a kind or value is out of range");
        require_positions(times, meter);
        return part;
    }

    int32_t size() const { return given_.times.size; }

private:
    Register given_{};
    Buffer kind_, a_, b_, call_, ret_;
};

// Holds and validates the programs passed from Python.
class ProgramBuffers {
public:
    explicit ProgramBuffers(PyObject* tuple) {
        PyObject* columns[8];
        unpack(tuple, columns);
        given.code = column_[0].get<int32_t>(columns[0]);
        const Py_ssize_t size = column_[0].size<int32_t>();
        times = {size_of(size), column_[1].get<int32_t>(columns[1], size), column_[2].get<int32_t>(columns[2], size)};
        given.ends = column_[3].get<int32_t>(columns[3]);
        given.codes = size_of(column_[3].size<int32_t>());
        given.instructions = column_[4].get<Instruction>(columns[4]);
        given.row = column_[5].get<int64_t>(columns[5]);
        given.width = size_of(column_[5].size<int64_t>());
        given.elements = column_[6].get<int32_t>(columns[6]);
        given.list_ends = column_[7].get<int32_t>(columns[7]);
        given.lists = size_of(column_[7].size<int32_t>());
        if (!given.is_valid(times.size, column_[4].size<Instruction>(), column_[6].size<int32_t>()))
            throw std::invalid_argument("a program is not as it should be");
    }

    GivenPrograms given{};
    Times times{};

private:
    Buffer column_[8];
};

PyObject* result_of(const Decisions& found) {
    return Py_BuildValue("NNNNN", bytes_of(found.outcomes), bytes_of(found.searched), bytes_of(found.configurations),
                         bytes_of(found.ends), bytes_of(found.rows));
}

// Calls `body(key, begin, size)` for the rows of each key.
template <class Body>
void each_key(const int32_t* ends, Py_ssize_t keys, Py_ssize_t rows, Body body) {
    for (int32_t key = 0, begin = 0; key < keys; begin = ends[key++]) {
        if (ends[key] < begin || ends[key] > rows) throw std::invalid_argument("the rows of a key are out of range");
        body(key, begin, ends[key] - begin);
    }
}

PyObject* result_of(const Answer& answer) {
    return Py_BuildValue("iiiNiiNK", static_cast<int>(answer.outcome), static_cast<int>(answer.way),
                         static_cast<int>(answer.reason), bytes_of(answer.order), answer.operation, answer.since,
                         bytes_of(answer.states), static_cast<unsigned long long>(answer.configurations));
}

PyObject* search_register(PyObject*, PyObject* arguments) {
    RegisterArguments from{};
    Options options;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiiIiKKdKO", &from.kind, &from.a, &from.b, &from.call, &from.ret,
                          &from.values, &from.initial, &options.rules, &options.way, &options.patience,
                          &options.configurations, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(from);
        Answer answer;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil&) {
            const Register& given = buffers.checked(meter);
            const auto make = [&](const Events& events) { return RegisterModel(given, events, meter); };
            search_events(given.times, make, options, meter, answer);
        });
        if (reason != Reason::none) answer.reason = reason;
        return result_of(answer);
    });
}

PyObject* sweep(PyObject*, PyObject* arguments) {
    RegisterArguments from{};
    PyObject* counter_column;
    int is_relaxed;
    unsigned long long width, max_configurations;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiiOpKKdKO", &from.kind, &from.a, &from.b, &from.call, &from.ret, &from.values,
                          &from.initial, &counter_column, &is_relaxed, &width, &max_configurations, &budget.seconds,
                          &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(from);
        Buffer counter_buffer;
        const uint64_t* counters = counter_buffer.get<uint64_t>(counter_column, buffers.size());
        Sweep result;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil&) {
            const Register given = buffers.checked(meter);
            const Events events = events_of(given.times, meter);
            const Layout layout(RegisterModel(given, events, meter), given.times, events, symmetry, meter);
            Frontier(given, counters, events, layout, is_relaxed, width, meter, result).run(max_configurations);
        });
        return Py_BuildValue("iKiiN", static_cast<int>(reason), static_cast<unsigned long long>(result.configurations),
                             result.stuck_at, int{result.is_exact}, bytes_of(result.updates));
    });
}

PyObject* search_table(PyObject*, PyObject* arguments) {
    PyObject *code_column, *call_column, *ret_column, *pure_column, *step;
    int initial;
    Options options;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOiOIiKKdKO", &code_column, &call_column, &ret_column, &pure_column, &initial,
                          &step, &options.rules, &options.way, &options.patience, &options.configurations,
                          &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        Buffer code, call, ret, pure;
        const int32_t* codes = code.get<int32_t>(code_column);
        const Py_ssize_t size = code.size<int32_t>();
        const Times times{size_of(size), call.get<int32_t>(call_column, size), ret.get<int32_t>(ret_column, size)};
        const uint8_t* pure_codes = pure.get<uint8_t>(pure_column);
        for (Py_ssize_t i = 0; i < size; ++i)
            if (codes[i] < 0 || codes[i] >= pure.size<uint8_t>()) throw std::invalid_argument("a code is out of range");
        Answer answer;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil& gil) {
            require_positions(times, meter);
            const auto ask = [&](int32_t state, int32_t wanted) {
                const long next = gil.with_gil([&] {
                    PyObject* result = PyObject_CallFunction(step, "ii", state, wanted);
                    if (!result) throw PythonError{};
                    const long number = PyLong_AsLong(result);
                    Py_DecRef(result);
                    if (number == -1 && PyErr_Occurred()) throw PythonError{};
                    return number;
                });
                meter.look();  // A model step may be slow.
                return static_cast<int32_t>(next);
            };
            const auto make = [&](const Events&) { return TableModel(codes, pure_codes, initial, ask); };
            search_events(times, make, options, meter, answer);
        });
        if (reason != Reason::none) answer.reason = reason;
        return result_of(answer);
    });
}

PyObject* search_cells(PyObject*, PyObject* arguments) {
    PyObject* columns;
    Options options;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OIiKKdKO", &columns, &options.rules, &options.way, &options.patience,
                          &options.configurations, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const ProgramBuffers buffers(columns);
        const GivenPrograms& given = buffers.given;
        const Times& times = buffers.times;
        Answer answer;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil&) {
            require_positions(times, meter);
            Programs programs(given, meter);
            const auto make = [&](const Events&) { return Cells<false>(programs, given.code, programs.row, meter); };
            search_events(times, make, options, meter, answer);
        });
        if (reason != Reason::none) answer.reason = reason;
        return result_of(answer);
    });
}

PyObject* zones(PyObject*, PyObject* arguments) {
    RegisterArguments from{};
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiidKO", &from.kind, &from.a, &from.b, &from.call, &from.ret, &from.values,
                          &from.initial, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(from);
        ZonesOutcome outcome = ZonesOutcome::inapplicable;
        std::vector<int32_t> order;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil&) {
            const Register given = buffers.checked(meter);
            Zones engine(given, meter);
            outcome = engine.run();
            if (outcome == ZonesOutcome::valid) order = std::move(engine.order);
        });
        return Py_BuildValue("iiN", static_cast<int>(outcome), static_cast<int>(reason), bytes_of(order));
    });
}

PyObject* tighten(PyObject*, PyObject* arguments) {
    RegisterArguments from{};
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiidKO", &from.kind, &from.a, &from.b, &from.call, &from.ret, &from.values,
                          &from.initial, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(from);
        Columns result;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil& gil) {
            const Register& given = buffers.checked(meter);
            Tightened tightened(given, meter);
            result.add_picked(given.kind, tightened.kept, meter, gil);
            result.add_picked(given.a, tightened.kept, meter, gil);
            result.add_picked(given.b, tightened.kept, meter, gil);
            result.add(std::move(tightened.call), meter, gil);
            result.add(std::move(tightened.ret), meter, gil);
            result.add(std::move(tightened.kept), meter, gil);
        });
        return result.with(reason);
    });
}

PyObject* rank(PyObject*, PyObject* arguments) {
    PyObject *kind_column, *a_column, *b_column, *call_column, *ret_column;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOdKO", &kind_column, &a_column, &b_column, &call_column, &ret_column,
                          &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        Buffer kinds, as, bs, calls, rets;
        const uint8_t* given_kind = kinds.get<uint8_t>(kind_column);
        const Py_ssize_t size = kinds.size<uint8_t>();
        const int32_t *given_a = as.get<int32_t>(a_column, size), *given_b = bs.get<int32_t>(b_column, size);
        const int64_t *given_call = calls.get<int64_t>(call_column, size), *given_ret = rets.get<int64_t>(ret_column, size);
        Columns result;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil& gil) {
            Ranked ranked(given_call, given_ret, size_of(size), meter);
            result.add_picked(given_kind, ranked.order, meter, gil);
            result.add_picked(given_a, ranked.order, meter, gil);
            result.add_picked(given_b, ranked.order, meter, gil);
            result.add(std::move(ranked.call), meter, gil);
            result.add(std::move(ranked.ret), meter, gil);
            result.add(std::move(ranked.order), meter, gil);
        });
        return result.with(reason);
    });
}

PyObject* verify(PyObject*, PyObject* arguments) {
    RegisterArguments from{};
    PyObject* order_column;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiiOdKO", &from.kind, &from.a, &from.b, &from.call, &from.ret, &from.values,
                          &from.initial, &order_column, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(from);
        Buffer order;
        const int32_t* numbers = order.get<int32_t>(order_column);
        const auto size = static_cast<size_t>(order.size<int32_t>());
        bool is_one = false;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil&) {
            is_one = is_linearization(buffers.checked(meter), numbers, size, meter);
        });
        return Py_BuildValue("ii", static_cast<int>(is_one), static_cast<int>(reason));
    });
}

PyObject* registers(PyObject*, PyObject* arguments) {
    PyObject *columns[7], *known[5];
    int numbers;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOOOOOOOOidKO", &columns[0], &columns[1], &columns[2], &columns[3],
                          &columns[4], &columns[5], &columns[6], &known[0], &known[1], &known[2], &known[3], &known[4],
                          &numbers, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        Buffer column[7], of_value[5];
        HistoryColumns given{};
        given.outcome = column[6].get<uint8_t>(columns[6]);
        const Py_ssize_t size = column[6].size<uint8_t>();
        given.size = size_of(size);
        const int32_t** const targets[] = {&given.f, &given.key, &given.input, &given.output, &given.call, &given.ret};
        for (int i = 0; i < 6; ++i) *targets[i] = column[i].get<int32_t>(columns[i], size);
        given.kind = of_value[0].get<uint8_t>(known[0]);
        const Py_ssize_t values = of_value[0].size<uint8_t>();
        given.values = size_of(values);
        given.same = of_value[1].get<int32_t>(known[1], values);
        given.first = of_value[2].get<int32_t>(known[2], values);
        given.second = of_value[3].get<int32_t>(known[3], values);
        given.truth = of_value[4].get<uint8_t>(known[4], values);
        for (Py_ssize_t i = 0; i < values; ++i) {
            const auto is_number = [&](int32_t number, int32_t least) { return number >= least && number < numbers; };
            if (!is_number(given.same[i], 0) || !is_number(given.first[i], -1) || !is_number(given.second[i], -1))
                throw std::invalid_argument("a number of a value is out of range");
        }
        if (numbers < 1 || !given.is_valid()) throw std::invalid_argument("a value is out of range");
        PyObject* result = nullptr;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil& gil) {
            const Registers found(given, numbers, meter);
            gil.with_gil([&] {
                result = Py_BuildValue("iiNNNNNNNNNN", 0, static_cast<int>(found.well_formed), bytes_of(found.ends),
                                       bytes_of(found.values), bytes_of(found.examples), bytes_of(found.sizes),
                                       bytes_of(found.rows), bytes_of(found.kind), bytes_of(found.a),
                                       bytes_of(found.b), bytes_of(found.call), bytes_of(found.ret));
                return 0;
            });
        });
        return reason == Reason::none ? result : Py_BuildValue("ii", static_cast<int>(reason), 0);
    });
}

PyObject* verify_cells(PyObject*, PyObject* arguments) {
    PyObject *columns, *order_column;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOdKO", &columns, &order_column, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const ProgramBuffers buffers(columns);
        Buffer order;
        const int32_t* numbers = order.get<int32_t>(order_column);
        bool is_one = false;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil&) {
            reference::Object object(buffers.given);
            const auto apply = [&](int32_t operation) { return object.apply(operation); };
            is_one = is_linearization(buffers.times, numbers, order.size<int32_t>(), meter, apply);
        });
        return Py_BuildValue("ii", static_cast<int>(is_one), static_cast<int>(reason));
    });
}

PyObject* reference_search(PyObject*, PyObject* arguments) {
    PyObject* columns;
    unsigned long long configurations;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OKdKO", &columns, &configurations, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const ProgramBuffers buffers(columns);
        if (buffers.times.size > 64) throw std::length_error("too many operations");
        bool exist = false;
        const Reason reason = limited(budget, [&](Meter& meter, WithoutGil&) {
            exist = reference::Orders(buffers.given, buffers.times, configurations, meter).exist();
        });
        return Py_BuildValue("ii", static_cast<int>(exist), static_cast<int>(reason));
    });
}

PyObject* decide_registers(PyObject*, PyObject* arguments) {
    RegisterArguments from{};
    PyObject* columns[4];
    Options options;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOOOOOIKdKO", &from.kind, &from.a, &from.b, &from.call, &from.ret, &columns[0],
                          &columns[1], &columns[2], &columns[3], &options.rules, &options.patience, &budget.seconds,
                          &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(from);
        Buffer column[4];
        const int32_t *rows = column[0].get<int32_t>(columns[0], buffers.size()), *ends = column[1].get<int32_t>(columns[1]);
        const Py_ssize_t keys = column[1].size<int32_t>();
        const int32_t* values = column[2].get<int32_t>(columns[2], keys);
        const uint64_t* configurations = column[3].get<uint64_t>(columns[3], keys);
        Decisions found;
        limited(budget, [&](Meter& meter, WithoutGil&) {
            found.rows.reserve(buffers.size());
            each_key(ends, keys, buffers.size(), [&](int32_t key, int32_t begin, int32_t size) {
                options.configurations = configurations[key];
                found.add(buffers.checked(begin, size, values[key], meter), rows + begin, options, meter);
            });
        });
        return result_of(found);
    });
}

PyObject* decide_strings(PyObject*, PyObject* arguments) {
    PyObject *tuple, *values;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OO!dKO", &tuple, &PyTuple_Type, &values, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        PyObject* columns[8];
        unpack(tuple, columns);
        Buffer column[8];
        StringHistory given;
        given.outcome = column[0].get<uint8_t>(columns[0]);
        const Py_ssize_t size = column[0].size<uint8_t>();
        const int32_t** const targets[] = {&given.f, &given.input, &given.output, &given.call, &given.ret, &given.rows};
        for (int i = 1; i < 7; ++i) *targets[i - 1] = column[i].get<int32_t>(columns[i], size);
        const int32_t* ends = column[7].get<int32_t>(columns[7]);
        given.texts = texts_of(values);
        Decisions found;
        limited(budget, [&](Meter& meter, WithoutGil&) {
            each_key(ends, column[7].size<int32_t>(), size,
                     [&](int32_t, int32_t begin, int32_t many) { found.add(given, begin, many, meter); });
        });
        return result_of(found);
    });
}

PyMethodDef methods[] = {
    {"decide_registers", decide_registers, METH_VARARGS, "Decide the registers of many keys."},
    {"decide_strings", decide_strings, METH_VARARGS, "Find linearizations for the strings of many keys."},
    {"verify_cells", verify_cells, METH_VARARGS, "Whether an order of operations with programs is a linearization."},
    {"reference_search", reference_search, METH_VARARGS, "Whether a few operations with programs have a linearization."},
    {"registers", registers, METH_VARARGS, "The registers in a history, one for each key."},
    {"sweep", sweep, METH_VARARGS, "Run a breadth-first search of bounded width on a register."},
    {"search_register", search_register, METH_VARARGS, "Search for a linearization of operations on a register."},
    {"search_table", search_table, METH_VARARGS, "Search for a linearization, with a function that gives the steps."},
    {"search_cells", search_cells, METH_VARARGS, "Search for a linearization, with a program for each operation."},
    {"zones", zones, METH_VARARGS, "Decide registers whose values are written once."},
    {"tighten", tighten, METH_VARARGS, "Leave out what cannot matter, and shrink intervals."},
    {"rank", rank, METH_VARARGS, "Put operations in the order of their calls, with positions for their times."},
    {"verify", verify, METH_VARARGS, "Whether an order of operations on a register is a linearization."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_kernel", "The native search kernel.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__kernel() { return PyModule_Create(&definition); }
