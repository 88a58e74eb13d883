// The state of nodes, processes and threads for stalls.hpp.
#pragma once
#include <sys/user.h>

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "../clock.hpp"
#include "../descriptor.hpp"

namespace tracer {

// The number of a file of code and a place among its breakpoints, or `at_call` and a number that names a system call.
using StallPoint = std::pair<int32_t, int32_t>;
constexpr int32_t at_call = -1;

struct Breakpoint {
    uint32_t offset;
    uint8_t byte;   // the one that it replaces
    bool is_pause;  // It is no stall point, but the instruction `pause` of a loop that spins.
};

// A program or a library, as the bench describes it (../../suspension/callbacks.py). All places are offsets in the file.
struct Code {
    struct {
        int64_t number;
        Word is_interpreter;
        Word debug_call, sleep, system_call;  // functions of Go's runtime, or 0
        Word has_register_arguments;
        Word pins;  // the place of `locks` in the runtime's record of a thread, or 0
    } head{};
    std::vector<Breakpoint> breakpoints;  // in their order
};

struct CodeMapping {
    const Code* code;
    std::string range, path;  // as /proc/ID/map_files has them
    Word start, end;
    Word origin;                        // the address of the offset 0
    std::multimap<Time, Word> resting;  // the addresses of removed breakpoints, by the time of their return
    std::vector<Word> pauses;           // the same for pauses, which return with the next stall
};

struct StandingGoroutine {
    Word goroutine;
    user_regs_struct registers;
    user_fpregs_struct vectors{};
    bool is_returning = false;
};

// The runtime starts another goroutine, which sleeps in the place of the one that stands.
struct Sleeper {
    int64_t unit;
    Time until;
    Word goroutine = 0, after_sleep = 0;  // both are known once it runs
};

struct NodeStalls {
    bool is_server = false;  // The adapter's workers move to the servers' machines, but are another node.
    Time slice = 0;          // when the present slice began
    std::map<StallPoint, Time> rests;
};

struct ProcessStalls {
    std::list<CodeMapping> mappings;
    Time next_scan = 0;
    bool has_interpreter = false;
    std::list<StandingGoroutine> goroutines;
    std::list<Sleeper> sleepers;
    std::shared_ptr<Descriptor> memory;
};

struct ThreadStalls {
    int32_t last_call = 0;
    std::optional<StallPoint> at_return;  // of the call in which it is
    Word return_address = 0;
};

}  // namespace tracer
