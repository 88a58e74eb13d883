// Makes each file call in a folder of its own, and prints which times it changes:
//
//   renameat2, exchange: a/file=c b/other=c a=mc b=mc
//
// The letters stand for mtime, ctime, atime and btime. For a new file, they are the times that are current.
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <string>
#include <vector>

using Times = std::array<long, 4>;

// The watched paths. "a/file" has a second link "a/twin", "a/link" points to it, and "a/dangling" points to "b/new".
const char* const paths[] = {"a/file", "a/empty", "a/link", "a/folder", "a/new", "b/other", "b/new", "a", "b"};
constexpr int here = AT_FDCWD;

char buffer[4096];
iovec bytes{buffer, 3}, no_bytes{buffer, 0};
const timespec both[] = {{5, 0}, {7, 0}}, neither[] = {{0, UTIME_OMIT}, {0, UTIME_OMIT}};
const timespec only_atime[] = {{5, 0}, {0, UTIME_OMIT}}, only_mtime[] = {{0, UTIME_OMIT}, {0, UTIME_NOW}};

int file(int flags = O_RDWR) { return open("a/file", flags); }
int other() { return open("b/other", O_RDONLY); }
int folder() { return open("a", O_RDONLY); }
char* mapped(int flags = MAP_SHARED) { return (char*)mmap(0, 4096, PROT_READ | PROT_WRITE, flags, file(), 0); }

int full_pipe() {
    int ends[2];
    pipe(ends), write(ends[1], "abc", 3);
    return ends[0];
}

long submit(int opcode, size_t size) {
    aio_context_t context = 0;
    iocb request{}, *requests[] = {&request};
    request.aio_lio_opcode = opcode, request.aio_fildes = file();
    request.aio_buf = (long)buffer, request.aio_nbytes = size;
    io_event event;
    syscall(SYS_io_setup, 1, &context), syscall(SYS_io_submit, context, 1, requests);
    return syscall(SYS_io_getevents, context, 1, 1, &event, 0) == 1 ? event.res : -1;
}

long bind_to(sockaddr_un address) { return bind(socket(AF_UNIX, SOCK_STREAM, 0), (sockaddr*)&address, sizeof address); }

long link_unnamed_file() {
    std::string path = "/proc/self/fd/" + std::to_string(open("b", O_TMPFILE | O_RDWR, 0644));
    return linkat(here, path.c_str(), here, "a/new", AT_SYMLINK_FOLLOW);
}

struct Case {
    std::string name;
    std::function<long()> perform;
};

#define CALL(name, variant, ...) {#name ", " variant, [] { return syscall(SYS_##name, ##__VA_ARGS__); }}

