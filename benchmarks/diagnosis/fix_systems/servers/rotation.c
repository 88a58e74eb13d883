/* One server that periodically starts a new log segment.
 * Bug: it acknowledges writes to a segment that still has its temporary name, so a crash can lose them. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { ROTATE_MS = 600, PUBLISH_DELAY_MS = 80, MAX_KEYS = 1024, MAX_LINKS = 256 };

typedef struct { char key[64], value[64]; } Record;

static Record records[MAX_KEYS];
static int segment = -1, segments;

static long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* The key's record, or the first unused one. */
static Record *find(const char *key) {
    Record *record = records;
    while (record->key[0] && strcmp(record->key, key)) record++;
    return record;
}

static void sync_directory(void) {
    int directory = open(".", O_RDONLY);
    fsync(directory);
    close(directory);
}

static const char *next_name(void) {
    static char name[32];
    snprintf(name, sizeof name, "segment-%d", segments);
    return name;
}

static void rotate(void) {
    close(segment);
    segment = open("incoming", O_WRONLY | O_CREAT | O_TRUNC, 0644);
}

/* Give the new segment its final name, which recovery looks for. */
static void publish(void) {
    if (rename("incoming", next_name())) return;
    segments++;
    sync_directory();
}

static void recover(void) {
    Record record;
    for (int file; (file = open(next_name(), O_RDONLY)) >= 0; segments++) {
        while (read(file, &record, sizeof record) == sizeof record && record.value[0]) *find(record.key) = record;
        fsync(file);
        close(file);
    }
}

/* Respond to one request, which is short enough to arrive whole. Return 0 if the connection has ended. */
static int serve(int link) {
    char line[256] = "";
    Record record = {0};
    if (read(link, line, sizeof line - 1) <= 0) return 0;
    if (sscanf(line, "GET %63s", record.key) == 1) {
        Record *found = find(record.key);
        return dprintf(link, "%s\n", found->key[0] ? found->value : "NONE") > 0;
    }
    if (sscanf(line, "SET %63s %63s", record.key, record.value) != 2) return 0;
    if (write(segment, &record, sizeof record) != sizeof record || fsync(segment)) _exit(1);
    *find(record.key) = record;
    return dprintf(link, "OK\n") > 0;
}

int main(int argc, char **argv) {
    if (argc != 2) return 2;
    signal(SIGPIPE, SIG_IGN);
    recover();
    rotate();
    publish();

    struct sockaddr_in address = {AF_INET, htons(7000), {inet_addr(argv[1])}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1, count = 1, published = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    struct pollfd links[MAX_LINKS] = {{listener, POLLIN}};

    for (long due = now_ms() + ROTATE_MS;;) {
        long remaining = due - now_ms();
        if (remaining <= 0) {
            if (published) rotate();
            else publish();
            published = !published;
            due = now_ms() + (published ? ROTATE_MS : PUBLISH_DELAY_MS);
        } else if (poll(links, count, remaining) > 0) {
            for (int i = count - 1; i > 0; i--) {
                if (links[i].revents && !serve(links[i].fd)) {
                    close(links[i].fd);
                    links[i] = links[--count];
                }
            }
            if (links[0].revents && count < MAX_LINKS) links[count++] = (struct pollfd){accept(listener, 0, 0), POLLIN};
        }
    }
}
