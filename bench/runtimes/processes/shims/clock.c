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
#define MIN_REALTIME (1000000000LL * SECOND) /* a later deadline is a date: no uptime is 31 years */
#define CONTROL_PATH_VARIABLE "SPLITBRAIN_CLOCK"
#define CLOCKS 4
/* A reader waits for a writer by spinning, and then by sleeping. */
#define MAX_SPINS 1000
#define MAX_SLEEPS 5000 /* of 0.1 ms each */

enum { REALTIME, MONOTONIC, RAW, BOOTTIME };
static const clockid_t clock_ids[CLOCKS] = {CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_MONOTONIC_RAW, CLOCK_BOOTTIME};

/* Must match clock.py. The current state is `states[sequence / 2 % 2]`. While the sequence is odd, the other state
   is being written. */
struct control {
    uint64_t sequence;
    uint64_t skewed_reads; /* the number of reads that returned a wrong time */
    uint64_t attached; /* how many processes have opened this file */
    struct state {
        int64_t offset;
        int64_t rate; /* the drift, in nanoseconds per second */
        int64_t gained[CLOCKS]; /* by position in `clock_ids` */
        int64_t anchor[CLOCKS];
    } states[2];
};

/* A clock's real time, its skew, and its drift rate (as `rate` above). */
struct reading {
    int64_t real_ns, skew_ns, rate;
};

static struct control *control;
enum { NOT_ATTACHED, ATTACHING, ATTACH_FINISHED }; /* If attaching failed, `control` stays null. */
static int attach_state;

static int64_t real_time_ns(clockid_t clock) {
    struct timespec now;
    raw_syscall(SYS_clock_gettime, clock, (long)&now, 0, 0, 0, 0);
    return now.tv_sec * SECOND + now.tv_nsec;
}

static void warn_cannot_attach(const char *path) {
    static const char message[] =
        "splitbrain's clock shim cannot open its control file, so clock faults are disabled: ";
    size_t length = 0;
    while (path[length])
        length++;
    raw_syscall(SYS_write, STDERR_FILENO, (long)message, sizeof message - 1, 0, 0, 0);
    raw_syscall(SYS_write, STDERR_FILENO, (long)path, (long)length, 0, 0, 0);
    raw_syscall(SYS_write, STDERR_FILENO, (long)"\n", 1, 0, 0, 0);
}

