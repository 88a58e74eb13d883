/* The processor-specific parts of the clock shim (../processes/shims/clock.c). */

#include <errno.h>

/* Linux returns an error as a value from -MAX_ERRNO to -1. */
#define MAX_ERRNO 4095

/* The symbol version from which timer_t is a pointer instead of an integer. */
#ifdef __x86_64__
#define TIMER_SYMBOL_VERSION "GLIBC_2.3.3"
#else
#define TIMER_SYMBOL_VERSION NULL
#endif

/* Raw system calls. A library that overrides libc's `syscall` cannot call that function itself. */
#if defined __x86_64__ && !defined __ILP32__
#define CAN_OVERRIDE_SYSCALL 1

static long raw_syscall(long number, long arg1, long arg2, long arg3, long arg4, long arg5, long arg6) {
    register long r10 __asm__("r10") = arg4;
    register long r8 __asm__("r8") = arg5;
    register long r9 __asm__("r9") = arg6;
    __asm__ volatile("syscall"
                     : "+a"(number)
                     : "D"(arg1), "S"(arg2), "d"(arg3), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return number;
}

#elif defined __aarch64__
#define CAN_OVERRIDE_SYSCALL 1

static long raw_syscall(long number, long arg1, long arg2, long arg3, long arg4, long arg5, long arg6) {
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = arg1;
    register long x1 __asm__("x1") = arg2;
    register long x2 __asm__("x2") = arg3;
    register long x3 __asm__("x3") = arg4;
    register long x4 __asm__("x4") = arg5;
    register long x5 __asm__("x5") = arg6;
    __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5) : "memory");
    return x0;
}

#else
#define CAN_OVERRIDE_SYSCALL 0
#include <unistd.h>

static long raw_syscall(long number, long arg1, long arg2, long arg3, long arg4, long arg5, long arg6) {
    long result = syscall(number, arg1, arg2, arg3, arg4, arg5, arg6);
    return result == -1 ? -errno : result;
}

#endif

/* Convert a raw result to libc's convention: -1 with `errno` on an error. */
static long libc_result(long result) {
    if (result >= 0 || result < -MAX_ERRNO)
        return result;
    errno = (int)-result;
    return -1;
}