const std::vector<Case> cases = {
    CALL(openat, "existing", here, "a/file", O_RDWR),
    CALL(openat, "O_CREAT of a new file", here, "a/new", O_RDWR | O_CREAT, 0644),
    CALL(openat, "O_CREAT of an existing file", here, "a/file", O_RDWR | O_CREAT, 0644),
    CALL(openat, "O_CREAT of an empty file", here, "a/empty", O_RDWR | O_CREAT, 0644),
    CALL(openat, "O_CREAT through a dangling link", here, "a/dangling", O_RDWR | O_CREAT, 0644),
    CALL(openat, "O_EXCL fails", here, "a/empty", O_RDWR | O_CREAT | O_EXCL, 0644),
    CALL(openat, "O_TRUNC", here, "a/file", O_RDWR | O_TRUNC),
    CALL(openat, "O_TRUNC of an empty file", here, "a/empty", O_RDWR | O_TRUNC),
    CALL(openat, "O_TMPFILE", here, "a", O_RDWR | O_TMPFILE, 0644),
    CALL(close, "", file()),
    CALL(close_range, "", file(), ~0U, 0),
    CALL(dup, "", file()),
    CALL(dup3, "", file(), 900, 0),
    CALL(fcntl, "", file(), F_SETLKW, memset(buffer, 0, sizeof buffer)),
    CALL(flock, "", file(), LOCK_EX),

    CALL(fstat, "", file(), buffer),
    CALL(newfstatat, "", here, "a/file", buffer, 0),
    CALL(statx, "", here, "a/file", 0, STATX_ALL, buffer),
    CALL(faccessat, "", here, "a/file", R_OK),
    CALL(faccessat2, "", here, "a/file", R_OK, 0),
    CALL(statfs, "", "a/file", buffer),
    CALL(fstatfs, "", file(), buffer),
    CALL(getdents64, "", folder(), buffer, sizeof buffer),
    CALL(read, "", file(), buffer, 3),
    CALL(readv, "", file(), &bytes, 1),
    CALL(pread64, "", file(), buffer, 3, 0),
    CALL(preadv, "", file(), &bytes, 1, 0, 0),
    CALL(preadv2, "", file(), &bytes, 1, 0, 0, 0),

    CALL(write, "", file(), buffer, 3),
    CALL(write, "O_SYNC", file(O_RDWR | O_SYNC), buffer, 3),
    CALL(write, "no bytes", file(), buffer, 0),
    CALL(write, "read-only", file(O_RDONLY), buffer, 3),
    CALL(writev, "", file(), &bytes, 1),
    CALL(writev, "no bytes", file(), &no_bytes, 1),
    CALL(pwrite64, "", file(), buffer, 3, 0),
    CALL(pwritev, "", file(), &bytes, 1, 0, 0),
    CALL(pwritev2, "", file(), &bytes, 1, 0, 0, 0),
    CALL(sendto, "not a socket", file(), buffer, 3, 0, 0, 0),
    {"io_submit, read", [] { return submit(IOCB_CMD_PREAD, 3); }},
    {"io_submit, write", [] { return submit(IOCB_CMD_PWRITE, 3); }},
    {"io_submit, no bytes", [] { return submit(IOCB_CMD_PWRITE, 0); }},
    CALL(sendfile, "", file(), other(), 0, 3),
    CALL(splice, "", full_pipe(), 0, file(), 0, 3, 0),
    CALL(copy_file_range, "", other(), 0, file(), 0, 3, 0),
    CALL(copy_file_range, "no bytes", open("a/empty", O_RDONLY), 0, file(), 0, 3, 0),
    CALL(ioctl, "FICLONE", file(), FICLONE, other()),
    CALL(ftruncate, "shorter", file(), 1),
    CALL(ftruncate, "longer", file(), 9000),
    CALL(ftruncate, "same size", file(), 4096),
    CALL(ftruncate, "negative", file(), -1L),
    CALL(ftruncate, "read-only", file(O_RDONLY), 1),
    CALL(truncate, "shorter", "a/file", 1),
    CALL(truncate, "longer", "a/file", 9000),
    CALL(truncate, "a folder", "a/folder", 0),
    CALL(fallocate, "longer", file(), 0, 0, 9000),
    CALL(fallocate, "hole", file(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4096),
    CALL(fallocate, "read-only", file(O_RDONLY), 0, 0, 9000),
    {"mmap, private write", [] { return *mapped(MAP_PRIVATE) = 1; }},
    {"mmap, shared write", [] { return *mapped() = 1; }},
    CALL(msync, "without a write", mapped(), 4096, MS_SYNC),
    CALL(msync, "after a write", memset(mapped(), 1, 1), 4096, MS_SYNC),
    CALL(fsync, "", file()),
    CALL(fsync, "a folder", folder()),
    CALL(fdatasync, "", file()),
    CALL(sync_file_range, "", file(), 0, 0, SYNC_FILE_RANGE_WRITE),
    CALL(syncfs, "", file()),
    CALL(sync, ""),

    CALL(utimensat, "now", here, "a/file", 0, 0),
    CALL(utimensat, "both", here, "a/file", both, 0),
    CALL(utimensat, "neither", here, "a/file", neither, 0),
    CALL(utimensat, "only atime", here, "a/file", only_atime, 0),
    CALL(utimensat, "only mtime", here, "a/file", only_mtime, 0),
    CALL(utimensat, "descriptor", file(), 0, both, 0),
    CALL(utimensat, "link", here, "a/link", both, AT_SYMLINK_NOFOLLOW),
    CALL(utimensat, "a folder", here, "a/folder", both, 0),
    CALL(fchown, "", file(), getuid(), getgid()),
    CALL(fchownat, "", here, "a/file", getuid(), getgid(), 0),
    CALL(fchownat, "link", here, "a/link", getuid(), getgid(), AT_SYMLINK_NOFOLLOW),

    CALL(mkdirat, "", here, "a/new", 0755),
    CALL(mkdirat, "existing", here, "a/folder", 0755),
    CALL(unlinkat, "one of two links", here, "a/file", 0),
    CALL(unlinkat, "last link", here, "b/other", 0),
    CALL(unlinkat, "a folder", here, "a/folder", AT_REMOVEDIR),
    CALL(unlinkat, "missing", here, "a/new", 0),
    CALL(linkat, "", here, "a/file", here, "b/new", 0),
    CALL(linkat, "existing", here, "a/file", here, "b/other", 0),
    {"linkat, O_TMPFILE", link_unnamed_file},
    CALL(symlinkat, "", "file", here, "a/new"),
    CALL(renameat, "", here, "a/file", here, "b/new"),
    CALL(renameat, "replaces", here, "a/file", here, "b/other"),
    CALL(renameat, "same file", here, "a/file", here, "a/twin"),
    CALL(renameat, "a folder", here, "a/folder", here, "b/new"),
    CALL(renameat2, "exchange", here, "a/file", here, "b/other", RENAME_EXCHANGE),
    CALL(renameat2, "refused", here, "a/file", here, "b/other", RENAME_NOREPLACE),
    {"bind, a path", [] { return bind_to({AF_UNIX, "a/socket"}); }},

    CALL(fchmodat, "", here, "a/file", 0600),
    CALL(mknodat, "", here, "a/pipe", S_IFIFO | 0644, 0),

#ifdef SYS_open  // ARM64 has only their successors.
    CALL(open, "O_CREAT of a new file", "a/new", O_RDWR | O_CREAT, 0644),
    CALL(open, "O_CREAT of an empty file", "a/empty", O_RDWR | O_CREAT, 0644),
    CALL(creat, "new", "a/new", 0644),
    CALL(creat, "existing", "a/file", 0644),
    CALL(dup2, "", file(), 900),
    CALL(stat, "", "a/file", buffer),
    CALL(lstat, "", "a/link", buffer),
    CALL(access, "", "a/file", R_OK),
    CALL(chown, "", "a/file", getuid(), getgid()),
    CALL(lchown, "", "a/link", getuid(), getgid()),
    CALL(mkdir, "", "a/new", 0755),
    CALL(rmdir, "", "a/folder"),
    CALL(unlink, "", "a/file"),
    CALL(link, "", "a/file", "b/new"),
    CALL(symlink, "", "file", "a/new"),
    CALL(rename, "", "a/file", "b/other"),
#endif
};

// Exits if stat and statx disagree.
Times times_of(int descriptor) {
    struct statx all;
    struct stat basic;
    if (statx(descriptor, "", AT_EMPTY_PATH, STATX_ALL, &all) < 0 || fstat(descriptor, &basic) < 0) abort();
    auto ns = [](auto time) { return time.tv_sec * 1'000'000'000L + time.tv_nsec; };
    Times times{ns(all.stx_mtime), ns(all.stx_ctime), ns(all.stx_atime), ns(all.stx_btime)};
    if (times != Times{ns(basic.st_mtim), ns(basic.st_ctim), ns(basic.st_atim), times[3]}) abort();
    return times;
}

// The kernel stamps files with a coarse clock. Returns the first time that is later than all stamps so far.
long next_tick(int clock) {
    auto stamp = [=] { return write(clock, "x", 1), times_of(clock)[0]; };
    long start = stamp(), time;
    do time = stamp();
    while (time == start);
    return time;
}

void create_files() {
    mkdir("a", 0755), mkdir("b", 0755), mkdir("a/folder", 0755);
    memset(buffer, 'x', sizeof buffer);
    for (auto path : {"a/file", "b/other"}) write(creat(path, 0644), buffer, sizeof buffer);
    creat("a/empty", 0644), link("a/file", "a/twin"), symlink("file", "a/link"), symlink("../b/new", "a/dangling");
}

void run(const Case& each, int clock) {
    create_files();
    std::vector<std::pair<int, Times>> watched;  // A descriptor follows its file through a rename or removal.
    for (auto path : paths) {
        int descriptor = open(path, O_PATH | O_NOFOLLOW);
        watched.push_back({descriptor, descriptor < 0 ? Times{} : times_of(descriptor)});
    }
    long start = next_tick(clock);
    bool has_failed = each.perform() < 0;
    printf("%s:%s", each.name.substr(0, each.name.find_last_not_of(", ") + 1).c_str(), has_failed ? " fails" : "");
    for (size_t index = 0; index < watched.size(); index++) {
        auto [descriptor, before] = watched[index];
        bool is_new = descriptor < 0;
        if (is_new && (descriptor = open(paths[index], O_PATH | O_NOFOLLOW)) < 0) continue;
        Times after = times_of(descriptor);
        std::string letters;
        for (int kind = 0; kind < 4; kind++)
            if (is_new ? after[kind] >= start : after[kind] != before[kind]) letters += "mcab"[kind];
        if (!letters.empty()) printf(" %s=%s", paths[index], letters.c_str());
    }
    puts("");
}

int main() {
    int clock = open("clock", O_RDWR | O_CREAT, 0644);
    for (size_t index = 0; index < cases.size(); index++) {
        std::string folder = std::to_string(index);
        if (mkdir(folder.c_str(), 0755) < 0 || chdir(folder.c_str()) < 0) abort();
        run(cases[index], clock);
        chdir("..");
        for (int descriptor = clock + 1; descriptor < 32; descriptor++) close(descriptor);
    }
}
