// Hazards that are specific to ARM64. The argument names a case of ../test_aarch64.py.
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static void counter(void) {
    unsigned long frequency, before, after;
    asm volatile("mrs %0, cntfrq_el0; mrs %1, cntvct_el0" : "=r"(frequency), "=r"(before));
    sleep(5);
    asm volatile("mrs %0, cntvct_el0" : "=r"(after));
    printf("%lu Hz, %lu ms\n", frequency, (after - before) * 1000 / frequency);
}

// Prints AT_HWCAP and AT_HWCAP2 from the stack, and then from the kernel's copy.
static void auxv(void) {
    const int pr_get_auxv = 0x41555856;
    printf("%lu %lu", getauxval(AT_HWCAP), getauxval(AT_HWCAP2));
    Elf64_auxv_t entries[64] = {0};
    if (prctl(pr_get_auxv, entries, sizeof entries, 0, 0) < 0)
        read(open("/proc/self/auxv", O_RDONLY), entries, sizeof entries);
    for (Elf64_auxv_t* entry = entries; entry->a_type; entry++)
        if (entry->a_type == AT_HWCAP || entry->a_type == AT_HWCAP2) printf(" %lu", entry->a_un.a_val);
}

static void signed_pointer(void) {
    unsigned long pointer;
    asm volatile("mov x30, 64; hint 24 /* paciaz */; mov %0, x30" : "=r"(pointer)::"x30");
    printf("%lu\n", pointer);
}

// Computes for long enough that the tracer looks for an idle loop. Being mistaken for one would take virtual time.
static void exclusive(void) {
    struct timespec before, after;
    long count = 0;
    clock_gettime(CLOCK_MONOTONIC, &before);
    for (long turn = 0; turn < 40000000; turn++)
        asm volatile("1: ldxr x9, %0; add x9, x9, 1; stxr w10, x9, %0; cbnz w10, 1b" : "+Q"(count)::"x9", "x10");
    clock_gettime(CLOCK_MONOTONIC, &after);
    printf("%ld in %ld ns\n", count, after.tv_nsec - before.tv_nsec);
}

// Makes a system call, and reports if it changes any register but x0.
static long checked_call(long number, long first, long second, long third) {
    register long x0 asm("x0") = first, x1 asm("x1") = second, x2 asm("x2") = third, x3 asm("x3") = 0;
    register long x7 asm("x7") = 77, x8 asm("x8") = number;
    asm volatile("svc 0" : "+r"(x0), "+r"(x1), "+r"(x2), "+r"(x3), "+r"(x7), "+r"(x8)::"memory");
    long result = x0;
    if (x1 != second || x2 != third || x3 != 0 || x7 != 77 || x8 != number) printf("call %ld clobbers\n", number);
    return result;
}

static void do_nothing(int signal) {}

// Signals interrupt ppoll and wait4, which then need x0 again. Translation replaces x0 in wait4 and chdir.
static void restart(void) {
    int ends[2];
    sigset_t none;
    pipe(ends);
    sigemptyset(&none);
    signal(SIGALRM, do_nothing);
    pid_t child = fork();
    if (!child) {
        sleep(1), kill(getppid(), SIGURG);
        sleep(1), write(ends[1], "x", 1);
        sleep(2), _exit(0);
    }
    printf("polled %d\n", ppoll(&(struct pollfd){ends[0], POLLIN}, 1, NULL, &none));
    alarm(1);
    printf("reaped %d\n", checked_call(SYS_wait4, child, 0, 0) == child);
    printf("entered %ld\n", checked_call(SYS_chdir, (long)"/tmp", 1, 2));
}

// Polls with the same arguments as Go's scheduler, until another process has had its turn.
static void busy_poll(void) {
    int ends[2], epoll = epoll_create1(0);
    struct epoll_event events[128];
    pipe(ends);
    epoll_ctl(epoll, EPOLL_CTL_ADD, ends[0], &(struct epoll_event){EPOLLIN});
    if (!fork()) usleep(1000), write(ends[1], "x", 1), _exit(0);
    while (epoll_wait(epoll, events, 128, 0) < 1) continue;
    puts("ready");
}

int main(int count, char** arguments) {
    const char* name = arguments[1];
    if (!strcmp(name, "counter")) counter();
    if (!strcmp(name, "auxv")) auxv();
    if (!strcmp(name, "signed pointer")) signed_pointer();
    if (!strcmp(name, "exclusive")) exclusive();
    if (!strcmp(name, "restart")) restart();
    if (!strcmp(name, "busy poll")) busy_poll();
}
