// A preloaded library that adds DELAY_MS to each fsync and fdatasync, as a network volume does.
//
// Only the calling thread waits, so the syncs of several threads overlap. The library does not see
// calls that bypass libc, or writes with O_SYNC.

#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int delayed(long call, int file) {
    struct timespec left = {DELAY_MS / 1000, DELAY_MS % 1000 * 1000000L};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
    return syscall(call, file);
}

int fsync(int file) { return delayed(SYS_fsync, file); }

int fdatasync(int file) { return delayed(SYS_fdatasync, file); }
