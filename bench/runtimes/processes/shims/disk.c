/* An LD_PRELOAD library that makes a program's file I/O fail, as set in a control file (disk.py).

   It affects only libc calls on regular files below one directory. libc's internal writes (stdio buffers), writes to
   mapped memory and io_uring bypass it. */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define CONTROL_PATH_VARIABLE "SPLITBRAIN_DISK"

/* The fault codes of disk.py. A skipped sync lies: it reports success. */
enum { NO_FAULT, IO_ERROR, SKIPPED_SYNC, DISK_FULL, SHORT_WRITE };

struct control {
    uint32_t sync_fault, write_fault; /* the fault for each: a value of the enum above */
    uint64_t sync_rate, write_rate; /* probabilities, scaled by 2^32 */
    uint64_t seed;
    uint64_t draws; /* the number of calls that were eligible to fail */
    uint64_t attached; /* how many processes have opened this file */
    uint64_t syncs_failed, syncs_lied, writes_failed, writes_full, writes_short;
    char directory[4096]; /* ends with a slash */
};

static struct control *control;

/* These are null until `attach` has run, and other libraries' constructors may write before that. */
static ssize_t (*real_write)(int, const void *, size_t);
static ssize_t (*real_pwrite)(int, const void *, size_t, off_t);
static ssize_t (*real_writev)(int, const struct iovec *, int);
static ssize_t (*real_pwritev)(int, const struct iovec *, int, off_t);
static ssize_t (*real_pwritev2)(int, const struct iovec *, int, off_t, int);
static int (*real_fsync)(int);
static int (*real_fdatasync)(int);
static int (*real_fallocate)(int, int, off_t, off_t);
static int (*real_posix_fallocate)(int, off_t, off_t);

#define RESOLVE_REAL(name) real_##name = (__typeof__(real_##name))dlsym(RTLD_NEXT, #name)

__attribute__((constructor)) static void attach(void) {
    RESOLVE_REAL(write);
    RESOLVE_REAL(pwrite);
    RESOLVE_REAL(writev);
    RESOLVE_REAL(pwritev);
    RESOLVE_REAL(pwritev2);
    RESOLVE_REAL(fsync);
    RESOLVE_REAL(fdatasync);
    RESOLVE_REAL(fallocate);
    RESOLVE_REAL(posix_fallocate);
    const char *path = getenv(CONTROL_PATH_VARIABLE);
    if (!path)
        return;
    int fd = open(path, O_RDWR | O_CLOEXEC);
    void *page = MAP_FAILED;
    if (fd >= 0) {
        page = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        close(fd);
    }
    if (page == MAP_FAILED) {
        dprintf(2, "splitbrain's disk shim cannot open its control file, so disk faults are disabled: %s\n", path);
        return;
    }
    __atomic_add_fetch(&((struct control *)page)->attached, 1, __ATOMIC_RELAXED);
    __atomic_store_n(&control, page, __ATOMIC_RELEASE);
}

static void increment(uint64_t *counter) { __atomic_add_fetch(counter, 1, __ATOMIC_RELAXED); }

/* Return whether this call fails, by a hash of its number (splitmix64; Steele, Lea, Flood 2014). */
static int draw_fault(uint64_t rate) {
    uint64_t z = control->seed + __atomic_fetch_add(&control->draws, 1, __ATOMIC_RELAXED) * 0x9e3779b97f4a7c15u;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return ((z ^ (z >> 31)) >> 32) < rate;
}

#define PROC_FD "/proc/self/fd/"

/* Return whether this is a regular file below the directory. It avoids snprintf, which is not async-signal-safe. */
static int is_in_directory(int fd) {
    char link[32] = PROC_FD, path[sizeof control->directory], digits[12];
    struct stat status;
    int saved_errno = errno, length = 0;
    if (fd < 0 || fstat(fd, &status) || !S_ISREG(status.st_mode)) {
        errno = saved_errno;
        return 0;
    }
    for (int rest = fd; rest || !length; rest /= 10)
        digits[length++] = (char)('0' + rest % 10);
    for (int i = 0; i < length; i++)
        link[(int)sizeof PROC_FD - 1 + i] = digits[length - 1 - i];
    ssize_t size = readlink(link, path, sizeof path);
    errno = saved_errno;
    size_t prefix_length = strnlen(control->directory, sizeof control->directory);
    return size >= (ssize_t)prefix_length && !memcmp(path, control->directory, prefix_length);
}

/* Return the fault to apply to this call: `*setting` or NO_FAULT. */
static unsigned choose_fault(const uint32_t *setting, const uint64_t *rate, int fd) {
    unsigned fault = __atomic_load_n(setting, __ATOMIC_ACQUIRE);
    return fault != NO_FAULT && is_in_directory(fd) && draw_fault(__atomic_load_n(rate, __ATOMIC_RELAXED)) ? fault
                                                                                                           : NO_FAULT;
}

/* Return whether a fault replaces the sync. If so, set `*result`. */
static int intercept_sync(int fd, int *result) {
    if (!control)
        return 0;
    switch (choose_fault(&control->sync_fault, &control->sync_rate, fd)) {
    case IO_ERROR:
        increment(&control->syncs_failed);
        errno = EIO;
        *result = -1;
        return 1;
    case SKIPPED_SYNC:
        increment(&control->syncs_lied);
        *result = 0;
        return 1;
    default:
        return 0;
    }
}

