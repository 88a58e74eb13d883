// A store in memory whose second thread crashes at the third write: crashing_store ADDRESS segfault|abort|exit
// Before that, a child process aborts, which is no crash.
#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static const char *ending;

static void compact(int writes) {
    if (!strcmp(ending, "segfault")) *(volatile int *)0 = writes;
    if (!strcmp(ending, "abort")) abort();
    exit(3);
}

static void *serve(void *socket) {
    static int writes;
    char line[100], key[50], value[50];
    for (FILE *client = fdopen((long)socket, "r"); fgets(line, sizeof line, client);) {
        int is_write = sscanf(line, "%*s %49s %49s", key, value) == 2;
        if (is_write) setenv(key, value, 1);
        if (is_write && ++writes == 1 && !fork()) abort();
        wait(NULL);
        if (is_write && writes == 3) compact(writes);
        dprintf((long)socket, "%s\n", is_write ? "OK" : getenv(key) ?: "NONE");
    }
    return NULL;
}

int main(int argc, char **argv) {
    ending = argv[2];
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    struct sockaddr_in address = {AF_INET, htons(7000), {inet_addr(argv[1])}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (pthread_t thread;;) pthread_create(&thread, NULL, serve, (void *)(long)accept(listener, 0, 0));
}
