// The native kernel as a Python module, using the limited API. See _kernel.pyi and kernel.py for the arguments.
//
// Each function borrows its columns from Python, validates them, and runs an engine without the GIL. Its last three
// arguments are the budget: seconds, bytes and a cancellation flag. A `Meter` throws when the budget is exhausted.
// `guarded` converts C++ exceptions to Python exceptions.
//
// Columns have one entry per operation. `call` and `ret` are positions in the event order, and `ret` is `never` for a
// pending operation, whose outcome is unknown.
#include "python.hpp"

#include "batches.hpp"
#include "cells.hpp"
#include "frontier.hpp"
#include "reference.hpp"
#include "registers.hpp"

namespace {

using namespace splitbrain;

// Event positions are 32-bit, and each operation has two events. The limit leaves headroom for arithmetic on them.
int32_t checked_size(Py_ssize_t size) {
    if (size > std::numeric_limits<int32_t>::max() / 4) throw std::length_error("too many operations");
    return static_cast<int32_t>(size);
}

void require_positions(const Times& times, Meter& meter) {
    for (int32_t i = 0; i < times.size; ++i) {
        meter.poll_limits();
        if (times.call[i] < 0 || times.call[i] == never || times.ret[i] < times.call[i])
            throw std::invalid_argument("an operation returns before its call");
    }
}

// A register as passed from Python: its columns, the number of values, and the initial value.
struct RegisterArguments {
    PyObject *kind, *expected, *written, *call, *ret;
    int values, initial;
};

class RegisterBuffers {
public:
    explicit RegisterBuffers(const RegisterArguments& raw) {
        columns_.kind = kind_.get<uint8_t>(raw.kind);
        const Py_ssize_t size = kind_.size<uint8_t>();
        columns_.expected = expected_.get<int32_t>(raw.expected, size);
        columns_.written = written_.get<int32_t>(raw.written, size);
        columns_.times = {checked_size(size), call_.get<int32_t>(raw.call, size), ret_.get<int32_t>(raw.ret, size)};
        columns_.values = raw.values;
        columns_.initial = raw.initial;
    }

    // Returns the register after validating it, so that the engines need no bounds checks.
    Register validated(Meter& meter) const { return validated(0, size(), columns_.values, meter); }

    // The same for a range of rows with its own value numbering.
    Register validated(int32_t begin, int32_t size, int32_t values, Meter& meter) const {
        const Times times{size, columns_.times.call + begin, columns_.times.ret + begin};
        const Register part{times,  columns_.kind + begin, columns_.expected + begin, columns_.written + begin,
                            values, columns_.initial};
        bool valid = part.initial >= 0 && part.initial < values;
        for (int32_t i = 0; i < size; ++i) {
            meter.poll_limits();
            valid = valid && part.is_valid(i);
        }
        if (!valid) throw std::invalid_argument("a kind or value is out of range");
        require_positions(times, meter);
        return part;
    }

    int32_t size() const { return columns_.times.size; }

private:
    Register columns_{};
    Buffer kind_, expected_, written_, call_, ret_;
};

// Holds and validates the bytecode of a bundled model: each operation is a program on a row of cells, the state.
class ProgramBuffers {
public:
    explicit ProgramBuffers(PyObject* tuple) {
        PyObject* columns[8];
        unpack(tuple, columns);
        bytecode.code = buffers_[0].get<int32_t>(columns[0]);
        const Py_ssize_t size = buffers_[0].size<int32_t>();
        times = {checked_size(size), buffers_[1].get<int32_t>(columns[1], size),
                 buffers_[2].get<int32_t>(columns[2], size)};
        bytecode.ends = buffers_[3].get<int32_t>(columns[3]);
        bytecode.codes = checked_size(buffers_[3].size<int32_t>());
        bytecode.instructions = buffers_[4].get<Instruction>(columns[4]);
        bytecode.row = buffers_[5].get<int64_t>(columns[5]);
        bytecode.width = checked_size(buffers_[5].size<int64_t>());
        bytecode.elements = buffers_[6].get<int32_t>(columns[6]);
        bytecode.list_ends = buffers_[7].get<int32_t>(columns[7]);
        bytecode.lists = checked_size(buffers_[7].size<int32_t>());
        if (!bytecode.is_valid(times.size, buffers_[4].size<Instruction>(), buffers_[6].size<int32_t>()))
            throw std::invalid_argument("a program is not as it should be");
    }

