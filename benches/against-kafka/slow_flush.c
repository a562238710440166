/* Makes each flush of a process take longer, as on a disk in a cloud. Flushes of different files still overlap.
 *
 *   gcc -shared -fPIC -DDELAY_MS=5 -o slow_flush.so slow_flush.c && LD_PRELOAD=./slow_flush.so PROGRAM
 */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int slowly(long call, int file) {
    struct timespec delay = {.tv_sec = DELAY_MS / 1000, .tv_nsec = DELAY_MS % 1000 * 1000000L};
    while (nanosleep(&delay, &delay))
        ;
    return (int)syscall(call, file);
}

int fsync(int file) {
    return slowly(SYS_fsync, file);
}

int fdatasync(int file) {
    return slowly(SYS_fdatasync, file);
}
