// Rootless containers. A program enters one by calling chroot on a file that lists the container's mounts, as in
// `unshare --map-root-user --root FILE`. It may then switch to any user id, and chown files to any user.
//
// The file has four NUL-terminated strings per mount: kind, name, source and target. The kinds are:
//   bind         the source
//   readonly     the source and the mounts below it, which cannot be changed
//   copy         a folder whose changes stay in memory; all mounts with the same name show the same changes
//   sealed       no mount, but makes the mount at the target read-only
//   folder       no mount, but a folder that must exist
#pragma once
#include <sstream>

#include "../file_times.hpp"
#include "../host.hpp"
#include "../tracee.hpp"

namespace tracer {

inline std::vector<Mount> read_mounts(const std::string& path) {
    std::istringstream texts(read_file(path));
    auto read_field = [&](std::string& text) { return bool(std::getline(texts, text, '\0')); };
    std::vector<Mount> mounts;
    for (Mount each;
         read_field(each.kind) && read_field(each.name) && read_field(each.source) && read_field(each.target);)
        mounts.push_back(each);
    return mounts;
}

inline std::string new_tracer_folder() {
    static int count = 0;
    std::string folder = std::string(tracer_folder) + "/" + std::to_string(++count);
    check(mkdir(folder.c_str(), 0755), "a container's folder cannot be created");
    return folder;
}

// The folder of an overlay on the source. The tracer must be in its own mount namespace.
inline std::string overlay_for(const Mount& spec) {
    static std::map<std::string, std::string> overlays;
    if (overlays.count(spec.name)) return overlays[spec.name];
    Descriptor lower(check(open(spec.source.c_str(), O_PATH | O_CLOEXEC), spec.source + " cannot be opened"));
    std::string upper = new_tracer_folder(), work = new_tracer_folder(), merged = new_tracer_folder();
    if (struct stat folder; fstat(*lower, &folder) == 0) chmod(upper.c_str(), folder.st_mode | S_IRWXU);
    std::string options = "userxattr,lowerdir=" + path_in(lower) + ",upperdir=" + upper + ",workdir=" + work;
    check(mount("overlay", merged.c_str(), "overlay", 0, options.c_str()),
          "no overlay can be mounted on " + spec.source + " (it needs Linux 5.11, and no mounts below that folder)");
    return overlays[spec.name] = merged;
}

inline void make_readonly(const Descriptor& mount, const std::string& name, unsigned flags = 0) {
    uint64_t attributes[4] = {1};  // a `mount_attr` that sets MOUNT_ATTR_RDONLY
    check(syscall(SYS_mount_setattr, *mount, "", AT_EMPTY_PATH | flags, attributes, sizeof attributes),
          name + " cannot be made read-only (that needs Linux 5.12)");
}

// A mount that is in no namespace yet.
inline Descriptor detached_mount(const Mount& spec) {
    constexpr unsigned open_tree_clone = 1, at_recursive = 0x8000;
    if (spec.kind == "folder" || spec.kind == "sealed") return {};
    std::string source = spec.kind == "copy" ? overlay_for(spec) : spec.source;
    bool is_readonly = spec.kind == "readonly";
    unsigned flags = open_tree_clone | O_CLOEXEC | (is_readonly || source == "/proc" ? at_recursive : 0);
    Descriptor tree(check(syscall(SYS_open_tree, AT_FDCWD, source.c_str(), flags), source + " cannot be mounted"));
    if (is_readonly) make_readonly(tree, source, at_recursive);
    return tree;
}

// Makes the target, and mounts the tree there if there is one.
inline void attach(const Descriptor& tree, const std::string& target) {
    constexpr unsigned from_descriptor = 0x4, follows_links = 0x10;
    struct stat source;
    bool is_file = tree && fstat(*tree, &source) == 0 && !S_ISDIR(source.st_mode);
    // Create the parent folders: "/a" and "/a/b" for "/a/b/c".
    for (size_t end = 0; (end = target.find('/', end + 1)) != std::string::npos;)
        mkdir(target.substr(0, end).c_str(), 0755);
    is_file ? mknod(target.c_str(), S_IFREG | 0644, 0) : mkdir(target.c_str(), 0755);
    if (!tree) return;
    check(syscall(SYS_move_mount, *tree, "", AT_FDCWD, target.c_str(), from_descriptor | follows_links),
          "nothing can be mounted at " + target + " in a container");
}

// The first mount is the root. The others are attached from inside, so that no link of the image leads outside.
inline void build(Container& container, std::vector<Mount> mounts, uint32_t host) {
    enter_mounts(no_host);
    std::vector<Descriptor> trees;
    for (const Mount& each : mounts) trees.push_back(detached_mount(each));
    container.root = new_tracer_folder();
    enter_mounts(host);
    attach(trees[0], container.root);
    check(chroot(container.root.c_str()), "a container cannot be entered");
    current_container = &container;
    for (size_t index = 0; index < mounts.size(); index++) {
        Mount& each = mounts[index];
        if (each.kind == "sealed")
            make_readonly(Descriptor(open(each.target.c_str(), O_PATH | O_CLOEXEC)), each.target);
        else if (index)
            attach(trees[index], each.target);
        if (char target[PATH_MAX]; trees[index] && realpath(each.target.c_str(), target))
            container.mounts.push_back({each.kind, each.name, each.source, target});
    }
    enter_mounts(host);
}

inline void on_chroot(Thread& thread) {
    static std::map<std::pair<uint32_t, std::string>, Container> containers;
    Process& process = thread.process;
    std::string path = load_string(thread, thread.argument(0), PATH_MAX);
    // The mount list must be in the run's folder. The kernel handles any other chroot.
    bool may_enter = !process.container && path.rfind(workspace, 0) == 0;
    std::vector<Mount> mounts = may_enter ? read_mounts(path) : std::vector<Mount>();
    if (mounts.empty()) return;
    uint32_t host = mount_owner(process.host);
    auto [found, is_new] = containers.try_emplace({host, path});
    Container& container = found->second;
    if (is_new) build(container, mounts, host);
    // Substitute the container's root for the path, through memory that the program shares with the tracer.
    std::strcpy(shared_page->path, container.root.c_str());
    if (execute(thread, SYS_chroot, {{0, shared_address(shared_page->path)}}) == 0) process.container = &container;
}

// Docker gives a container pipes for its output. Here that is a file, which `echo > /dev/stderr` must not empty.
inline bool try_open_container_output(Thread& thread) {
    static const std::set<std::string> names = {"/dev/stdout", "/dev/stderr", "/proc/self/fd/1", "/proc/self/fd/2",
                                                "/dev/fd/1",   "/dev/fd/2"};
    int index = open_path_index(thread);
    Word flags = thread.argument(index + 1);
    if (!thread.process.container || thread.call() == SYS_creat || (flags & O_ACCMODE) == O_RDONLY) return false;
    Word path = thread.argument(index);
    std::string name = load_string(thread, path);
    if (name == "/proc/1/fd/1" || name == "/proc/1/fd/2") {  // PID 1 is the tracer here.
        std::strcpy(shared_page->path,
                    ("/proc/" + std::to_string(thread.process.root_pid) + "/fd/" + name.back()).c_str());
        path = shared_address(shared_page->path);
    } else if (!names.count(name)) {
        return false;
    }
    execute(thread, thread.call(), {{index, path}, {index + 1, (flags & ~Word{O_TRUNC}) | O_APPEND}});
    return true;
}

// User and group calls are emulated as in fakeroot: the kernel knows only the calling user.

inline bool is_uid_call(Word call) {
    static const std::set<Word> all = {SYS_setuid, SYS_setreuid, SYS_setresuid, SYS_getuid, SYS_geteuid, SYS_getresuid};
    return all.count(call);
}

inline Ids& ids_in_call(Thread& thread) {
    return is_uid_call(thread.call()) ? thread.process.user : thread.process.group;
}

// Take the id from argument number `index`, where -1 means "unchanged".
inline void update_id(const Thread& thread, int index, uint32_t& id) {
    if (int(thread.argument(index)) != -1) id = thread.argument(index);
}

// setuid(id), setreuid(real, effective), setresuid(real, effective, saved), and the same for groups.
inline void emulate_setid(Thread& thread) {
    Ids& ids = ids_in_call(thread);
    update_id(thread, 0, ids.real);
    update_id(thread, thread.call() == SYS_setuid || thread.call() == SYS_setgid ? 0 : 1, ids.effective);
    set_result(thread, 0);
}

inline void emulate_getid(Thread& thread) {
    Word call = thread.call();
    Ids ids = ids_in_call(thread);
    if (call != SYS_getresuid && call != SYS_getresgid)
        return set_result(thread, call == SYS_getuid || call == SYS_getgid ? ids.real : ids.effective);
    // getresuid(real, effective, saved)
    for (int index : {0, 1, 2}) store(thread, thread.argument(index), index ? ids.effective : ids.real);
    set_result(thread, 0);
}

// Report the owner set by chown. By default, the calling user's files appear to belong to the querying process.
inline void apply_emulated_owner(const Process& process, Inode inode, uint32_t& user, uint32_t& group) {
    if (!process.container || user) return;  // The calling user is root in the namespace.
    // A file's emulated owner is stored with its timestamps.
    auto found = file_times.find(inode);
    FileTimes known = found == file_times.end() ? FileTimes() : found->second;
    user = known.user.value_or(process.user.effective);
    group = known.group.value_or(process.group.effective);
}

// chown, lchown and fchown take (file, user, group); fchownat takes (directory, path, user, group, flags).
inline void emulate_chown(Thread& thread, const struct stat& file) {
    int index = thread.call() == SYS_fchownat ? 2 : 1;
    if (int user = thread.argument(index); user != -1) times_of(file).user = user;
    if (int group = thread.argument(index + 1); group != -1) times_of(file).group = group;
    set_result(thread, 0);
}

}  // namespace tracer
