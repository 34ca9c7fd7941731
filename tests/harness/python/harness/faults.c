// A preloaded library that fills disks and cuts links, as a file that faults.py writes tells it.
//
// Every process maps that file, so a call costs a few loads while no fault is on. Calls that
// bypass libc, and writes through mmap or stdio, are not seen.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define SLOTS 16
#define NEXT(name) ({ \
    static __typeof__(name) *_Atomic next; \
    next ? next : (next = dlsym(RTLD_NEXT, #name)); \
})

// faults.py has the same layout.
struct disk { _Atomic int on, calls_left; char folder[1024]; };
struct cut { _Atomic int on, pid, spared_port; };
static struct { struct disk disks[SLOTS]; struct cut cuts[SLOTS]; } none, *control = &none;

__attribute__((constructor)) static void map_control(void) {
    const char *path = getenv("HARNESS_FAULTS");
    int fd = path ? open(path, O_RDWR) : -1;
    if (fd < 0) return;
    void *mapped = mmap(NULL, sizeof none, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped != MAP_FAILED) control = mapped;
    close(fd);
}

static bool any_disk(void) {
    for (int i = 0; i < SLOTS; i++)
        if (control->disks[i].on) return true;
    return false;
}

// Counts one allocation at this absolute path.
static bool is_full(const char *path) {
    for (struct disk *disk = control->disks; disk < control->disks + SLOTS; disk++) {
        if (!disk->on) continue;
        size_t length = strlen(disk->folder);
        if (strncmp(path, disk->folder, length) || (path[length] && path[length] != '/')) continue;
        if (disk->calls_left-- > 0) continue;
        errno = ENOSPC;
        return true;
    }
    return false;
}

static bool cannot_create(int folder, const char *name) {
    if (!any_disk() || !faccessat(folder, name, F_OK, 0)) return false;
    char path[2 * PATH_MAX], real[2 * PATH_MAX];
    if (name[0] == '/') snprintf(path, sizeof path, "/%s", name);
    else if (folder == AT_FDCWD) snprintf(path, sizeof path, "./%s", name);
    else snprintf(path, sizeof path, "/proc/self/fd/%d/%s", folder, name);
    char *last = strrchr(path, '/');
    *last = 0;
    return realpath(path, real) && is_full(strncat(strcat(real, "/"), last + 1, NAME_MAX));
}

// Overwriting needs no room. An offset of -1 stands for the file's position.
static bool cannot_grow(int fd, off64_t offset, size_t bytes) {
    struct stat file;
    if (!any_disk() || !bytes || fstat(fd, &file) || !S_ISREG(file.st_mode)) return false;
    if (offset < 0) offset = fcntl(fd, F_GETFL) & O_APPEND ? file.st_size : lseek(fd, 0, SEEK_CUR);
    if (offset + bytes <= (size_t)file.st_size) return false;
    char link[32], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && is_full(path);
}

// The connection ends, because epoll would not report again the bytes that were only held back.
static bool is_cut(int fd) {
    for (struct cut *cut = control->cuts; cut < control->cuts + SLOTS; cut++) {
        if (!cut->on || cut->pid != getpid()) continue;
        // IPv4 has its port at the same offset.
        struct sockaddr_in6 own;
        socklen_t size = sizeof own;
        if (getsockname(fd, &own, &size)) return false;
        if (own.sin6_family != AF_INET && own.sin6_family != AF_INET6) return false;
        if (ntohs(own.sin6_port) == cut->spared_port) return false;
        shutdown(fd, SHUT_RDWR);
        errno = ENETUNREACH;
        return true;
    }
    return false;
}

static size_t total(const struct iovec *parts, int count) {
    size_t bytes = 0;
    while (count-- > 0) bytes += parts[count].iov_len;
    return bytes;
}

#define WRAP(type, name, parameters, arguments, fails) \
    type name parameters { return (fails) ? -1 : NEXT(name) arguments; }

#define WRAP_OPEN(name, parameters, arguments, folder) \
    int name parameters { \
        va_list rest; \
        va_start(rest, flags); \
        int mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, int) : 0; \
        va_end(rest); \
        return flags & O_CREAT && cannot_create(folder, path) ? -1 : NEXT(name) arguments; \
    }

WRAP_OPEN(open, (const char *path, int flags, ...), (path, flags, mode), AT_FDCWD)
WRAP_OPEN(open64, (const char *path, int flags, ...), (path, flags, mode), AT_FDCWD)
WRAP_OPEN(openat64, (int at, const char *path, int flags, ...), (at, path, flags, mode), at)
WRAP(int, mkdir, (const char *path, mode_t mode), (path, mode), cannot_create(AT_FDCWD, path))
WRAP(int, fallocate64, (int fd, int mode, off64_t at, off64_t n), (fd, mode, at, n),
     cannot_grow(fd, at, n))
WRAP(ssize_t, pwrite64, (int fd, const void *data, size_t n, off64_t at), (fd, data, n, at),
     cannot_grow(fd, at, n))
WRAP(ssize_t, copy_file_range, (int in, off64_t *from, int fd, off64_t *at, size_t n, unsigned how),
     (in, from, fd, at, n, how), cannot_grow(fd, at ? *at : -1, n))
WRAP(ssize_t, write, (int fd, const void *data, size_t n), (fd, data, n),
     is_cut(fd) || cannot_grow(fd, -1, n))
WRAP(ssize_t, writev, (int fd, const struct iovec *parts, int n), (fd, parts, n),
     is_cut(fd) || cannot_grow(fd, -1, total(parts, n)))
WRAP(int, connect, (int fd, __CONST_SOCKADDR_ARG to, socklen_t n), (fd, to, n), is_cut(fd))
WRAP(ssize_t, send, (int fd, const void *data, size_t n, int how), (fd, data, n, how), is_cut(fd))
WRAP(ssize_t, sendmsg, (int fd, const struct msghdr *data, int how), (fd, data, how), is_cut(fd))

// A blocking call may have begun before the cut, so the check follows it.
#define WRAP_RECEIVE(name, parameters, arguments) \
    ssize_t name parameters { \
        ssize_t bytes = NEXT(name) arguments; \
        return bytes > 0 && is_cut(fd) ? -1 : bytes; \
    }

WRAP_RECEIVE(read, (int fd, void *data, size_t n), (fd, data, n))
WRAP_RECEIVE(readv, (int fd, const struct iovec *parts, int n), (fd, parts, n))
WRAP_RECEIVE(recv, (int fd, void *data, size_t n, int how), (fd, data, n, how))
WRAP_RECEIVE(recvmsg, (int fd, struct msghdr *data, int how), (fd, data, how))
