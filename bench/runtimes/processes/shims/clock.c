/* An LD_PRELOAD library that skews a program's clocks, as set in a control file (clock.py).

   A clock shows the real time, plus `gained`, plus its drift since `anchor`. Wall clocks also add `offset`. So
   changing the rate never steps a clock. Each clock has a separate anchor, because the clocks cannot be read at the
   same instant.

   Absolute deadlines that a program passes to libc are in skewed time. They are converted to real time, or each wait
   would be off by the skew. Relative timeouts are unchanged.

   Allocators such as jemalloc read the time before they can allocate. So reading a clock must not allocate or look
   up a symbol, and the real clocks are read with raw system calls. */

#define _GNU_SOURCE
#include "../../arch/kernel.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL
#define DATES_BEGIN (1000000000LL * SECOND) /* a deadline after this is a date, since no machine runs for 31 years */
#define VARIABLE "SPLITBRAIN_CLOCK"
#define CLOCKS 4
#define SPINS 1000
#define NAPS 5000 /* of a tenth of a millisecond */

enum { REALTIME, MONOTONIC, RAW, BOOTTIME };
static const clockid_t ids[CLOCKS] = {CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_MONOTONIC_RAW, CLOCK_BOOTTIME};

/* Must match clock.py. The current state is `states[sequence / 2 % 2]`. While the sequence is odd, the other state
   is being written. */
struct control {
    uint64_t sequence;
    uint64_t skewed_reads; /* the number of reads that returned a wrong time */
    uint64_t attached; /* how many processes have opened this file */
    struct state {
        int64_t offset;
        int64_t rate; /* gained in a second, in nanoseconds */
        int64_t gained[CLOCKS]; /* by position in `ids` */
        int64_t anchor[CLOCKS];
    } states[2];
};

/* A clock's real time, its skew, and its drift rate (as `rate` above). */
struct reading {
    int64_t machine, error, rate;
};

static struct control *control;
static int attaching; /* 0 not attached yet, 1 being attached, 2 attached, or it cannot be */

static int64_t machine(clockid_t clock) {
    struct timespec at;
    kernel(SYS_clock_gettime, clock, (long)&at, 0, 0, 0, 0);
    return at.tv_sec * SECOND + at.tv_nsec;
}

static void complain(const char *path) {
    static const char why[] = "splitbrain's clock shim cannot open its control file, so clock faults are disabled: ";
    size_t length = 0;
    while (path[length])
        length++;
    kernel(SYS_write, 2, (long)why, sizeof why - 1, 0, 0, 0);
    kernel(SYS_write, 2, (long)path, (long)length, 0, 0, 0);
    kernel(SYS_write, 2, (long)"\n", 1, 0, 0, 0);
}