/* Map the control file, once. A call before libc has set `environ` leaves this to a later call. */
static void attach(void) {
    int expected = NOT_ATTACHED;
    if (!environ ||
        !__atomic_compare_exchange_n(&attach_state, &expected, ATTACHING, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
        return;
    const char *path = getenv(CONTROL_PATH_VARIABLE);
    if (path) {
        long fd = raw_syscall(SYS_openat, AT_FDCWD, (long)path, O_RDWR | O_CLOEXEC, 0, 0, 0);
        long page = -1;
        if (fd >= 0) {
            page = raw_syscall(SYS_mmap, 0, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
            raw_syscall(SYS_close, fd, 0, 0, 0, 0, 0);
        }
        if (page < 0 && page >= -MAX_ERRNO) {
            warn_cannot_attach(path);
        } else {
            control = (struct control *)page;
            __atomic_add_fetch(&control->attached, 1, __ATOMIC_RELAXED);
        }
    }
    __atomic_store_n(&attach_state, ATTACH_FINISHED, __ATOMIC_SEQ_CST);
}

__attribute__((constructor)) static void attach_on_load(void) { attach(); }

/* Return whether to wait for an update in progress. A writer that died in mid-update is waited for only once. */
static int wait_for_writer(uint64_t sequence, int tries) {
    static uint64_t abandoned_sequence;
    static const struct timespec sleep_time = {0, 100000};
    if (!(sequence & 1) || sequence == __atomic_load_n(&abandoned_sequence, __ATOMIC_RELAXED))
        return 0;
    if (tries > MAX_SPINS)
        raw_syscall(SYS_nanosleep, (long)&sleep_time, 0, 0, 0, 0, 0);
    if (tries > MAX_SPINS + MAX_SLEEPS)
        __atomic_store_n(&abandoned_sequence, sequence, __ATOMIC_RELAXED);
    return 1;
}

/* Read a clock under the seqlock. Retry if an update overlaps, because a time after the update must not be computed
   from the old state. */
static struct reading read_clock(int clock) {
    struct reading reading;
    for (int tries = 0;; tries++) {
        uint64_t sequence = __atomic_load_n(&control->sequence, __ATOMIC_ACQUIRE);
        if (wait_for_writer(sequence, tries))
            continue;
        const struct state *state = &control->states[sequence / 2 % 2];
        int64_t gained = __atomic_load_n(&state->gained[clock], __ATOMIC_RELAXED);
        int64_t anchor = __atomic_load_n(&state->anchor[clock], __ATOMIC_RELAXED);
        int64_t offset = __atomic_load_n(&state->offset, __ATOMIC_RELAXED);
        reading.rate = __atomic_load_n(&state->rate, __ATOMIC_RELAXED);
        reading.real_ns = real_time_ns(clock_ids[clock]);
        reading.skew_ns = gained + (clock == REALTIME ? offset : 0);
        if (reading.rate)
            reading.skew_ns += (int64_t)((__int128)(reading.real_ns - anchor) * reading.rate / SECOND);
        __atomic_thread_fence(__ATOMIC_ACQUIRE);
        if (sequence == __atomic_load_n(&control->sequence, __ATOMIC_RELAXED))
            return reading;
    }
}

/* Return the clock's index in `clock_ids`, or -1 if it is never skewed, such as CPU time. Coarse clocks map to the
   precise ones, which a rate change cannot move backwards. */
static int clock_index(clockid_t clock) {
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

static int ensure_attached(void) {
    if (__atomic_load_n(&attach_state, __ATOMIC_ACQUIRE) != ATTACH_FINISHED)
        attach();
    return control && __atomic_load_n(&attach_state, __ATOMIC_ACQUIRE) == ATTACH_FINISHED;
}

static int64_t skewed_time_ns(int clock) {
    if (!ensure_attached())
        return real_time_ns(clock_ids[clock]);
    struct reading reading = read_clock(clock);
    if (reading.skew_ns)
        __atomic_add_fetch(&control->skewed_reads, 1, __ATOMIC_RELAXED);
    return reading.real_ns + reading.skew_ns;
}

static struct timespec to_timespec(int64_t ns) {
    int64_t seconds = ns / SECOND - (ns % SECOND < 0);
    return (struct timespec){.tv_sec = seconds, .tv_nsec = ns - seconds * SECOND};
}

int clock_gettime(clockid_t clock, struct timespec *result) {
    int index = clock_index(clock);
    if (index < 0)
        return (int)libc_result(raw_syscall(SYS_clock_gettime, clock, (long)result, 0, 0, 0, 0));
    *result = to_timespec(skewed_time_ns(index));
    return 0;
}

/* Under another name in C, because glibc before 2.31 declares `zone` with another type. */
int time_of_day(struct timeval *result, void *zone) __asm__("gettimeofday");

int time_of_day(struct timeval *result, void *zone) {
    struct timespec now = to_timespec(skewed_time_ns(REALTIME));
    *result = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    if (zone)
        *(struct timezone *)zone = (struct timezone){0, 0};
    return 0;
}

time_t time(time_t *result) {
    time_t now = to_timespec(skewed_time_ns(REALTIME)).tv_sec;
    if (result)
        *result = now;
    return now;
}

int timespec_get(struct timespec *result, int base) {
    if (base != TIME_UTC)
        return 0;
    *result = to_timespec(skewed_time_ns(REALTIME));
    return base;
}

/* Deadlines */

/* Return the real time at which `clock`, at its current rate, will show `deadline`. */
static struct timespec to_real_deadline(clockid_t clock, const struct timespec *deadline) {
    int index = clock_index(clock);
    if (index < 0 || !ensure_attached() || deadline->tv_sec > INT64_MAX / SECOND - 1 || deadline->tv_sec < 0)
        return *deadline;
    struct reading reading = read_clock(index);
    int64_t real_deadline;
    int64_t remaining = deadline->tv_sec * SECOND + deadline->tv_nsec - reading.real_ns - reading.skew_ns;
    if (reading.rate && remaining > 0) {
        __int128 scaled = (__int128)remaining * SECOND / (SECOND + reading.rate);
        remaining = scaled > INT64_MAX ? INT64_MAX : (int64_t)scaled;
    }
    if (__builtin_add_overflow(reading.real_ns, remaining, &real_deadline))
        return *deadline;
    return to_timespec(real_deadline < 0 ? 0 : real_deadline);
}

/* A condition variable does not reveal its clock, so infer the clock from the size of the deadline. */
static clockid_t infer_clock(const struct timespec *deadline) {
    return deadline->tv_sec >= MIN_REALTIME / SECOND ? CLOCK_REALTIME : CLOCK_MONOTONIC;
}

/* Look up libc's own function. pthread_cond_timedwait has two versions, and dlsym may return the older one. */
static void *find_libc_symbol(void **cache, const char *name, const char *version) {
    void *symbol = __atomic_load_n(cache, __ATOMIC_ACQUIRE);
    if (!symbol) {
        symbol = version ? dlvsym(RTLD_NEXT, name, version) : NULL;
        if (!symbol)
            symbol = dlsym(RTLD_NEXT, name);
        __atomic_store_n(cache, symbol, __ATOMIC_RELEASE);
    }
    return symbol;
}

/* Declare `real`, a pointer to libc's version of the function. */
#define DECLARE_REAL(name, version) \
    static void *cache; \
    __typeof__(&name) real = (__typeof__(&name))find_libc_symbol(&cache, #name, version); \
    if (!real) \
        return ENOSYS;

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *request, struct timespec *remaining) {
    DECLARE_REAL(clock_nanosleep, NULL)
    if (!(flags & TIMER_ABSTIME))
        return real(clock, flags, request, remaining);
    struct timespec real_deadline = to_real_deadline(clock, request);
    return real(clock, flags, &real_deadline, remaining);
}

int pthread_cond_timedwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex,
                           const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_cond_timedwait, "GLIBC_2.3.2")
    struct timespec real_deadline = to_real_deadline(infer_clock(deadline), deadline);
    return real(condition, mutex, &real_deadline);
}

int pthread_mutex_timedlock(pthread_mutex_t *restrict mutex, const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_mutex_timedlock, NULL)
    struct timespec real_deadline = to_real_deadline(CLOCK_REALTIME, deadline);
    return real(mutex, &real_deadline);
}

int pthread_rwlock_timedrdlock(pthread_rwlock_t *restrict lock, const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_rwlock_timedrdlock, NULL)
    struct timespec real_deadline = to_real_deadline(CLOCK_REALTIME, deadline);
    return real(lock, &real_deadline);
}

