// Hides the `__pycache__` folders of a project from its servers, so that Python always compiles the project's modules.
//
// Compiling a module leaves a different heap than loading its bytecode. That shifts later objects' addresses, which
// determine the order of sets, such as the tasks in `asyncio.as_completed`. A new cache would thus change the run.
#pragma once
#include "../namespaces.hpp"
#include "../tracee.hpp"

namespace tracer {

// Installed libraries keep their bytecode, which rarely changes and is slow to compile. So do the files of the run.
inline bool is_in_hidden_pycache(const Thread& thread, const std::string& real_path) {
    const std::string path = isolation->virtual_path(real_path);
    auto contains = [&](const char* part) { return path.find(part) != std::string::npos; };
    if (!contains("/__pycache__/") || path[0] != '/' || !thread.node().suspension.is_server) return false;
    auto exempt = {"/lib/python", "/lib64/python", "/site-packages/", "/dist-packages/", "/src/splitbrain/", workspace};
    return !thread.process.container && std::none_of(exempt.begin(), exempt.end(), contains);
}

}  // namespace tracer
