/* Registers with a thread for each client. Unless it is mended, compare-and-set lets go of its lock halfway. */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static long value;
static const char *code;

static long swap(long old, long new) {
    pthread_mutex_lock(&lock);
    long seen = value;
    if (code[0] == 'r' || code[0] == 'c') {
        pthread_mutex_unlock(&lock);
        pthread_mutex_lock(&lock);
    }
    if (code[0] == 'c' && seen != value) abort();
    if (new && (old < 0 || seen == old)) value = new;
    pthread_mutex_unlock(&lock);
    return seen;
}

/* The code `twofold` crashes if a request comes while both a reader and a writer are between their two steps. */
static int readers, writers;

static void enter_reader(void) {
    pthread_mutex_lock(&lock);
    readers++;
    pthread_mutex_unlock(&lock);
    readers--;
}

static void enter_writer(void) {
    pthread_mutex_lock(&lock);
    writers++;
    pthread_mutex_unlock(&lock);
    writers--;
}

static void *serve(void *link) {
    FILE *input = fdopen((long)link, "r");
    for (long old, new; fscanf(input, "%ld %ld", &old, &new) == 2;) {
        char reply[32];
        if (readers && writers) abort();
        if (code[0] == 't') (new ? enter_writer : enter_reader)();
        send((long)link, reply, sprintf(reply, "%ld\n", swap(old, new)), MSG_NOSIGNAL);
    }
    fclose(input);
    return NULL;
}

int main(int count, char **words) {
    struct sockaddr_in address = {AF_INET, htons(7000), {inet_addr(words[1])}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    code = words[2];
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (pthread_t thread;; pthread_detach(thread))
        pthread_create(&thread, NULL, serve, (void *)(long)accept(listener, NULL, NULL));
}