static void attach(void) {
    int none = 0;
    if (!environ || !__atomic_compare_exchange_n(&attaching, &none, 1, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
        return;
    const char *path = getenv(VARIABLE);
    if (path) {
        long file = kernel(SYS_openat, AT_FDCWD, (long)path, O_RDWR | O_CLOEXEC, 0, 0, 0);
        long page = -1;
        if (file >= 0) {
            page = kernel(SYS_mmap, 0, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
            kernel(SYS_close, file, 0, 0, 0, 0, 0);
        }
        if (page < 0 && page >= -4095) {
            complain(path);
        } else {
            control = (struct control *)page;
            __atomic_add_fetch(&control->attached, 1, __ATOMIC_RELAXED);
        }
    }
    __atomic_store_n(&attaching, 2, __ATOMIC_SEQ_CST);
}

__attribute__((constructor)) static void begin(void) { attach(); }

/* Return whether to wait for an update in progress. A writer that died in mid-update is waited for only once. */
static int changing(uint64_t sequence, int tries) {
    static uint64_t dead;
    static const struct timespec shortly = {0, 100000};
    if (!(sequence & 1) || sequence == __atomic_load_n(&dead, __ATOMIC_RELAXED))
        return 0;
    if (tries > SPINS)
        kernel(SYS_nanosleep, (long)&shortly, 0, 0, 0, 0, 0);
    if (tries > SPINS + NAPS)
        __atomic_store_n(&dead, sequence, __ATOMIC_RELAXED);
    return 1;
}

/* Read a clock under the seqlock. Retry if an update overlaps, because a time after the update must not be computed
   from the old state. */
static struct reading look(int clock) {
    struct reading seen;
    for (int tries = 0;; tries++) {
        uint64_t sequence = __atomic_load_n(&control->sequence, __ATOMIC_ACQUIRE);
        if (changing(sequence, tries))
            continue;
        const struct state *state = &control->states[sequence / 2 % 2];
        int64_t gained = __atomic_load_n(&state->gained[clock], __ATOMIC_RELAXED);
        int64_t anchor = __atomic_load_n(&state->anchor[clock], __ATOMIC_RELAXED);
        int64_t offset = __atomic_load_n(&state->offset, __ATOMIC_RELAXED);
        seen.rate = __atomic_load_n(&state->rate, __ATOMIC_RELAXED);
        seen.machine = machine(ids[clock]);
        seen.error = gained + (clock == REALTIME ? offset : 0);
        if (seen.rate)
            seen.error += (int64_t)((__int128)(seen.machine - anchor) * seen.rate / SECOND);
        __atomic_thread_fence(__ATOMIC_ACQUIRE);
        if (sequence == __atomic_load_n(&control->sequence, __ATOMIC_RELAXED))
            return seen;
    }
}

/* Return the clock's index in `ids`, or -1 if it is never skewed, such as CPU time. Coarse clocks map to the precise
   ones, which a rate change cannot move backwards. */
static int served(clockid_t clock) {
    switch (clock) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE:
        return REALTIME;
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
        return MONOTONIC;
    case CLOCK_MONOTONIC_RAW:
        return RAW;
    case CLOCK_BOOTTIME:
        return BOOTTIME;
    default:
        return -1;
    }
}

static int attached(void) {
    if (__atomic_load_n(&attaching, __ATOMIC_ACQUIRE) != 2)
        attach();
    return control && __atomic_load_n(&attaching, __ATOMIC_ACQUIRE) == 2;
}

static int64_t told(int clock) {
    if (!attached())
        return machine(ids[clock]);
    struct reading seen = look(clock);
    if (seen.error)
        __atomic_add_fetch(&control->skewed_reads, 1, __ATOMIC_RELAXED);
    return seen.machine + seen.error;
}

static struct timespec parts(int64_t at) {
    int64_t seconds = at / SECOND - (at % SECOND < 0);
    return (struct timespec){.tv_sec = seconds, .tv_nsec = at - seconds * SECOND};
}

int clock_gettime(clockid_t clock, struct timespec *into) {
    int from = served(clock);
    if (from < 0)
        return (int)answer(kernel(SYS_clock_gettime, clock, (long)into, 0, 0, 0, 0));
    *into = parts(told(from));
    return 0;
}

/* Under another name in C, because glibc before 2.31 declares `zone` with another type. */
int time_of_day(struct timeval *into, void *zone) __asm__("gettimeofday");

int time_of_day(struct timeval *into, void *zone) {
    struct timespec at = parts(told(REALTIME));
    *into = (struct timeval){.tv_sec = at.tv_sec, .tv_usec = at.tv_nsec / 1000};
    if (zone)
        *(struct timezone *)zone = (struct timezone){0, 0};
    return 0;
}

time_t time(time_t *into) {
    time_t at = parts(told(REALTIME)).tv_sec;
    if (into)
        *into = at;
    return at;
}

int timespec_get(struct timespec *into, int base) {
    if (base != TIME_UTC)
        return 0;
    *into = parts(told(REALTIME));
    return base;
}

/* Deadlines */

/* The machine's time at which `clock`, as it goes now, will show `deadline`. */
static struct timespec due(clockid_t clock, const struct timespec *deadline) {
    int from = served(clock);
    if (from < 0 || !attached() || deadline->tv_sec > INT64_MAX / SECOND - 1 || deadline->tv_sec < 0)
        return *deadline;
    struct reading seen = look(from);
    int64_t at, left = deadline->tv_sec * SECOND + deadline->tv_nsec - seen.machine - seen.error;
    if (seen.rate && left > 0) {
        __int128 longer = (__int128)left * SECOND / (SECOND + seen.rate);
        left = longer > INT64_MAX ? INT64_MAX : (int64_t)longer;
    }
    if (__builtin_add_overflow(seen.machine, left, &at))
        return *deadline;
    return parts(at < 0 ? 0 : at);
}

/* A condition variable does not reveal its clock, so infer the clock from the size of the deadline. */
static clockid_t clock_of(const struct timespec *deadline) {
    return deadline->tv_sec >= DATES_BEGIN / SECOND ? CLOCK_REALTIME : CLOCK_MONOTONIC;
}

/* Look up libc's own function. pthread_cond_timedwait has two versions, and dlsym may return the older one. */
static void *next(void **cache, const char *name, const char *version) {
    void *found = __atomic_load_n(cache, __ATOMIC_ACQUIRE);
    if (!found) {
        found = version ? dlvsym(RTLD_NEXT, name, version) : NULL;
        if (!found)
            found = dlsym(RTLD_NEXT, name);
        __atomic_store_n(cache, found, __ATOMIC_RELEASE);
    }
    return found;
}

#define NEXT(name, version) \
    static void *cache; \
    __typeof__(&name) real = (__typeof__(&name))next(&cache, #name, version); \
    if (!real) \
        return ENOSYS;

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *request, struct timespec *left) {
    NEXT(clock_nanosleep, NULL)
    if (!(flags & TIMER_ABSTIME))
        return real(clock, flags, request, left);
    struct timespec at = due(clock, request);
    return real(clock, flags, &at, left);
}

int pthread_cond_timedwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex,
                           const struct timespec *restrict deadline) {
    NEXT(pthread_cond_timedwait, "GLIBC_2.3.2")
    struct timespec at = due(clock_of(deadline), deadline);
    return real(condition, mutex, &at);
}

int pthread_mutex_timedlock(pthread_mutex_t *restrict mutex, const struct timespec *restrict deadline) {
    NEXT(pthread_mutex_timedlock, NULL)
    struct timespec at = due(CLOCK_REALTIME, deadline);
    return real(mutex, &at);
}

int pthread_rwlock_timedrdlock(pthread_rwlock_t *restrict lock, const struct timespec *restrict deadline) {
    NEXT(pthread_rwlock_timedrdlock, NULL)
    struct timespec at = due(CLOCK_REALTIME, deadline);
    return real(lock, &at);
}

int pthread_rwlock_timedwrlock(pthread_rwlock_t *restrict lock, const struct timespec *restrict deadline) {
    NEXT(pthread_rwlock_timedwrlock, NULL)
    struct timespec at = due(CLOCK_REALTIME, deadline);
    return real(lock, &at);
}

/* C11 threads wait inside libc, bypassing the functions above. */

int cnd_timedwait(cnd_t *restrict condition, mtx_t *restrict mutex, const struct timespec *restrict deadline) {
    NEXT(cnd_timedwait, NULL)
    struct timespec at = due(CLOCK_REALTIME, deadline);
    return real(condition, mutex, &at);
}

int mtx_timedlock(mtx_t *restrict mutex, const struct timespec *restrict deadline) {
    NEXT(mtx_timedlock, NULL)
    struct timespec at = due(CLOCK_REALTIME, deadline);
    return real(mutex, &at);
}

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict deadline) {
    NEXT(sem_timedwait, NULL)
    struct timespec at = due(CLOCK_REALTIME, deadline);
    return real(semaphore, &at);
}