/* Return whether a write fails. For a short write, halve `*size` unless it is a single byte. */
static int write_fails(int fd, size_t *size) {
    if (!control)
        return 0;
    switch (choose_fault(&control->write_fault, &control->write_rate, fd)) {
    case IO_ERROR:
        increment(&control->writes_failed);
        errno = EIO;
        return 1;
    case DISK_FULL:
        increment(&control->writes_full);
        errno = ENOSPC;
        return 1;
    case SHORT_WRITE:
        if (*size > 1) {
            increment(&control->writes_short);
            *size /= 2;
        }
        return 0;
    default:
        return 0;
    }
}

ssize_t write(int fd, const void *buffer, size_t size) {
    if (write_fails(fd, &size))
        return -1;
    return real_write ? real_write(fd, buffer, size) : syscall(SYS_write, fd, buffer, size);
}

ssize_t pwrite(int fd, const void *buffer, size_t size, off_t offset) {
    if (write_fails(fd, &size))
        return -1;
    return real_pwrite ? real_pwrite(fd, buffer, size, offset) : syscall(SYS_pwrite64, fd, buffer, size, offset);
}

ssize_t pwrite64(int fd, const void *buffer, size_t size, off_t offset) { return pwrite(fd, buffer, size, offset); }

/* The data of a short vectored write: the first nonempty buffer, or half of it if it is the only one. */
static struct iovec short_write_buffer(const struct iovec *iov, int iovcnt, size_t total) {
    struct iovec first = {NULL, 0};
    for (int i = 0; i < iovcnt && !first.iov_len; i++)
        first = iov[i];
    if (first.iov_len == total)
        first.iov_len /= 2;
    return first;
}

static size_t total_size(const struct iovec *iov, int iovcnt) {
    size_t total = 0;
    for (int i = 0; i < iovcnt; i++)
        total += iov[i].iov_len;
    return total;
}

ssize_t writev(int fd, const struct iovec *iov, int iovcnt) {
    size_t total = total_size(iov, iovcnt), size = total;
    if (write_fails(fd, &size))
        return -1;
    if (size < total) {
        struct iovec first = short_write_buffer(iov, iovcnt, total);
        return syscall(SYS_write, fd, first.iov_base, first.iov_len);
    }
    return real_writev ? real_writev(fd, iov, iovcnt) : syscall(SYS_writev, fd, iov, iovcnt);
}

/* An offset of -1 means the current file position. */
ssize_t pwritev2(int fd, const struct iovec *iov, int iovcnt, off_t offset, int flags) {
    size_t total = total_size(iov, iovcnt), size = total;
    if (write_fails(fd, &size))
        return -1;
    if (size < total) {
        struct iovec first = short_write_buffer(iov, iovcnt, total);
        return offset == -1 ? syscall(SYS_write, fd, first.iov_base, first.iov_len)
                            : syscall(SYS_pwrite64, fd, first.iov_base, first.iov_len, offset);
    }
    if (flags || offset == -1) {
        if (real_pwritev2)
            return real_pwritev2(fd, iov, iovcnt, offset, flags);
        errno = ENOSYS;
        return -1;
    }
    if (real_pwritev)
        return real_pwritev(fd, iov, iovcnt, offset);
    errno = ENOSYS;
    return -1;
}

ssize_t pwritev64v2(int fd, const struct iovec *iov, int iovcnt, off_t offset, int flags) {
    return pwritev2(fd, iov, iovcnt, offset, flags);
}

ssize_t pwritev(int fd, const struct iovec *iov, int iovcnt, off_t offset) {
    if (offset < 0) {
        errno = EINVAL;
        return -1;
    }
    return pwritev2(fd, iov, iovcnt, offset, 0);
}

ssize_t pwritev64(int fd, const struct iovec *iov, int iovcnt, off_t offset) {
    return pwritev(fd, iov, iovcnt, offset);
}

int fsync(int fd) {
    int result;
    if (intercept_sync(fd, &result))
        return result;
    return real_fsync ? real_fsync(fd) : (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd) {
    int result;
    if (intercept_sync(fd, &result))
        return result;
    return real_fdatasync ? real_fdatasync(fd) : (int)syscall(SYS_fdatasync, fd);
}

/* Reserving space writes nothing, so only a full disk makes it fail. */
static int is_disk_full(int fd) {
    if (!control || choose_fault(&control->write_fault, &control->write_rate, fd) != DISK_FULL)
        return 0;
    increment(&control->writes_full);
    return 1;
}

int fallocate(int fd, int mode, off_t offset, off_t size) {
    /* Other modes, such as punching a hole, are passed through. */
    if (!(mode & ~FALLOC_FL_KEEP_SIZE) && is_disk_full(fd)) {
        errno = ENOSPC;
        return -1;
    }
    return real_fallocate ? real_fallocate(fd, mode, offset, size)
                          : (int)syscall(SYS_fallocate, fd, mode, offset, size);
}

int fallocate64(int fd, int mode, off_t offset, off_t size) { return fallocate(fd, mode, offset, size); }

int posix_fallocate(int fd, off_t offset, off_t size) {
    if (is_disk_full(fd))
        return ENOSPC;
    return real_posix_fallocate ? real_posix_fallocate(fd, offset, size) : ENOSYS;
}

int posix_fallocate64(int fd, off_t offset, off_t size) { return posix_fallocate(fd, offset, size); }
