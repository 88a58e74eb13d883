// Maps the virtual paths of programs to real ones, and back. STATE is a temporary folder of the run.
//
//     /sys/nodes/n1/log   the workspace's n1/log      /tmp/lock         STATE/hosts/198.18.0.1/tmp/lock
//     /sys/devices        STATE/sys/devices           /proc/1234/stat   the same file of the process's real id
#pragma once
#include "private_folders.hpp"
#include "process_ids.hpp"

namespace tracer {

// The rest of a path that is in this folder: "/b" for "/a/b" in "/a", and "" for the folder itself.
inline std::optional<std::string> path_below(std::string_view folder, const std::string& path) {
    bool is_inside = starts_with(path, folder) && (path.size() == folder.size() || path[folder.size()] == '/');
    return is_inside ? std::optional(path.substr(folder.size())) : std::nullopt;
}

// Appends a path to a folder that has no symbolic links. Only a leading ".." is resolved, since the path may have some.
// For example, "/a/b" and "../c/../d" give "/a/c/../d".
inline std::string join_path(std::string folder, std::string path) {
    bool has_trailing_slash = path.back() == '/', is_leading = true;
    if (folder == "/") folder.clear();
    while (!path.empty()) {
        std::string name = pop_component(path);
        if (name.empty() || (name == "." && !path.empty())) continue;
        is_leading &= name == "..";
        if (is_leading)
            folder.erase(std::min(folder.size(), folder.rfind('/')));
        else
            folder += "/" + name;
    }
    return has_trailing_slash || folder.empty() ? folder + "/" : folder;
}

inline bool is_number(const std::string& name) {
    return !name.empty() && name.find_first_not_of("0123456789") == std::string::npos;
}

// Converts both ids in a path such as /proc/12/task/13/stat.
template <class Convert>
std::string with_converted_ids(std::string path, Convert convert) {
    size_t at = 0;
    for (std::string_view prefix : {"/proc/", "/task/"}) {
        if (path.compare(at, prefix.size(), prefix) != 0) break;
        at += prefix.size();
        std::string name = path.substr(at, path.find('/', at) - at);
        std::string converted = is_number(name) ? std::to_string(convert(std::atoi(name.c_str()))) : name;
        path.replace(at, name.size(), converted);
        at += converted.size();
    }
    return path;
}

class Paths {
public:
    void create(const std::string& state_folder) {
        workspace_ = read_link("/proc/self/cwd");
        sys_ = state_folder + "/sys";
        hosts_ = state_folder + "/hosts";
        network_ = state_folder + "/net";
        for (const std::string& folder : {sys_, hosts_, network_})
            check(mkdir(folder.c_str(), 0755), folder + " cannot be created");
        fill_sys_folder(sys_);
    }

    // The folder that replaces /proc/net.
    const std::string& network_folder() const { return network_; }
    std::string folder_of(uint32_t host) const { return hosts_ + "/" + inet_ntoa({host}); }
    bool is_private(const std::string& real) const { return path_below(hosts_, real).has_value(); }

    // The path must be absolute, as `join_path` returns it. `links` counts the symbolic links that led to it.
    std::string to_real(uint32_t host, const std::string& path, Access access, int links = 0) {
        if (auto rest = path_below(workspace, path)) return workspace_ + *rest;
        if (path_below("/proc", path)) return resolve_proc(path, access);
        if (mount_owner(host) != no_host) {  // Only servers have private folders.
            if (auto rest = path_below("/var/run", path)) return to_real(host, "/run" + *rest, access, links);
            if (auto rest = path_below("/var/lock", path)) return to_real(host, "/run/lock" + *rest, access, links);
            for (const PrivateFolder& folder : private_folders)
                if (auto rest = path_below(folder.virtual_path, path))
                    return resolve_private(host, folder, *rest, access, links);
        }
        if (auto rest = path_below("/sys", path)) return sys_ + *rest;
        return path;
    }

