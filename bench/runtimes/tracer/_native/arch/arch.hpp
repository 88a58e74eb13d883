// The tracer's interface to the processor. Code outside this folder names no register, opcode or architecture.
//
// Each architecture has a folder with the same files, which define the same names in `tracer::arch`:
//
//   registers.hpp       the registers of a stopped thread
//   syscalls.hpp        the system call ABI, and the calls at a program's start
//   instructions.hpp    breakpoints, single steps, and the emulation of trapped instructions
//   features.hpp        the processor features that programs see
//   injected_code.hpp   the machine code of the vDSO and of the spin counters
//   go.hpp              Go's protocol for debugger calls; included through ./go.hpp
//
// x86_64/ documents each name, and aarch64/ explains its differences.
#pragma once
#if defined(__x86_64__)
#include "x86_64/features.hpp"
#include "x86_64/injected_code.hpp"
#include "x86_64/instructions.hpp"
#include "x86_64/syscalls.hpp"
#else
#include "aarch64/features.hpp"
#include "aarch64/injected_code.hpp"
#include "aarch64/instructions.hpp"
#include "aarch64/syscalls.hpp"
#endif

namespace tracer {

using arch::Opcode;
using arch::Registers;

constexpr Word syscall_length = sizeof arch::syscall_instruction;

}  // namespace tracer
