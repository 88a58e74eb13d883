/* A driver in C for the register server of the tests. It connects and asks in a thread of its own. */
#include <arpa/inet.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct request {
    const char *address;
    int port;
    const char *line;
    char *answer;
    long length;
};

static void *carry_out(void *given) {
    struct request *request = given;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(request->port)};
    inet_pton(AF_INET, request->address, &to.sin_addr);
    int end = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(end, (struct sockaddr *)&to, sizeof to) == 0 && write(end, request->line, strlen(request->line)) > 0)
        request->length = read(end, request->answer, 255);
    close(end);
    return NULL;
}

/* Waits without a time limit. Returns the length of the answer, or less than 1 if there is none. */
long ask(const char *address, int port, const char *line, char *answer) {
    struct request request = {address, port, line, answer, -1};
    pthread_t thread;
    pthread_create(&thread, NULL, carry_out, &request);
    pthread_join(thread, NULL);
    return request.length;
}
