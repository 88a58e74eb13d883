// Defines HAS_TRACER on the platforms that arch.hpp supports.
#pragma once

#if defined(__linux__) && (defined(__x86_64__) || defined(__aarch64__))
#define HAS_TRACER
#endif
