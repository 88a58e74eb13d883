// Runs independent tasks on several threads, and consumes their results in order on the calling thread.
// The outcome is that of `for (i = 0; i < count; ++i) consume(produce(i))`, for any number of threads.
//
// Worker threads never touch Python, and are joined before the call returns, so a later fork is safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <exception>
#include <functional>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace splitbrain {

struct Threads {
    size_t count;                // including the calling thread
    std::function<void()> poll;  // Runs periodically on the calling thread, and throws to cancel, as after Ctrl-C.
};

struct Task {
    size_t index;
    bool is_on_calling_thread;
    const std::atomic<bool>& is_cancelled;  // A long task should poll this. If it is set, the result is discarded.
};

// Use this through `run_in_order`.
template <class Result>
class OrderedTasks {
public:
    OrderedTasks(size_t count, const Threads& threads, std::function<Result(Task)> produce)
        : count_(count), threads_(threads), produce_(std::move(produce)),
          results_(threads.count > 1 ? results_per_thread * threads.count : 1) {}

    ~OrderedTasks() {
        Lock lock(mutex_);
        is_cancelled_ = true;
        lock.unlock();
        has_room_.notify_all();
        for (std::thread& worker : workers_) worker.join();
    }

    void start_workers() {
        try {
            while (workers_.size() + 1 < std::min(threads_.count, count_)) workers_.emplace_back([this] { work(); });
        } catch (const std::system_error&) {
            // The system has refused a thread. The others do its work.
        }
    }

    // Returns a task's result, which stays valid until the next one is requested. Indices must count up from 0.
    // Until the result is ready, the calling thread runs tasks too.
    const Result& result_of(size_t index) {
        Lock lock(mutex_);
        consumed_ = index;
        has_room_.notify_one();
        const Slot& slot = results_[index % results_.size()];
        while (!slot.result || slot.index != index) {
            if (error_) std::rethrow_exception(error_);
            if (can_start_task()) {
                run_task(lock, /*is_on_calling_thread=*/true);
            } else if (has_result_.wait_for(lock, poll_interval) == std::cv_status::timeout) {
                lock.unlock();
                threads_.poll();
                lock.lock();
            }
        }
        return *slot.result;
    }

private:
    using Lock = std::unique_lock<std::mutex>;

    // A result is freed only when another replaces it. Otherwise the heap shrinks and grows, which costs page faults.
    struct Slot {
        size_t index = 0;
        std::optional<Result> result;
    };

    static constexpr size_t results_per_thread = 8;  // bounds the memory of results that await their turn
    static constexpr std::chrono::milliseconds poll_interval{10};

    bool can_start_task() const { return started_ < std::min(count_, consumed_ + results_.size()); }

    void run_task(Lock& lock, bool is_on_calling_thread) {
        const size_t index = started_++;
        lock.unlock();
        Result result = produce_({index, is_on_calling_thread, is_cancelled_});
        lock.lock();
        results_[index % results_.size()] = {index, std::move(result)};
        has_result_.notify_one();
    }

    void work() {
        try {
            Lock lock(mutex_);
            while (!is_cancelled_ && started_ < count_) {
                if (can_start_task())
                    run_task(lock, /*is_on_calling_thread=*/false);
                else  // Compiled with GCC 12, a plain `wait` does not load with an older libstdc++, such as conda's.
                    has_room_.wait_for(lock, poll_interval);
            }
        } catch (...) {
            const Lock lock(mutex_);
            if (!error_) error_ = std::current_exception();
            has_result_.notify_one();
        }
    }

    const size_t count_;
    const Threads& threads_;
    const std::function<Result(Task)> produce_;
    std::vector<std::thread> workers_;
    std::atomic<bool> is_cancelled_{false};

    std::mutex mutex_;  // guards the members below
    std::condition_variable has_result_, has_room_;
    std::vector<Slot> results_;  // a ring buffer
    size_t started_ = 0, consumed_ = 0;
    std::exception_ptr error_;
};

// `produce(task)` may run on any thread, so it must only read shared data that `consume(result)` does not change.
// An exception in either cancels the other tasks and is rethrown, possibly before all earlier results are consumed.
template <class Produce, class Consume>
void run_in_order(size_t count, const Threads& threads, Produce produce, Consume consume) {
    constexpr size_t tasks_per_poll = 32;
    OrderedTasks<std::invoke_result_t<Produce, Task>> tasks(count, threads, produce);
    tasks.start_workers();
    for (size_t index = 0; index < count; ++index) {
        consume(tasks.result_of(index));
        if ((index + 1) % tasks_per_poll == 0) threads.poll();
    }
}

// Runs jobs that write to separate data.
inline void run_all(const Threads& threads, const std::vector<std::function<void()>>& jobs) {
    struct Done {};
    const auto run = [&](Task task) {
        jobs[task.index]();
        return Done{};
    };
    run_in_order(jobs.size(), threads, run, [](Done) {});
}

}  // namespace splitbrain
