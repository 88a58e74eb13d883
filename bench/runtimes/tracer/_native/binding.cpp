// The tracer as a Python module. `serve` takes over the process that calls it (../program.py), and `Loop` is the
// bench's side. The module is empty on other platforms than Linux on x86-64. ../README.md says how the tracer works.
#include "../../../../splitbrain/support/python.hpp"

#if defined(__linux__) && defined(__x86_64__)
#include "loop/type.hpp"
#include "server.hpp"
#define HAS_TRACER
#endif

namespace {

PyMethodDef functions[] = {
#ifdef HAS_TRACER
    {"serve", [](PyObject*, PyObject*) -> PyObject* { _exit(tracer::serve()); }, METH_NOARGS, nullptr},
#endif
    {nullptr, nullptr, 0, nullptr},
};

PyModuleDef module = {PyModuleDef_HEAD_INIT, "_tracer", nullptr, -1, functions, nullptr, nullptr, nullptr, nullptr};

}  // namespace

PyMODINIT_FUNC PyInit__tracer() {
    return splitbrain::guarded([] {
        splitbrain::Ref made(PyModule_Create(&module));
#ifdef HAS_TRACER
        splitbrain::Ref type(bench::new_loop_type());
        if (PyModule_AddObjectRef(made, "Loop", type) < 0) throw splitbrain::PythonError{};
#endif
        return made.release();
    });
}