int timerfd_settime(int file, int flags, const struct itimerspec *value, struct itimerspec *old) {
    NEXT(timerfd_settime, NULL)
    if (!(flags & TFD_TIMER_ABSTIME) || (!value->it_value.tv_sec && !value->it_value.tv_nsec))
        return real(file, flags, value, old);
    struct itimerspec at = {value->it_interval, due(clock_of(&value->it_value), &value->it_value)};
    return real(file, flags, &at, old);
}

/* Timers on unskewed clocks, such as CPU time, keep their deadlines. Up to APART of them are tracked at once. */
#define APART 64
static timer_t apart[APART];

/* Replace `from` with `to` in `apart`, and return whether it was found. */
static int changed(timer_t from, timer_t to) {
    for (int at = 0; at < APART; at++) {
        timer_t there = from;
        if (__atomic_compare_exchange_n(&apart[at], &there, to, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
            return 1;
    }
    return 0;
}

/* A timer's entry in `apart`. It is offset by 1, because 0 is a valid timer but marks a free slot. */
static timer_t name(timer_t timer) { return (timer_t)((uintptr_t)timer + 1); }

int timer_create(clockid_t clock, struct sigevent *restrict event, timer_t *restrict timer) {
    NEXT(timer_create, TIMERS)
    int failed = real(clock, event, timer);
    if (!failed && served(clock) < 0)
        changed((timer_t)0, name(*timer));
    return failed;
}

int timer_delete(timer_t timer) {
    NEXT(timer_delete, TIMERS)
    changed(name(timer), (timer_t)0);
    return real(timer);
}

int timer_settime(timer_t timer, int flags, const struct itimerspec *restrict value, struct itimerspec *restrict old) {
    NEXT(timer_settime, TIMERS)
    if (!(flags & TIMER_ABSTIME) || (!value->it_value.tv_sec && !value->it_value.tv_nsec) ||
        changed(name(timer), name(timer)))
        return real(timer, flags, value, old);
    struct itimerspec at = {value->it_interval, due(clock_of(&value->it_value), &value->it_value)};
    return real(timer, flags, &at, old);
}

#if __GLIBC_PREREQ(2, 30)

int pthread_cond_clockwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex, clockid_t clock,
                           const struct timespec *restrict deadline) {
    NEXT(pthread_cond_clockwait, NULL)
    struct timespec at = due(clock, deadline);
    return real(condition, mutex, clock, &at);
}

int pthread_mutex_clocklock(pthread_mutex_t *restrict mutex, clockid_t clock,
                            const struct timespec *restrict deadline) {
    NEXT(pthread_mutex_clocklock, NULL)
    struct timespec at = due(clock, deadline);
    return real(mutex, clock, &at);
}

int pthread_rwlock_clockrdlock(pthread_rwlock_t *restrict lock, clockid_t clock,
                               const struct timespec *restrict deadline) {
    NEXT(pthread_rwlock_clockrdlock, NULL)
    struct timespec at = due(clock, deadline);
    return real(lock, clock, &at);
}

int pthread_rwlock_clockwrlock(pthread_rwlock_t *restrict lock, clockid_t clock,
                               const struct timespec *restrict deadline) {
    NEXT(pthread_rwlock_clockwrlock, NULL)
    struct timespec at = due(clock, deadline);
    return real(lock, clock, &at);
}

int sem_clockwait(sem_t *restrict semaphore, clockid_t clock, const struct timespec *restrict deadline) {
    NEXT(sem_clockwait, NULL)
    struct timespec at = due(clock, deadline);
    return real(semaphore, clock, &at);
}

#endif

#if STANDS_IN

/* Some programs make system calls through libc's `syscall`, as Rust's standard library does for waits. */

/* Return the clock of a futex operation's deadline, or -1 if it has no absolute deadline. */
static clockid_t clock_of_futex(long operation) {
    switch (operation & FUTEX_CMD_MASK) {
    case FUTEX_LOCK_PI:
        return CLOCK_REALTIME;
    case FUTEX_WAIT_BITSET:
    case FUTEX_WAIT_REQUEUE_PI:
#ifdef FUTEX_LOCK_PI2
    case FUTEX_LOCK_PI2:
#endif
        return operation & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    default:
        return -1;
    }
}

long syscall(long number, ...) {
    va_list given;
    va_start(given, number);
    long a = va_arg(given, long), b = va_arg(given, long), c = va_arg(given, long);
    long d = va_arg(given, long), e = va_arg(given, long), f = va_arg(given, long);
    va_end(given);
    struct timespec at;
    switch (number) {
    case SYS_clock_gettime:
        return clock_gettime((clockid_t)a, (struct timespec *)b);
    case SYS_gettimeofday:
        return a ? time_of_day((struct timeval *)a, (void *)b) : 0;
#ifdef SYS_time
    case SYS_time:
        return time((time_t *)a);
#endif
    case SYS_clock_nanosleep:
        if (b & TIMER_ABSTIME && c) {
            at = due((clockid_t)a, (const struct timespec *)c);
            c = (long)&at;
        }
        break;
    case SYS_futex:
        if (d && clock_of_futex(b) >= 0) {
            at = due(clock_of_futex(b), (const struct timespec *)d);
            d = (long)&at;
        }
        break;
    }
    return answer(kernel(number, a, b, c, d, e, f));
}

#endif
