// Connects the kernel to Python: buffers, the GIL, limits and exceptions.
// `PythonError` is thrown where Python has set an exception. A `Meter` throws `LimitReached` when the budget runs out.
#pragma once

#include "../../splitbrain/support/python.hpp"

#include <chrono>
#include <exception>
#include <stdexcept>
#include <string_view>

#include "meter.hpp"

namespace splitbrain {

using Clock = std::chrono::steady_clock;

// Releases the GIL for its lifetime.
class WithoutGil {
public:
    WithoutGil() : state_(PyEval_SaveThread()) {}
    ~WithoutGil() { PyEval_RestoreThread(state_); }

    template <class Body>
    auto with_gil(Body body) {
        PyEval_RestoreThread(state_);
        try {
            auto result = body();
            state_ = PyEval_SaveThread();
            return result;
        } catch (...) {
            state_ = PyEval_SaveThread();
            throw;
        }
    }

private:
    PyThreadState* state_;
};

// Borrows the memory of a Python array for its lifetime.
class Buffer {
public:
    Buffer() = default;
    Buffer(const Buffer&) = delete;
    Buffer& operator=(const Buffer&) = delete;
    ~Buffer() {
        if (view_.obj) PyBuffer_Release(&view_);
    }

    // Acquires the object's buffer, which must have `size` elements, or any number if `size` is -1.
    template <class Element>
    const Element* get(PyObject* object, Py_ssize_t size = -1) {
        if (PyObject_GetBuffer(object, &view_, PyBUF_SIMPLE) < 0) throw PythonError{};
        const bool aligned = !view_.len || reinterpret_cast<uintptr_t>(view_.buf) % alignof(Element) == 0;
        if (!aligned || view_.len % sizeof(Element) ||
            (size >= 0 && view_.len != size * static_cast<Py_ssize_t>(sizeof(Element)))) {
            PyErr_SetString(PyExc_ValueError, "columns of different lengths or of a wrong type");
            throw PythonError{};
        }
        return static_cast<const Element*>(view_.buf);
    }

    template <class Element>
    Py_ssize_t size() const {
        return view_.len / static_cast<Py_ssize_t>(sizeof(Element));
    }

private:
    Py_buffer view_{};
};

// Checks the deadline, Ctrl-C, and the cancellation flag that another thread may set.
class StopConditions {
public:
    // A negative or NaN `seconds` means no time limit.
    StopConditions(double seconds, const volatile uint8_t* stop, WithoutGil& gil)
        : unlimited_(!(seconds >= 0 && seconds < max_seconds)), deadline_(Clock::now()), stop_(stop), gil_(gil),
          last_signal_check_(Clock::now()) {
        if (!unlimited_)
            deadline_ += std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
    }

    StopReason check_limits() {
        const auto now = Clock::now();
        if (*stop_) return StopReason::stopped;
        if (!unlimited_ && now >= deadline_) return StopReason::time;
        // Checking for signals needs the GIL, so it is done less often.
        if (now - last_signal_check_ > std::chrono::milliseconds(20)) {
            last_signal_check_ = now;
            gil_.with_gil([] {
                if (PyErr_CheckSignals() < 0) throw PythonError{};
                return 0;  // `with_gil` needs a result.
            });
        }
        return StopReason::none;
    }

private:
    static constexpr double max_seconds = 1e9;  // Longer limits could overflow the clock.

    bool unlimited_;
    Clock::time_point deadline_;
    const volatile uint8_t* stop_;
    WithoutGil& gil_;
    Clock::time_point last_signal_check_;
};

struct Budget {
    double seconds = 0;
    unsigned long long bytes = 0;
    PyObject* stop = nullptr;  // a one-byte buffer: the cancellation flag
};

// Runs the body without the GIL and within the budget. Returns why it was stopped, or StopReason::none.
template <class Body>
StopReason run_with_limits(const Budget& budget, Body body) {
    Buffer stop;
    const uint8_t* flag = stop.get<uint8_t>(budget.stop, 1);
    WithoutGil gil;
    StopConditions conditions(budget.seconds, flag, gil);
    Meter meter([&] { return conditions.check_limits(); }, budget.bytes);
    try {
        meter.check_limits();
        body(meter, gil);
    } catch (const LimitReached& reached) {
        return reached.reason;
    } catch (const std::bad_alloc&) {
        return StopReason::memory;
    }
    return StopReason::none;
}

template <size_t Size>
void unpack(PyObject* tuple, PyObject* (&items)[Size]) {
    for (size_t i = 0; i < Size; ++i)
        if (!(items[i] = PyTuple_GetItem(tuple, static_cast<Py_ssize_t>(i)))) throw PythonError{};
}

// Returns UTF-8 views of a tuple's strings, valid for the tuple's lifetime. Other values get a null view.
inline std::vector<std::string_view> texts_of(PyObject* values) {
    std::vector<std::string_view> texts(static_cast<size_t>(PyTuple_Size(values)));
    for (size_t i = 0; i < texts.size(); ++i) {
        PyObject* value = PyTuple_GetItem(values, static_cast<Py_ssize_t>(i));
        Py_ssize_t size = 0;
        const char* text = PyUnicode_CheckExact(value) ? PyUnicode_AsUTF8AndSize(value, &size) : nullptr;
        if (text)
            texts[i] = {text, static_cast<size_t>(size)};
        else
            PyErr_Clear();  // A string with a lone surrogate has no UTF-8 form.
    }
    return texts;
}

// Collects result columns as Python bytes objects.
class ResultColumns {
public:
    ~ResultColumns() {
        for (PyObject* column : columns_) Py_DecRef(column);
    }

    // Adds a column, and frees the vector.
    template <class Element>
    void add(std::vector<Element>&& elements, Meter& meter, WithoutGil& gil) {
        Element* target = add_empty<Element>(elements.size(), gil);
        for (size_t i = 0; i < elements.size(); ++i) {
            meter.poll_limits();
            target[i] = elements[i];
        }
        std::vector<Element>().swap(elements);
    }

    // Adds a column with the elements at the given indices.
    template <class Element>
    void add_gathered(const Element* column, const std::vector<int32_t>& indices, Meter& meter, WithoutGil& gil) {
        Element* target = add_empty<Element>(indices.size(), gil);
        for (size_t i = 0; i < indices.size(); ++i) {
            meter.poll_limits();
            target[i] = column[indices[i]];
        }
    }

    // Returns the tuple (reason, *columns).
    PyObject* to_tuple(StopReason reason) const {
        PyObject* tuple = PyTuple_New(static_cast<Py_ssize_t>(columns_.size() + 1));
        if (!tuple) return nullptr;
        PyTuple_SetItem(tuple, 0, PyLong_FromLong(static_cast<long>(reason)));
        for (size_t i = 0; i < columns_.size(); ++i) {
            Py_IncRef(columns_[i]);
            PyTuple_SetItem(tuple, static_cast<Py_ssize_t>(i + 1), columns_[i]);
        }
        return tuple;
    }

private:
    template <class Element>
    Element* add_empty(size_t size, WithoutGil& gil) {
        return gil.with_gil([&] {
            PyObject* bytes = PyBytes_FromStringAndSize(nullptr, static_cast<Py_ssize_t>(size * sizeof(Element)));
            if (!bytes) throw PythonError{};
            columns_.push_back(bytes);
            return reinterpret_cast<Element*>(PyBytes_AsString(bytes));
        });
    }

    std::vector<PyObject*> columns_;
};

}  // namespace splitbrain
