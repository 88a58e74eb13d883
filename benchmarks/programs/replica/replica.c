// A key-value server that never replicates, with an event loop: replica ADDRESS
#include <arpa/inet.h>
#include <poll.h>
#include <search.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { MAX_SOCKETS = 100 };

static void set(int connection, char *key, char *value) {
    ENTRY *entry = hsearch((ENTRY){strdup(key)}, ENTER);
    entry->data = strdup(value);  // write
    dprintf(connection, "ok\n");
}

static void get(int connection, char *key) {
    ENTRY *entry = hsearch((ENTRY){key}, FIND);
    if (entry)
        dprintf(connection, "%s\n", (char *)entry->data);  // hit
    else
        dprintf(connection, "none\n");  // miss
}

static void serve(struct pollfd *client) {
    char line[200] = "", key[50], value[50];
    if (read(client->fd, line, sizeof line - 1) <= 0)
        client->fd = -1;
    else if (sscanf(line, "%*s %49s %49s", key, value) == 2)
        set(client->fd, key, value);
    else
        get(client->fd, key);
}

int main(int count, char **arguments) {
    struct sockaddr_in address = {AF_INET, htons(7000), {inet_addr(arguments[1])}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), used = 1;
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 16)) return 1;
    struct pollfd sockets[MAX_SOCKETS] = {{listener, POLLIN}};
    hcreate(1000);
    while (used < MAX_SOCKETS) {
        poll(sockets, used, -1);
        for (int index = 1; index < used; index++)
            if (sockets[index].revents) serve(&sockets[index]);
        if (sockets[0].revents) sockets[used++] = (struct pollfd){accept(listener, NULL, NULL), POLLIN};
    }
}