int pthread_rwlock_timedwrlock(pthread_rwlock_t *restrict lock, const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_rwlock_timedwrlock, NULL)
    struct timespec real_deadline = to_real_deadline(CLOCK_REALTIME, deadline);
    return real(lock, &real_deadline);
}

/* C11 threads wait inside libc, bypassing the functions above. */

int cnd_timedwait(cnd_t *restrict condition, mtx_t *restrict mutex, const struct timespec *restrict deadline) {
    DECLARE_REAL(cnd_timedwait, NULL)
    struct timespec real_deadline = to_real_deadline(CLOCK_REALTIME, deadline);
    return real(condition, mutex, &real_deadline);
}

int mtx_timedlock(mtx_t *restrict mutex, const struct timespec *restrict deadline) {
    DECLARE_REAL(mtx_timedlock, NULL)
    struct timespec real_deadline = to_real_deadline(CLOCK_REALTIME, deadline);
    return real(mutex, &real_deadline);
}

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict deadline) {
    DECLARE_REAL(sem_timedwait, NULL)
    struct timespec real_deadline = to_real_deadline(CLOCK_REALTIME, deadline);
    return real(semaphore, &real_deadline);
}

int timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old) {
    DECLARE_REAL(timerfd_settime, NULL)
    /* A time of zero disarms the timer. */
    if (!(flags & TFD_TIMER_ABSTIME) || (!value->it_value.tv_sec && !value->it_value.tv_nsec))
        return real(fd, flags, value, old);
    struct itimerspec real_deadline = {value->it_interval,
                                       to_real_deadline(infer_clock(&value->it_value), &value->it_value)};
    return real(fd, flags, &real_deadline, old);
}

/* Timers on unskewed clocks, such as CPU time, keep their deadlines. */
#define MAX_UNSKEWED_TIMERS 64
static timer_t unskewed_timers[MAX_UNSKEWED_TIMERS];

