/* Registers on a majority, with a thread for each client: store FLAW OWN_ADDRESS ADDRESSES

   Flaws:
       deadlock       the last server's checkpoints take two locks in the wrong order; its clients are still served
       long-silence   no request gets a response from 2 s to 14 s after the start
       brief-silence  no flaw: the same until 4 s
       never-done     a rebalancing ends only with a restart
       stays-drained  UNDRAIN does nothing
*/
#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

typedef struct { char key[32]; long counter, value; } Entry;

static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER, log_lock = PTHREAD_MUTEX_INITIALIZER;
static Entry table[256];
static struct sockaddr_in own, servers[8];
static int server_count, log_file, is_drained;
static double started_at, settles_at;
static const char *flaw;

static int has(const char *name) { return !strcmp(flaw, name); }
static int is_server(int index) { return own.sin_addr.s_addr == servers[index].sin_addr.s_addr; }
static int is_newer(Entry a, Entry b) { return a.counter != b.counter ? a.counter > b.counter : a.value > b.value; }

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static Entry *find(const char *key) {
    Entry *entry = table;
    while (entry->key[0] && strcmp(entry->key, key)) entry++;
    strcpy(entry->key, key);
    return entry;
}

static Entry apply(Entry offer) {
    pthread_mutex_lock(&table_lock);
    pthread_mutex_lock(&log_lock);
    Entry *entry = find(offer.key);
    if (is_newer(offer, *entry)) {
        if (write(log_file, &offer, sizeof offer) != sizeof offer || fsync(log_file)) exit(1);
        *entry = offer;
    }
    pthread_mutex_unlock(&log_lock);
    pthread_mutex_unlock(&table_lock);
    return *entry;
}

static void *replicate(void *link) {
    for (;;) {
        Entry entry;
        struct sockaddr sender;
        socklen_t size = sizeof sender;
        if (recvfrom((long)link, &entry, sizeof entry, 0, &sender, &size) != sizeof entry) continue;
        entry = apply(entry);
        sendto((long)link, &entry, sizeof entry, 0, &sender, size);
    }
}

static void *checkpoint(void *unused) {
    for (;; usleep(100000)) {
        pthread_mutex_lock(has("deadlock") ? &log_lock : &table_lock);
        pthread_mutex_lock(has("deadlock") ? &table_lock : &log_lock);
        pthread_mutex_unlock(&log_lock);
        pthread_mutex_unlock(&table_lock);
    }
}

/* Offers the entry to all servers, and replaces it with the newest one that a majority has. */
static int ask_majority(Entry *entry) {
    int link = socket(AF_INET, SOCK_DGRAM, 0), responses = 0;
    setsockopt(link, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 500000}, sizeof(struct timeval));
    for (int i = 0; i < server_count; i++) sendto(link, entry, sizeof *entry, 0, (void *)&servers[i], sizeof own);
    for (Entry theirs; 2 * responses <= server_count && recv(link, &theirs, sizeof theirs, 0) > 0; responses++)
        if (is_newer(theirs, *entry)) *entry = theirs;
    close(link);
    return 2 * responses > server_count;
}

static const char *respond(const char *line, char *buffer) {
    Entry entry = {0};
    char verb[16] = "";
    long value = 0;
    sscanf(line, "%15s %31s %ld", verb, entry.key, &value);
    if (!strcmp(verb, "STATUS")) return is_server(0) ? "LEADER\n" : "FOLLOWER\n";
    if (!strcmp(verb, "SETTLED")) return now() < settles_at ? "BUSY\n" : "OK\n";
    if (!strcmp(verb, "REBALANCE")) settles_at = now() + (has("never-done") ? 1e6 : 1);
    if (!strcmp(verb, "DRAIN")) is_drained = 1;
    if (!strcmp(verb, "UNDRAIN") && !has("stays-drained")) is_drained = 0;
    if (!entry.key[0]) return "OK\n";

    double age = now() - started_at;
    if (2 < age && age < (has("long-silence") ? 14 : has("brief-silence") ? 4 : 0)) return "";
    if (is_drained || !ask_majority(&entry)) return "BUSY\n";
    if (value) entry.counter++, entry.value = value;
    sprintf(buffer, "VALUE %ld\n", entry.value);
    const char *response = value ? "OK\n" : entry.value ? buffer : "NONE\n";
    return ask_majority(&entry) ? response : "UNKNOWN\n";
}

static void *serve(void *link) {
    FILE *input = fdopen((long)link, "r");
    for (char line[128], buffer[32]; fgets(line, sizeof line, input);) {
        const char *response = respond(line, buffer);
        send((long)link, response, strlen(response), MSG_NOSIGNAL);
    }
    fclose(input);
    return NULL;
}

static struct sockaddr_in address_of(const char *host) {
    return (struct sockaddr_in){AF_INET, htons(7000), {inet_addr(host)}};
}

static void spawn(void *(*function)(void *), long argument) {
    pthread_t thread;
    if (!pthread_create(&thread, NULL, function, (void *)argument)) pthread_detach(thread);
}

static long bound_socket(int type) {
    int link = socket(AF_INET, type, 0);
    setsockopt(link, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(link, (void *)&own, sizeof own)) exit(1);
    return link;
}

int main(int count, char **words) {
    flaw = words[1], own = address_of(words[2]), started_at = now();
    for (char *host = strtok(words[3], ","); host; host = strtok(NULL, ",")) servers[server_count++] = address_of(host);

    log_file = open("log", O_RDWR | O_CREAT | O_APPEND, 0600);
    off_t length = 0;
    for (Entry entry; read(log_file, &entry, sizeof entry) == sizeof entry && entry.value; length += sizeof entry)
        *find(entry.key) = entry;
    if (ftruncate(log_file, length) || fsync(log_file) || fsync(open(".", O_RDONLY))) return 1;

    spawn(replicate, bound_socket(SOCK_DGRAM));
    if (server_count > 1 && is_server(server_count - 1)) spawn(checkpoint, 0);
    int listener = bound_socket(SOCK_STREAM);
    if (listen(listener, 64)) return 1;
    for (;;) spawn(serve, accept(listener, NULL, NULL));
}
