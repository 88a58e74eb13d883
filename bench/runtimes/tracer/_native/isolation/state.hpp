// The part of a thread's state that call translation needs (rewriting.hpp).
#pragma once
#include <functional>
#include <map>
#include <string>

#include "../clock.hpp"

namespace tracer {

struct ThreadTranslation {
    std::map<int, Word> original_arguments;            // by position; they are restored after the call
    std::string staged_bytes;                          // the memory to which the replaced arguments point
    std::function<int64_t(int64_t)> translate_result;  // runs only if the call succeeds
    Word return_address = 0;                           // distinguishes a finished call from one to be retried
    bool is_in_clone = false;                          // the child exists, but the call has not returned
    bool is_before_exec = false;                       // the process is still a fork of the tracer
};

}  // namespace tracer
