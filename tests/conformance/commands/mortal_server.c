// A store of registers that ends in one phase of a run: mortal_server ADDRESS PHASE ENDING IS_JOINING
// test_exits.py lists the phases and the endings. The stop signal is SIGUSR1.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static const char *phase, *ending;
static volatile sig_atomic_t must_stop;
static sigjmp_buf recovery;

static int ends_by(const char *name) { return !strcmp(ending, name); }
static int creates(const char *file) { return !close(open(file, O_CREAT | O_EXCL, 0600)); }
static void on_stop_signal(int number) { must_stop = 1; }
static void on_fault(int number) { siglongjmp(recovery, 1); }

static void print_stack(void) {
    fputs("panic: closed twice\n\ngoroutine 1 [running]:\nmain.flush()\n\t/src/store.go:42 +0x1d\n", stderr);
}

static void end(void) {
    if (ends_by("segfault")) *(volatile int *)0 = 1;
    if (ends_by("divide")) raise(SIGFPE);
    if (ends_by("illegal")) raise(SIGILL);
    if (ends_by("abort")) abort();
    if (ends_by("exit")) exit(3);
    while (ends_by("hang")) pause();
    if (ends_by("panic")) {
        print_stack();
        exit(2);
    }
    if (ends_by("recover") && !sigsetjmp(recovery, 1)) {  // as the JVM and Go do after a null pointer
        signal(SIGSEGV, on_fault);
        *(volatile int *)0 = 1;
    }
}

// The server ends only once, so that the run can continue after its restart.
static void reach(const char *name) {
    int is_in_child = !strncmp(phase, "child-", strlen("child-"));
    if (strcmp(phase + (is_in_child ? strlen("child-") : 0), name) || !creates("reached")) return;
    fprintf(stderr, "reached %s\n", phase);
    if (!is_in_child) return end();
    if (!fork()) {
        end();
        _exit(0);
    }
    wait(NULL);
}

// A request is `PHASE KEY [VALUE]`. It writes the value, if there is one, and returns the key's value.
static void serve(int client) {
    char request[128] = "", name[64] = "", key[64] = "", value[64] = "";
    if (read(client, request, sizeof request - 1) > 0) {
        if (sscanf(request, "%63s %63s %63s", name, key, value) == 3) setenv(key, value, 1);
        reach(name);
        dprintf(client, "%s", getenv(key) ?: "none");
        if (!strcmp(name, "differences")) reach("close");
    }
    close(client);
}

int main(int argc, char **argv) {
    phase = argv[2];
    ending = argv[3];
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    signal(SIGPIPE, SIG_IGN);
    signal(SIGUSR1, on_stop_signal);
    if (!access("flushing", F_OK)) return 1;  // The previous shutdown was cut short.
    reach(atoi(argv[4]) ? "join" : creates("started") ? "start" : "restart");

    struct sockaddr_in address = {AF_INET, htons(7000), {inet_addr(argv[1])}};
    struct pollfd listener = {socket(AF_INET, SOCK_STREAM, 0), POLLIN};
    setsockopt(listener.fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener.fd, (void *)&address, sizeof address) || listen(listener.fd, 64)) return 1;
    if (ends_by("exit") && !strcmp(phase, "stop")) fputs("KeyError: 'x'\n  at load (/src/store.js:7)\n", stderr);
    while (!must_stop)
        if (poll(&listener, 1, 200) > 0) serve(accept(listener.fd, 0, 0));
    reach("stop");
    if (ends_by("linger") && creates("flushing")) {
        sleep(2);
        unlink("flushing");
    }
}
