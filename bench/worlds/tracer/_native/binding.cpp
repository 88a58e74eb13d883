// The tracer as a Python module. Its one function takes over the process that calls it (../program.py).
// The module is empty on other platforms than Linux on x86-64. ../README.md says how the tracer works.
#define Py_LIMITED_API 0x030b0000
#include <Python.h>

#if defined(__linux__) && defined(__x86_64__)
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

PyMODINIT_FUNC PyInit__tracer() { return PyModule_Create(&module); }
