// Assigns process numbers to the operations of third-party files, like formats/rows/numbering.py.
#pragma once

#include <unordered_map>
#include <vector>

#include "scan.hpp"

namespace splitbrain {

class Processes {
public:
    struct Split {
        int64_t count = 0, line = 0, name = 0;
    };
    // The operations that were moved to new processes: after an unknown outcome, or while another was pending.
    Split after_unknown, while_open;

    // Registers a recorded process, even if it has no operations.
    void see(int64_t name) {
        require(name > first_fresh / 2 && name < -(first_fresh / 2));
        if (name > last_) last_ = name;
    }

    // Returns a provisional process number for an operation invoked on `line`. See `number_of`.
    int64_t take(int64_t name, int64_t line) {
        Thread& thread = thread_of(name);
        if (!thread.known) thread = {true, 0, {name}};
        Split& split = thread.open ? while_open : after_unknown;
        ++thread.open;
        if (!thread.free.empty()) {
            const int64_t number = thread.free.back();
            thread.free.pop_back();
            return number;
        }
        if (!split.count++) split.line = line, split.name = name;
        owners_.push_back(name);
        return next_++;
    }

    void give_back(int64_t name, int64_t number) {
        Thread& thread = thread_of(name);
        --thread.open;
        thread.free.push_back(number);
    }

    void retire(int64_t name) { --thread_of(name).open; }

    // Converts a provisional number to the final one. All processes must have been registered.
    int64_t number_of(int64_t taken) const { return taken < first_fresh / 2 ? last_ + 1 + (taken - first_fresh) : taken; }

    // Two numbers for each fresh process: its own, and that of the recorder's process which it continues.
    std::vector<int64_t> continued() const {
        std::vector<int64_t> pairs;
        int64_t number = last_;
        for (const int64_t name : owners_) pairs.insert(pairs.end(), {++number, name});
        return pairs;
    }

private:
    static constexpr int64_t first_fresh = INT64_MIN;

    struct Thread {
        bool known = false;
        int64_t open = 0;
        std::vector<int64_t> free;
    };

    Thread& thread_of(int64_t name) { return static_cast<uint64_t>(name) < first_.size() ? first_[name] : others_[name]; }

    std::vector<Thread> first_{256};
    std::unordered_map<int64_t, Thread> others_;
    std::vector<int64_t> owners_;
    int64_t next_ = first_fresh, last_ = INT64_MIN;
};

}  // namespace splitbrain
