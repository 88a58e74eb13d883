/* A store with one process per connection, and a link per key. Usage: failing_handlers ADDRESS BUG
   The process that serves a write of the value 10 has the bug, after it has responded. */
#include <arpa/inet.h>
#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static void fail(const char *bug) {
    assert(strcmp(bug, "assert"));
    if (!strcmp(bug, "abort")) abort();
    if (!strcmp(bug, "double-free")) {
        char *volatile block = malloc(8);
        free(block);
        free(block);
    }
    if (!strcmp(bug, "aborted-worker")) {
        pid_t worker = fork();
        if (!worker) for (;;) pause();
        kill(worker, SIGABRT);
    }
}

static void serve(int client, const char *bug) {
    FILE *input = fdopen(client, "r");
    char line[256], key[64], value[64], link[160];
    while (fgets(line, sizeof line, input)) {
        if (sscanf(line, "SET %63s %63s", key, value) == 2) {
            sprintf(link, "%s.%s", key, value);
            if (symlink(value, link) || rename(link, key)) return;
            dprintf(client, "OK\n");
            if (!strcmp(value, "10")) fail(bug);
        } else if (sscanf(line, "GET %63s", key) == 1) {
            int size = readlink(key, value, sizeof value);
            dprintf(client, "%.*s\n", size < 0 ? 4 : size, size < 0 ? "NONE" : value);
        }
    }
}

int main(int count, char **arguments) {
    struct sockaddr_in address = {AF_INET, htons(7000), {inet_addr(arguments[1])}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    signal(SIGCHLD, SIG_IGN);
    for (;;) {
        int client = accept(listener, 0, 0);
        if (client >= 0 && !fork()) {
            serve(client, arguments[2]);
            _exit(0);
        }
        close(client);
    }
}