    Bytecode bytecode{};
    Times times{};

private:
    Buffer buffers_[8];
};

PyObject* to_python(const Decisions& decisions) {
    return Py_BuildValue("NNNNN", bytes_of(decisions.outcomes), bytes_of(decisions.searched),
                         bytes_of(decisions.configurations), bytes_of(decisions.ends), bytes_of(decisions.rows));
}

PyObject* to_python(const SearchResult& result) {
    return Py_BuildValue("iiiNiiNK", static_cast<int>(result.outcome), static_cast<int>(result.method),
                         static_cast<int>(result.reason), bytes_of(result.order), result.operation,
                         result.segment_start, bytes_of(result.states),
                         static_cast<unsigned long long>(result.configurations));
}

PyObject* search_register(PyObject*, PyObject* arguments) {
    RegisterArguments raw{};
    Options options;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiiIiKKdKO", &raw.kind, &raw.expected, &raw.written, &raw.call, &raw.ret,
                          &raw.values, &raw.initial, &options.rules, &options.method, &options.patience,
                          &options.configurations, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(raw);
        SearchResult result;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            const Register& input = buffers.validated(meter);
            const auto make_model = [&](const Events& events) { return RegisterModel(input, events, meter); };
            search_events(input.times, make_model, options, meter, result);
        });
        if (reason != StopReason::none) result.reason = reason;
        return to_python(result);
    });
}

// Runs the bounded-width search of frontier.hpp.
// It keeps `width` configurations. If `is_relaxed`, it keeps that many with equal value and masks, and merges the rest.
// `counters` has a bit mask for each operation: the usage counters that it increments.
PyObject* sweep(PyObject*, PyObject* arguments) {
    RegisterArguments raw{};
    PyObject* counter_column;
    int is_relaxed;
    unsigned long long width, max_configurations;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiiOpKKdKO", &raw.kind, &raw.expected, &raw.written, &raw.call, &raw.ret,
                          &raw.values, &raw.initial, &counter_column, &is_relaxed, &width, &max_configurations,
                          &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(raw);
        Buffer counter_buffer;
        const uint64_t* counters = counter_buffer.get<uint64_t>(counter_column, buffers.size());
        FrontierResult result;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            const Register input = buffers.validated(meter);
            const Events events = events_of(input.times, meter);
            const Layout layout(RegisterModel(input, events, meter), input.times, events, symmetry, meter);
            Frontier(input, counters, events, layout, is_relaxed, width, meter, result).run(max_configurations);
        });
        return Py_BuildValue("iKiiN", static_cast<int>(reason), static_cast<unsigned long long>(result.configurations),
                             result.stuck_at, int{result.is_exact}, bytes_of(result.updates));
    });
}

// Searches with a model in Python: `step(state, code)` returns the next state. Identical operations share a code.
PyObject* search_table(PyObject*, PyObject* arguments) {
    PyObject *code_column, *call_column, *ret_column, *read_only_column, *step;
    int initial;
    Options options;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOiOIiKKdKO", &code_column, &call_column, &ret_column, &read_only_column,
                          &initial, &step, &options.rules, &options.method, &options.patience, &options.configurations,
                          &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        Buffer code, call, ret, read_only;
        const int32_t* codes = code.get<int32_t>(code_column);
        const Py_ssize_t size = code.size<int32_t>();
        const Times times{checked_size(size), call.get<int32_t>(call_column, size), ret.get<int32_t>(ret_column, size)};
        const uint8_t* read_only_codes = read_only.get<uint8_t>(read_only_column);
        for (Py_ssize_t i = 0; i < size; ++i)
            if (codes[i] < 0 || codes[i] >= read_only.size<uint8_t>())
                throw std::invalid_argument("a code is out of range");
        SearchResult result;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil& gil) {
            require_positions(times, meter);
            const auto compute_step = [&](int32_t state, int32_t operation_code) {
                const long next = gil.with_gil([&] {
                    PyObject* returned = PyObject_CallFunction(step, "ii", state, operation_code);
                    if (!returned) throw PythonError{};
                    const long number = PyLong_AsLong(returned);
                    Py_DecRef(returned);
                    if (number == -1 && PyErr_Occurred()) throw PythonError{};
                    return number;
                });
                meter.check_limits();  // A model step may be slow.
                return static_cast<int32_t>(next);
            };
            const auto make_model = [&](const Events&) {
                return TableModel(codes, read_only_codes, initial, compute_step);
            };
            search_events(times, make_model, options, meter, result);
        });
        if (reason != StopReason::none) result.reason = reason;
        return to_python(result);
    });
}