/* Replace `from` with `to` in `unskewed_timers`, and return whether it was found. */
static int replace_timer_entry(timer_t from, timer_t to) {
    for (int i = 0; i < MAX_UNSKEWED_TIMERS; i++) {
        timer_t expected = from;
        if (__atomic_compare_exchange_n(&unskewed_timers[i], &expected, to, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
            return 1;
    }
    return 0;
}

/* A timer's entry in `unskewed_timers`. It is offset by 1, because 0 is a valid timer but marks a free slot. */
static timer_t timer_entry(timer_t timer) { return (timer_t)((uintptr_t)timer + 1); }

int timer_create(clockid_t clock, struct sigevent *restrict event, timer_t *restrict timer) {
    DECLARE_REAL(timer_create, TIMER_SYMBOL_VERSION)
    int failed = real(clock, event, timer);
    if (!failed && clock_index(clock) < 0)
        replace_timer_entry((timer_t)0, timer_entry(*timer));
    return failed;
}

int timer_delete(timer_t timer) {
    DECLARE_REAL(timer_delete, TIMER_SYMBOL_VERSION)
    replace_timer_entry(timer_entry(timer), (timer_t)0);
    return real(timer);
}

int timer_settime(timer_t timer, int flags, const struct itimerspec *restrict value, struct itimerspec *restrict old) {
    DECLARE_REAL(timer_settime, TIMER_SYMBOL_VERSION)
    /* Replacing an entry with itself tests whether the timer is unskewed. */
    if (!(flags & TIMER_ABSTIME) || (!value->it_value.tv_sec && !value->it_value.tv_nsec) ||
        replace_timer_entry(timer_entry(timer), timer_entry(timer)))
        return real(timer, flags, value, old);
    struct itimerspec real_deadline = {value->it_interval,
                                       to_real_deadline(infer_clock(&value->it_value), &value->it_value)};
    return real(timer, flags, &real_deadline, old);
}

#if __GLIBC_PREREQ(2, 30)

int pthread_cond_clockwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex, clockid_t clock,
                           const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_cond_clockwait, NULL)
    struct timespec real_deadline = to_real_deadline(clock, deadline);
    return real(condition, mutex, clock, &real_deadline);
}

int pthread_mutex_clocklock(pthread_mutex_t *restrict mutex, clockid_t clock,
                            const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_mutex_clocklock, NULL)
    struct timespec real_deadline = to_real_deadline(clock, deadline);
    return real(mutex, clock, &real_deadline);
}

int pthread_rwlock_clockrdlock(pthread_rwlock_t *restrict lock, clockid_t clock,
                               const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_rwlock_clockrdlock, NULL)
    struct timespec real_deadline = to_real_deadline(clock, deadline);
    return real(lock, clock, &real_deadline);
}

int pthread_rwlock_clockwrlock(pthread_rwlock_t *restrict lock, clockid_t clock,
                               const struct timespec *restrict deadline) {
    DECLARE_REAL(pthread_rwlock_clockwrlock, NULL)
    struct timespec real_deadline = to_real_deadline(clock, deadline);
    return real(lock, clock, &real_deadline);
}

int sem_clockwait(sem_t *restrict semaphore, clockid_t clock, const struct timespec *restrict deadline) {
    DECLARE_REAL(sem_clockwait, NULL)
    struct timespec real_deadline = to_real_deadline(clock, deadline);
    return real(semaphore, clock, &real_deadline);
}

#endif

#if CAN_OVERRIDE_SYSCALL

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
    va_list arguments;
    va_start(arguments, number);
    long arg1 = va_arg(arguments, long), arg2 = va_arg(arguments, long), arg3 = va_arg(arguments, long);
    long arg4 = va_arg(arguments, long), arg5 = va_arg(arguments, long), arg6 = va_arg(arguments, long);
    va_end(arguments);
    struct timespec real_deadline;
    switch (number) {
    case SYS_clock_gettime:
        return clock_gettime((clockid_t)arg1, (struct timespec *)arg2);
    case SYS_gettimeofday:
        return arg1 ? time_of_day((struct timeval *)arg1, (void *)arg2) : 0;
#ifdef SYS_time
    case SYS_time:
        return time((time_t *)arg1);
#endif
    case SYS_clock_nanosleep:
        if (arg2 & TIMER_ABSTIME && arg3) {
            real_deadline = to_real_deadline((clockid_t)arg1, (const struct timespec *)arg3);
            arg3 = (long)&real_deadline;
        }
        break;
    case SYS_futex:
        if (arg4 && clock_of_futex(arg2) >= 0) {
            real_deadline = to_real_deadline(clock_of_futex(arg2), (const struct timespec *)arg4);
            arg4 = (long)&real_deadline;
        }
        break;
    }
    return libc_result(raw_syscall(number, arg1, arg2, arg3, arg4, arg5, arg6));
}

#endif
