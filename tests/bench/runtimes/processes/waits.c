/* Waits in the way that is asked for until a clock shows ten milliseconds more; says if that was too early. */

#define _GNU_SOURCE
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

#define WAIT 10000000L

static int64_t now(clockid_t clock) {
    struct timespec at;
    clock_gettime(clock, &at);
    return at.tv_sec * 1000000000L + at.tv_nsec;
}

static struct timespec soon(clockid_t clock) {
    int64_t at = now(clock) + WAIT;
    return (struct timespec){at / 1000000000L, at % 1000000000L};
}

static void on_condition(clockid_t clock) {
    struct timespec at = soon(clock);
    mtx_t mutex;
    cnd_t condition;
    mtx_init(&mutex, mtx_timed);
    cnd_init(&condition);
    mtx_lock(&mutex);
    while (cnd_timedwait(&condition, &mutex, &at) != thrd_timedout)
        ;
}

static void on_mutex(clockid_t clock) {
    struct timespec at = soon(clock);
    mtx_t mutex;
    mtx_init(&mutex, mtx_timed);
    mtx_lock(&mutex);
    mtx_timedlock(&mutex, &at);
}

static void *hold(void *lock) {
    pthread_rwlock_wrlock(lock);
    return NULL;
}

static void to_read(clockid_t clock) {
    pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
    pthread_t other;
    pthread_create(&other, NULL, hold, &lock);
    pthread_join(other, NULL);
    struct timespec at = soon(clock);
    pthread_rwlock_clockrdlock(&lock, clock, &at);
}

static void to_write(clockid_t clock) {
    struct timespec at = soon(clock);
    pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
    pthread_rwlock_rdlock(&lock);
    pthread_rwlock_clockwrlock(&lock, clock, &at);
}

static void on_timer(clockid_t clock) {
    struct itimerspec at = {.it_value = soon(clock)};
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1};
    sigset_t awaited;
    struct timespec none = {0, 0};
    timer_t timer;
    sigemptyset(&awaited);
    sigaddset(&awaited, SIGUSR1);
    sigprocmask(SIG_BLOCK, &awaited, NULL);
    timer_create(clock, &event, &timer);
    timer_settime(timer, TIMER_ABSTIME, &at, NULL);
    while (sigtimedwait(&awaited, NULL, &none) < 0)
        ; /* busy, since the time of the processor passes only then */
    timer_delete(timer);
}

static void on_futex(clockid_t clock) {
    struct timespec at = soon(clock);
    int word = 0, how = FUTEX_WAIT_BITSET_PRIVATE | (clock == CLOCK_REALTIME ? FUTEX_CLOCK_REALTIME : 0);
    syscall(SYS_futex, &word, how, 0, &at, NULL, FUTEX_BITSET_MATCH_ANY);
}

static void asleep(clockid_t clock) {
    struct timespec at;
    syscall(SYS_clock_gettime, clock, &at);
    at.tv_nsec += WAIT;
    at.tv_sec += at.tv_nsec / 1000000000L;
    at.tv_nsec %= 1000000000L;
    syscall(SYS_clock_nanosleep, clock, TIMER_ABSTIME, &at, NULL);
}

static const struct {
    const char *name;
    void (*wait)(clockid_t);
    clockid_t clock;
} ways[] = {
    {"cnd_timedwait", on_condition, CLOCK_REALTIME},
    {"mtx_timedlock", on_mutex, CLOCK_REALTIME},
    {"clockrdlock", to_read, CLOCK_MONOTONIC},
    {"clockwrlock", to_write, CLOCK_REALTIME},
    {"timer", on_timer, CLOCK_MONOTONIC},
    {"timer of dates", on_timer, CLOCK_REALTIME},
    {"timer of the processor", on_timer, CLOCK_PROCESS_CPUTIME_ID},
    {"futex", on_futex, CLOCK_MONOTONIC},
    {"futex of dates", on_futex, CLOCK_REALTIME},
    {"syscall", asleep, CLOCK_MONOTONIC},
};

int main(int count, char **words) {
    for (size_t at = 0; count == 2 && at < sizeof ways / sizeof *ways; at++) {
        if (strcmp(ways[at].name, words[1]))
            continue;
        int64_t before = now(ways[at].clock);
        ways[at].wait(ways[at].clock);
        int64_t waited = now(ways[at].clock) - before;
        puts(waited < WAIT ? "too early" : "in time");
        return 0;
    }
    return 1;
}
