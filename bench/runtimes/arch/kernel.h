/* The processor-specific parts of the clock shim (../processes/shims/clock.c). */

#include <errno.h>

/* The symbol version from which timer_t is a pointer instead of an integer. */
#ifdef __x86_64__
#define TIMERS "GLIBC_2.3.3"
#else
#define TIMERS NULL
#endif

/* Raw system calls. A library that overrides libc's `syscall` cannot call that function itself. */
#if defined __x86_64__ && !defined __ILP32__
#define STANDS_IN 1

static long kernel(long number, long a, long b, long c, long d, long e, long f) {
    register long fourth __asm__("r10") = d;
    register long fifth __asm__("r8") = e;
    register long sixth __asm__("r9") = f;
    __asm__ volatile("syscall"
                     : "+a"(number)
                     : "D"(a), "S"(b), "d"(c), "r"(fourth), "r"(fifth), "r"(sixth)
                     : "rcx", "r11", "memory");
    return number;
}

#elif defined __aarch64__
#define STANDS_IN 1

static long kernel(long number, long a, long b, long c, long d, long e, long f) {
    register long which __asm__("x8") = number;
    register long first __asm__("x0") = a;
    register long second __asm__("x1") = b;
    register long third __asm__("x2") = c;
    register long fourth __asm__("x3") = d;
    register long fifth __asm__("x4") = e;
    register long sixth __asm__("x5") = f;
    __asm__ volatile("svc 0"
                     : "+r"(first)
                     : "r"(which), "r"(second), "r"(third), "r"(fourth), "r"(fifth), "r"(sixth)
                     : "memory");
    return first;
}

#else
#define STANDS_IN 0
#include <unistd.h>

static long kernel(long number, long a, long b, long c, long d, long e, long f) {
    long result = syscall(number, a, b, c, d, e, f);
    return result == -1 ? -errno : result;
}

#endif

/* Convert a raw result to libc's convention: -1 with `errno` on an error. */
static long answer(long result) {
    if (result >= 0 || result < -4095)
        return result;
    errno = (int)-result;
    return -1;
}