// Searches with a bundled model, whose operations are compiled to bytecode.
PyObject* search_cells(PyObject*, PyObject* arguments) {
    PyObject* columns;
    Options options;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OIiKKdKO", &columns, &options.rules, &options.method, &options.patience,
                          &options.configurations, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const ProgramBuffers buffers(columns);
        const Bytecode& bytecode = buffers.bytecode;
        const Times& times = buffers.times;
        SearchResult result;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            require_positions(times, meter);
            Programs programs(bytecode, meter);
            const auto make_model = [&](const Events&) {
                // The state is not partial: the initial values of all cells are known.
                return Cells</*partial=*/false>(programs, bytecode.code, programs.row, meter);
            };
            search_events(times, make_model, options, meter, result);
        });
        if (reason != StopReason::none) result.reason = reason;
        return to_python(result);
    });
}

// Runs Gibbons & Korach's linear-time check, which applies if each value is written only once.
PyObject* zones(PyObject*, PyObject* arguments) {
    RegisterArguments raw{};
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiidKO", &raw.kind, &raw.expected, &raw.written, &raw.call, &raw.ret,
                          &raw.values, &raw.initial, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(raw);
        ZonesOutcome outcome = ZonesOutcome::inapplicable;
        std::vector<int32_t> order;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            const Register input = buffers.validated(meter);
            Zones engine(input, meter);
            outcome = engine.run();
            if (outcome == ZonesOutcome::valid) order = std::move(engine.order);
        });
        return Py_BuildValue("iiN", static_cast<int>(outcome), static_cast<int>(reason), bytes_of(order));
    });
}

// Drops unobserved pending operations, and narrows intervals. Returns the new columns and the original indices.
PyObject* tighten(PyObject*, PyObject* arguments) {
    RegisterArguments raw{};
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiidKO", &raw.kind, &raw.expected, &raw.written, &raw.call, &raw.ret,
                          &raw.values, &raw.initial, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(raw);
        ResultColumns result;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil& gil) {
            const Register& input = buffers.validated(meter);
            Tightened tightened(input, meter);
            result.add_gathered(input.kind, tightened.kept, meter, gil);
            result.add_gathered(input.expected, tightened.kept, meter, gil);
            result.add_gathered(input.written, tightened.kept, meter, gil);
            result.add(std::move(tightened.call), meter, gil);
            result.add(std::move(tightened.ret), meter, gil);
            result.add(std::move(tightened.kept), meter, gil);
        });
        return result.to_tuple(reason);
    });
}

PyObject* verify(PyObject*, PyObject* arguments) {
    RegisterArguments raw{};
    PyObject* order_column;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOiiOdKO", &raw.kind, &raw.expected, &raw.written, &raw.call, &raw.ret,
                          &raw.values, &raw.initial, &order_column, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(raw);
        Buffer order;
        const int32_t* operations = order.get<int32_t>(order_column);
        const auto size = static_cast<size_t>(order.size<int32_t>());
        bool is_valid = false;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            is_valid = is_linearization(buffers.validated(meter), operations, size, meter);
        });
        return Py_BuildValue("ii", static_cast<int>(is_valid), static_cast<int>(reason));
    });
}

