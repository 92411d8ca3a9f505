/* Preloaded into a node to make its syncs slow. See sync_delay.rs. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static volatile struct {
    uint64_t sync_ms;
    uint64_t delayed_syncs;
} *control;

__attribute__((constructor)) static void map_control_file(void) {
    const char *path = getenv("CHAOS_SYNC_CONTROL");
    int file = path ? open(path, O_RDWR) : -1;
    if (file < 0) return;

    void *mapped = mmap(0, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped != MAP_FAILED) control = mapped;
    close(file);
}

/* Syncs, and then waits for the rest of the time that a sync should take. */
static int slow_sync(long call, int file) {
    uint64_t sync_ms = control ? control->sync_ms : 0;
    if (!sync_ms) return syscall(call, file);
    __sync_fetch_and_add(&control->delayed_syncs, 1);

    struct timespec end;
    clock_gettime(CLOCK_MONOTONIC, &end);
    uint64_t nanoseconds = end.tv_nsec + sync_ms * 1000000;
    end.tv_sec += nanoseconds / 1000000000;
    end.tv_nsec = nanoseconds % 1000000000;

    int result = syscall(call, file);
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, 0) == EINTR) {}
    return result;
}

int fsync(int file) { return slow_sync(SYS_fsync, file); }
int fdatasync(int file) { return slow_sync(SYS_fdatasync, file); }
