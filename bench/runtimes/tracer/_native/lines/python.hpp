// Loads ../../lines/python_hook.py into Python servers, and collects the lines that it records.
//
// The hook is appended to encodings/aliases.py as the interpreter reads it at startup. Unlike `sitecustomize`, that
// needs no change to the environment, which would change the run, and it works behind wrapper scripts.
#pragma once
#include "../calls/transfers.hpp"

namespace tracer {

// The hook calls readv with this invalid descriptor to announce its buffer.
constexpr int python_buffer_descriptor = 0x5b5b5b5b;

// Intercept the opening of aliases.py and the hook's announcement. Return whether the call was handled.
inline bool try_serve_python_hook(Thread& thread) {
    if (!thread.process.lines.awaits_python_hook) return false;
    if (thread.call() == SYS_readv && int(thread.argument(0)) == python_buffer_descriptor) {
        thread.process.lines.python_buffer = Word(load<iovec>(thread, thread.argument(1)).iov_base);
        thread.process.lines.awaits_python_hook = false;
        throw SyscallError{EBADF};  // The call fails, as it would without the tracer.
    }
    if (thread.call() != SYS_open && thread.call() != SYS_openat) return false;
    int index = open_path_index(thread);
    std::string path = load_string(thread, thread.argument(index), PATH_MAX);
    size_t package = path.rfind("/encodings/");
    if (package == path.npos) return false;
    // The module's bytecode must be neither read nor overwritten.
    if (path.find("/aliases.cpython-", package) != path.npos) throw SyscallError{ENOENT};
    if (path.substr(package) != "/encodings/aliases.py") return false;
    open_with_content(thread, index, read_file(path) + ask_bench("lines.hook"));
    return true;
}

// The buffer has its used size, followed by entries such as "/app/kv.py:12\n".
inline void drain_python_lines(Thread& thread) {
    Word buffer = thread.process.lines.python_buffer;
    Word size = buffer ? load<Word>(thread, buffer) : 0;
    if (!size) return;
    store(thread, buffer, Word{0});
    if (!line_recording.is_in_window) return;  // The bench does not want the lines of this period.
    auto bytes = load_array<char>(thread, buffer + sizeof size, size);
    std::istringstream entries(std::string(bytes.begin(), bytes.end()));
    std::string text;
    for (std::string entry; std::getline(entries, entry);) text += path_outside_container(entry) + '\n';
    line_recording.add(LineEvent::python_lines, thread.id, 0, text.size());
    line_recording.records += text;
}

}  // namespace tracer