// Splits a history into one register per key. Takes seven history columns, and five tables indexed by value number.
PyObject* registers(PyObject*, PyObject* arguments) {
    PyObject *columns[7], *tables[5];
    int canonical_count;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOOOOOOOOidKO", &columns[0], &columns[1], &columns[2], &columns[3],
                          &columns[4], &columns[5], &columns[6], &tables[0], &tables[1], &tables[2], &tables[3],
                          &tables[4], &canonical_count, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        Buffer column_buffers[7], table_buffers[5];
        HistoryColumns history{};
        history.outcome = column_buffers[6].get<uint8_t>(columns[6]);
        const Py_ssize_t size = column_buffers[6].size<uint8_t>();
        history.size = checked_size(size);
        const int32_t** const targets[] = {&history.f,      &history.key,  &history.input,
                                           &history.output, &history.call, &history.ret};
        for (int i = 0; i < 6; ++i) *targets[i] = column_buffers[i].get<int32_t>(columns[i], size);
        // Per value: the kind of operation that it names; a number that equal values share; these numbers for the two
        // parts of a pair, or -1; and its truth value.
        history.kind = table_buffers[0].get<uint8_t>(tables[0]);
        const Py_ssize_t values = table_buffers[0].size<uint8_t>();
        history.values = checked_size(values);
        history.canonical = table_buffers[1].get<int32_t>(tables[1], values);
        history.first = table_buffers[2].get<int32_t>(tables[2], values);
        history.second = table_buffers[3].get<int32_t>(tables[3], values);
        history.truth = table_buffers[4].get<uint8_t>(tables[4], values);
        for (Py_ssize_t i = 0; i < values; ++i) {
            const auto is_number = [&](int32_t number, int32_t least) {
                return number >= least && number < canonical_count;
            };
            if (!is_number(history.canonical[i], 0) || !is_number(history.first[i], -1) ||
                !is_number(history.second[i], -1))
                throw std::invalid_argument("a number of a value is out of range");
        }
        if (canonical_count < 1 || !history.is_valid()) throw std::invalid_argument("a value is out of range");
        PyObject* result = nullptr;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil& gil) {
            const Registers split(history, canonical_count, meter);
            gil.with_gil([&] {
                // The leading 0 is StopReason::none.
                result = Py_BuildValue("iiNNNNNNNNNN", 0, static_cast<int>(split.well_formed), bytes_of(split.ends),
                                       bytes_of(split.values), bytes_of(split.first_rows), bytes_of(split.sizes),
                                       bytes_of(split.rows), bytes_of(split.kind), bytes_of(split.expected),
                                       bytes_of(split.written), bytes_of(split.call), bytes_of(split.ret));
                return 0;
            });
        });
        return reason == StopReason::none ? result : Py_BuildValue("ii", static_cast<int>(reason), 0);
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
        const int32_t* operations = order.get<int32_t>(order_column);
        bool is_valid = false;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            reference::Object object(buffers.bytecode);
            const auto apply = [&](int32_t operation) { return object.apply(operation); };
            is_valid = is_linearization(buffers.times, operations, order.size<int32_t>(), meter, apply);
        });
        return Py_BuildValue("ii", static_cast<int>(is_valid), static_cast<int>(reason));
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
        if (buffers.times.size > 64) throw std::length_error("too many operations");  // one mask bit each
        bool is_linearizable = false;
        const StopReason reason = run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            is_linearizable =
                reference::Search(buffers.bytecode, buffers.times, configurations, meter).is_linearizable();
        });
        return Py_BuildValue("ii", static_cast<int>(is_linearizable), static_cast<int>(reason));
    });
}

