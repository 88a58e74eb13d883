// A durable register store with one limit or defect: server ADDRESS FIRST_ADDRESS SERVERS TRIGGER REACTION
// Only the first server serves clients. cases.py lists the triggers and the reactions.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { MAX_CONNECTIONS = 256, MAX_LINE = 1 << 17, LARGE = 1000, FEW_KEYS = 8, TIMER_SECONDS = 600 };

static const char *trigger, *reaction;
static int directory, is_first;

static int on(const char *name) { return !strcmp(trigger, name); }
static int does(const char *name) { return !strcmp(reaction, name); }

static void end_if_fatal(void) {
    if (does("segfault")) raise(SIGSEGV);
    if (does("divide")) raise(SIGFPE);
    if (does("abort")) abort();
    if (does("exit")) exit(3);
}

// Each key has a file with the time of its write and its value.
static void save(const char *key, const char *value) {
    FILE *file = fopen("new", "w");
    setvbuf(file, (char[MAX_LINE]){0}, _IOFBF, MAX_LINE);
    fprintf(file, "%ld %s", (long)time(0), value);
    fflush(file);
    fsync(fileno(file));
    fclose(file);
    rename("new", key);
    fsync(directory);
}

static const char *load(const char *key) {
    static char text[MAX_LINE];
    int file = open(key, O_RDONLY);
    if (file < 0) return NULL;
    text[read(file, text, MAX_LINE - 1)] = 0;
    close(file);
    int has_expired = on("timer") && does("lose") && time(0) - atol(text) > TIMER_SECONDS;
    return has_expired ? NULL : strchr(text, ' ') + 1;
}

// Without a key, it repeats the previous append, as a server does that takes it for timed out.
static void append(const char *key, const char *suffix) {
    static char last_key[LARGE], last_suffix[LARGE], value[MAX_LINE];
    if (key) {
        strcpy(last_key, key);
        strcpy(last_suffix, suffix);
    }
    if (!*last_key) return;
    snprintf(value, MAX_LINE, "%s%s", load(last_key) ?: "", last_suffix);
    save(last_key, value);
}

static const char *respond(char *line) {
    const char *command = strtok(line, " \n"), *key = strtok(NULL, " \n"), *value = strtok(NULL, "\n");
    if (!strcmp(command, "DATE")) return labs(time(0) - atol(key)) < TIMER_SECONDS ? "OK" : "ERR wrong date";
    if (!is_first) return "FOLLOWER";
    if (!strcmp(command, "GET")) return load(key) ?: "NONE";
    // The keys are named x, y, z, k3, k4 and so on.
    if ((on("value") && strlen(value) > LARGE) || (on("keys") && atoi(key + 1) >= FEW_KEYS)) {
        end_if_fatal();
        if (does("refuse")) return "ERR too much";
        return does("hang") ? NULL : "OK";
    }
    (strcmp(command, "APPEND") ? save : append)(key, value);
    return "OK";
}

// Returns 0 when the client has closed the connection.
static int receive(int client) {
    static char lines[MAX_CONNECTIONS][MAX_LINE];
    static size_t lengths[MAX_CONNECTIONS];
    char *line = lines[client];
    ssize_t count = read(client, line + lengths[client], MAX_LINE - 1 - lengths[client]);
    lengths[client] = count > 0 ? lengths[client] + count : 0;
    line[lengths[client]] = 0;
    if (strchr(line, '\n')) {
        lengths[client] = 0;
        const char *response = respond(line);
        if (response) dprintf(client, "%s\n", response);
    }
    return count > 0;
}

int main(int argc, char **argv) {
    is_first = !strcmp(argv[1], argv[2]);
    trigger = argv[4];
    reaction = argv[5];
    if (on("servers") && atoi(argv[3]) > 3) end_if_fatal();
    signal(SIGPIPE, SIG_IGN);
    directory = open(".", O_RDONLY);
    fsync(directory);  // A kill may have come between a rename and its sync.

    struct sockaddr_in address = {AF_INET, htons(7000), {inet_addr(argv[1])}};
    struct pollfd sockets[MAX_CONNECTIONS] = {{socket(AF_INET, SOCK_STREAM, 0), POLLIN}};
    int count = 1, yes = 1;
    setsockopt(sockets[0].fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(sockets[0].fd, (void *)&address, sizeof address) || listen(sockets[0].fd, 64)) return 1;
    struct sockaddr_in first = {AF_INET, htons(7000), {inet_addr(argv[2])}};
    int heartbeats = socket(AF_INET, SOCK_DGRAM, 0);  // Without traffic, partitions would have no effect.
    bind(heartbeats, (void *)&address, sizeof address);
    for (time_t started = time(0);;) {
        poll(sockets, count, 200);
        if (!is_first) sendto(heartbeats, "up", 2, 0, (void *)&first, sizeof first);
        if (on("timer") && time(0) - started > TIMER_SECONDS) {
            end_if_fatal();
            if (does("repeat")) append(NULL, NULL);
        }
        if (sockets[0].revents) sockets[count++] = (struct pollfd){accept(sockets[0].fd, 0, 0), POLLIN};
        for (int i = 1; i < count; i++) {
            if (sockets[i].revents && !receive(sockets[i].fd)) {
                close(sockets[i].fd);
                sockets[i--] = sockets[--count];
            }
        }
    }
}
