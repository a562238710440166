/* The least that a broker can do with produced bytes: receive, checksum, write to the page cache. No protocol.
 *
 *   floor MEGABYTES FILE [BYTES]
 *
 * It writes what one read has brought, up to 1 MiB; with BYTES no more than that at a time, as a broker does that writes each batch.
 * A sender and a receiver over loopback; prints the receiver's figures as one line of `name value` pairs.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <nmmintrin.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { CHUNK = 1 << 20 };

static void check(int ok, const char *what) {
    if (!ok) {
        perror(what);
        exit(1);
    }
}

static double seconds(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static double of(struct timeval t) { return (double)t.tv_sec + (double)t.tv_usec / 1e6; }

static void send_all(struct sockaddr_in to, long long bytes) {
    static char data[CHUNK];
    int sender = socket(AF_INET, SOCK_STREAM, 0);
    memset(data, 'v', sizeof data);
    check(connect(sender, (struct sockaddr *)&to, sizeof to) == 0, "connect");
    while (bytes > 0) {
        ssize_t sent = write(sender, data, bytes < CHUNK ? (size_t)bytes : CHUNK);
        check(sent > 0, "send");
        bytes -= sent;
    }
    exit(0);
}

int main(int count, char **argument) {
    static unsigned long long data[CHUNK / 8];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    struct rusage before, after;
    unsigned long long sum = 0;
    long long received = 0;
    ssize_t got;
    if (count != 3 && count != 4)
        return fprintf(stderr, "usage: floor MEGABYTES FILE [BYTES]\n"), 2;
    ssize_t most = count == 4 ? atol(argument[3]) : CHUNK;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    check(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 1) == 0, "listen");
    check(getsockname(listener, (struct sockaddr *)&address, &length) == 0, "getsockname");
    if (fork() == 0)
        send_all(address, atoll(argument[1]) * 1000000);
    int from = accept(listener, NULL, NULL), file = open(argument[2], O_CREAT | O_TRUNC | O_WRONLY, 0600);
    check(from >= 0 && file >= 0, "open");
    getrusage(RUSAGE_SELF, &before);
    double start = seconds();
    while ((got = read(from, data, CHUNK)) > 0) {
        for (ssize_t i = 0; i < got / 8; i++)
            sum = _mm_crc32_u64(sum, data[i]);
        for (ssize_t at = 0; at < got; at += most) {
            ssize_t size = got - at < most ? got - at : most;
            check(write(file, (char *)data + at, (size_t)size) == size, "write");
        }
        received += got;
    }
    double took = seconds() - start;
    getrusage(RUSAGE_SELF, &after);
    wait(NULL);
    double cpu = of(after.ru_utime) + of(after.ru_stime) - of(before.ru_utime) - of(before.ru_stime);
    printf("mb_per_second %.1f cpu_per_gb %.3f sum %llu\n", (double)received / 1e6 / took, cpu / ((double)received / 1e9), sum);
    return 0;
}