// Checks many registers, whose columns are concatenated.
// The four further columns hold each operation's history row, and each key's end offset, number of values and
// configuration limit. If the budget runs out, the result has only the keys so far.
PyObject* decide_registers(PyObject*, PyObject* arguments) {
    RegisterArguments raw{};
    PyObject* columns[4];
    Options options;
    unsigned threads;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OOOOOOOOOIKIdKO", &raw.kind, &raw.expected, &raw.written, &raw.call, &raw.ret,
                          &columns[0], &columns[1], &columns[2], &columns[3], &options.rules, &options.patience,
                          &threads, &budget.seconds, &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        const RegisterBuffers buffers(raw);
        Buffer column_buffers[4];
        const int32_t *rows = column_buffers[0].get<int32_t>(columns[0], buffers.size()),
                      *ends = column_buffers[1].get<int32_t>(columns[1]);
        const Py_ssize_t keys = column_buffers[1].size<int32_t>();
        const int32_t* values = column_buffers[2].get<int32_t>(columns[2], keys);
        const uint64_t* configurations = column_buffers[3].get<uint64_t>(columns[3], keys);
        const auto decide_key = [&](KeyRows key, Decisions& batch, Meter& meter) {
            Options key_options = options;
            key_options.configurations = configurations[key.index];
            const Register input = buffers.validated(key.begin, key.size, values[key.index], meter);
            batch.add(input, rows + key.begin, key_options, meter);
        };
        Decisions decisions;
        run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            decisions.rows.reserve(buffers.size());
            KeyBatches(ends, checked_size(keys), buffers.size(), decide_key).decide(threads, meter, decisions);
        });
        return to_python(decisions);
    });
}

// The same for strings with get, put and append. The columns refer to `values` by index.
PyObject* decide_strings(PyObject*, PyObject* arguments) {
    PyObject *tuple, *values;
    unsigned threads;
    Budget budget;
    if (!PyArg_ParseTuple(arguments, "OO!IdKO", &tuple, &PyTuple_Type, &values, &threads, &budget.seconds,
                          &budget.bytes, &budget.stop))
        return nullptr;
    return guarded([&] {
        PyObject* columns[8];
        unpack(tuple, columns);
        Buffer column_buffers[8];
        StringHistory history;
        history.outcome = column_buffers[0].get<uint8_t>(columns[0]);
        const Py_ssize_t size = column_buffers[0].size<uint8_t>();
        const int32_t** const targets[] = {&history.f,    &history.input, &history.output,
                                           &history.call, &history.ret,   &history.rows};
        for (int i = 1; i < 7; ++i) *targets[i - 1] = column_buffers[i].get<int32_t>(columns[i], size);
        const int32_t* ends = column_buffers[7].get<int32_t>(columns[7]);
        const int32_t keys = checked_size(column_buffers[7].size<int32_t>());
        history.texts = texts_of(values);
        const auto decide_key = [&](KeyRows key, Decisions& batch, Meter& meter) {
            batch.add(history, key.begin, key.size, meter);
        };
        Decisions decisions;
        run_with_limits(budget, [&](Meter& meter, WithoutGil&) {
            decisions.rows.reserve(size);
            KeyBatches(ends, keys, checked_size(size), decide_key).decide(threads, meter, decisions);
        });
        return to_python(decisions);
    });
}

PyMethodDef methods[] = {
    {"decide_registers", decide_registers, METH_VARARGS, "Decide the registers of many keys."},
    {"decide_strings", decide_strings, METH_VARARGS, "Find linearizations for the strings of many keys."},
    {"verify_cells", verify_cells, METH_VARARGS, "Whether an order of operations with programs is a linearization."},
    {"reference_search", reference_search, METH_VARARGS, "Check up to 64 operations with the reference search."},
    {"registers", registers, METH_VARARGS, "The registers in a history, one for each key."},
    {"sweep", sweep, METH_VARARGS, "Run a breadth-first search of bounded width on a register."},
    {"search_register", search_register, METH_VARARGS, "Search for a linearization of operations on a register."},
    {"search_table", search_table, METH_VARARGS, "Search for a linearization, with a function that gives the steps."},
    {"search_cells", search_cells, METH_VARARGS, "Search for a linearization, with a program for each operation."},
    {"zones", zones, METH_VARARGS, "Decide registers whose values are written once."},
    {"tighten", tighten, METH_VARARGS, "Drop unobserved pending operations, and narrow intervals."},
    {"verify", verify, METH_VARARGS, "Whether an order of operations on a register is a linearization."},
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_kernel", "The native search kernel.", 0, methods,
                          nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__kernel() { return splitbrain::create_module(&definition); }