    std::string to_virtual(const std::string& path) const {
        if (auto rest = path_below(sys_, path)) return "/sys" + *rest;
        if (auto rest = path_below(network_, path)) return "/proc/net" + *rest;
        for (auto& [private_path, virtual_path] : prepared_)
            if (auto rest = path_below(private_path, path)) return virtual_path + *rest;
        if (auto rest = path_below(workspace_, path)) return workspace + *rest;
        return with_converted_ids(path, [](pid_t id) { return process_ids.to_virtual(id); });
    }

private:
    std::string workspace_, sys_, hosts_, network_;
    std::map<std::string, std::string> prepared_;  // the virtual path of each private folder that exists

    // Create a server's private folder on first use. It starts with placeholders: links to the real folder's entries.
    std::string ensure_folder(uint32_t host, const PrivateFolder& folder) {
        std::string private_path = folder_of(host) + "/" + folder.name;
        if (!prepared_.emplace(private_path, folder.virtual_path).second) return private_path;
        mkdir(folder_of(host).c_str(), 0755);
        check(mkdir(private_path.c_str(), 0700), private_path + " cannot be created");
        if (folder.kind) chmod(private_path.c_str(), 01777);  // like /tmp; only the home has no kind
        add_placeholders(folder, to_real(no_host, folder.virtual_path, Access::read), private_path);
        return private_path;
    }

    // The real path for `rest`, such as "/a/b" or "". Links are followed here, because the kernel would go on through
    // a placeholder: with ~/.config -> dotfiles, writing ~/.config/x would change the user's real file.
    std::string resolve_private(uint32_t host, const PrivateFolder& folder, std::string rest, Access access,
                                int links) {
        constexpr int max_links = 40;  // as in Linux, which reports the loop
        std::string private_path = ensure_folder(host, folder);
        while (!rest.empty()) {
            // Move one name from `rest` to `private_path`: with "/a/b", `name` is "a", and "/b" remains.
            std::string parent = private_path, name = rest.substr(1, rest.find('/', 1) - 1);
            auto continue_at = [&](const std::string& path, int followed) {
                return to_real(host, join_path(path[0] == '/' ? "/" : to_virtual(parent), path), access, followed);
            };
            rest.erase(0, name.size() + 1);
            private_path += "/" + name;
            if (name == ".." && ::access(private_path.c_str(), F_OK) == 0) return continue_at(name + rest, links);
            std::string entry = resolve_placeholder(folder, private_path, rest.empty() ? access : Access::read);
            if (std::string target = read_link(entry); !target.empty()) {
                if (links == max_links) return entry + rest;
                std::string destination = continue_at(to_virtual(target) + rest, links + 1);
                // A call such as unlink means the last link itself. For other calls, its target has now been copied.
                return rest.empty() || rest == "/" ? entry + rest : destination;
            }
            if (entry != private_path) return entry + rest;  // The path continues in the real folder.
        }
        return private_path;
    }

    std::string resolve_proc(const std::string& path, Access access) const {
        for (auto setting : protected_kernel_settings)
            if (path_below(setting, path)) return access == Access::read ? path : throw SyscallError{EROFS};
        // Both /proc/net/dev and /proc/12/net/dev lead to the replacement folder.
        size_t after_process = std::min(path.find('/', std::strlen("/proc/")), path.size());
        auto in_network = path_below("/proc/net", path);
        if (!in_network) in_network = path_below("/net", path.substr(after_process));
        if (in_network && !is_simulated_network_file(*in_network)) return network_ + *in_network;
        return with_converted_ids(path, [](pid_t id) { return id == tracer_id ? getpid() : process_ids.to_real(id); });
    }

    // The handler of open replaces these (../calls/socket_tables.hpp, ../calls/proc_files.hpp).
    static bool is_simulated_network_file(const std::string& rest) {
        return rest == "/tcp" || rest == "/tcp6" || rest == "/unix" || (!rest.empty() && network_file(rest.substr(1)));
    }
};

inline Paths paths;

}  // namespace tracer
