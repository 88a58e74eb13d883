// Translates the addresses of Unix sockets: paths as for files, and abstract names to ones that only this machine uses.
#pragma once
#include "../calls/endpoints.hpp"
#include "path_calls.hpp"

namespace tracer {

class UnixAddresses {
public:
    // bind, connect and sendto. The address is the argument `index`, and its size is the next one.
    void translate_argument(Thread& thread, int index) {
        auto real = to_real(thread, thread.argument(index), thread.argument(index + 1));
        if (!real) return;
        replace_argument(thread, index, stage_argument(thread, *real));
        replace_argument(thread, index + 1, real->size());
    }

    // sendmsg(socket, message, flags) gets a copy of the message with the real address.
    void translate_sendmsg(Thread& thread) {
        auto message = load<msghdr>(thread, thread.argument(1));
        auto real = to_real(thread, Word(message.msg_name), message.msg_namelen);
        if (!real) return;
        message.msg_name = reinterpret_cast<void*>(stage_argument(thread, *real));
        message.msg_namelen = real->size();
        replace_argument(thread, 1, stage_argument(thread, bytes_of(message)));
    }

    // sendmmsg(socket, messages, count, flags) is not translated, so an address that needs translation ends the run.
    void check_sendmmsg(Thread& thread) {
        for (auto& [message, sent] : load_array<mmsghdr>(thread, thread.argument(1), unsigned(thread.argument(2))))
            if (to_real(thread, Word(message.msg_name), message.msg_namelen))
                isolation->require_namespaces(host_name(thread.process.host) + " used sendmmsg with a Unix address");
    }

    // The call stores an address at `pointer`, and its size at `size_pointer`.
    void translate_stored(Thread& thread, Word pointer, Word size_pointer) {
        // An endpoint emulates a TCP socket, and its handlers supply the addresses.
        if (!pointer || !size_pointer || endpoint_of(OpenFile(thread))) return;
        socklen_t capacity = load<socklen_t>(thread, size_pointer);
        translate_result(thread, [this, &thread, pointer, size_pointer, capacity](int64_t result) {
            socklen_t size = std::min(capacity, load<socklen_t>(thread, size_pointer));
            std::string real = load_name(thread, pointer, size);
            auto found = virtual_names_.find(real);
            if (found == virtual_names_.end()) return result;
            std::string address = address_with(found->second) + std::string(is_abstract(real) ? 0 : 1, '\0');
            store(thread, size_pointer, socklen_t(address.size()));
            address.resize(std::clamp<size_t>(address.size(), size, capacity));  // Erases the rest of the real name.
            store_bytes(thread, pointer, address);
            return result;
        });
    }

    // Records the name that the kernel chooses if bind is given none, so that others can reach it.
    void note_autobind(Thread& thread) {
        // In bind(socket, address, size), the size then covers only the family.
        if (socklen_t(thread.argument(2)) != name_offset) return;
        translate_result(thread, [this, &thread](int64_t result) {
            sockaddr_un address{};
            socklen_t size = sizeof address;
            getsockname(*copy_fd(thread, thread.argument(0)), reinterpret_cast<sockaddr*>(&address), &size);
            std::string name(address.sun_path, size - name_offset);
            abstract_names_[{thread.process.host, name}] = name;
            return result;
        });
    }

    // The rows of /proc/net/unix for the sockets that a machine's processes have open.
    std::string table_of(uint32_t host) const {
        std::set<std::string> open_files;
        for (pid_t id : process_ids.processes_on(host)) {
            std::string folder = "/proc/" + std::to_string(id) + "/fd/";
            for (const std::string& name : list_directory(folder)) open_files.insert(read_link(folder + name));
        }
        std::istringstream rows(read_file("/proc/self/net/unix"));
        std::string table, row;
        std::getline(rows, table);  // the header: "Num RefCount Protocol Flags Type St Inode Path"
        while (std::getline(rows, row)) {
            ino_t inode = 0;
            int name_start = 0;
            std::sscanf(row.c_str(), "%*s %*s %*s %*s %*s %*s %lu %n", &inode, &name_start);
            if (open_files.count("socket:[" + std::to_string(inode) + "]"))
                table += "\n" + row.substr(0, name_start) + virtual_table_name(row.substr(name_start));
        }
        return table + "\n";
    }

private:
    static constexpr size_t name_offset = offsetof(sockaddr_un, sun_path);

    std::map<std::string, std::string> virtual_names_;                        // by real name
    std::map<std::pair<uint32_t, std::string>, std::string> abstract_names_;  // real names, by machine and virtual name
    std::map<ino_t, Descriptor> folders_;                                     // that `shortened` paths lead through

    static bool is_abstract(const std::string& name) { return name[0] == '\0'; }
    static std::string address_with(const std::string& name) { return bytes_of(sa_family_t{AF_UNIX}) + name; }

    // Empty unless the address is a valid one of a Unix socket.
    static std::string load_name(const Thread& thread, Word pointer, socklen_t size) {
        if (!pointer || size <= name_offset || size > sizeof(sockaddr_un)) return "";
        if (load<sa_family_t>(thread, pointer) != AF_UNIX) return "";
        std::string name = load_bytes(thread, {{reinterpret_cast<void*>(pointer + name_offset), size - name_offset}});
        return is_abstract(name) ? name : name.c_str();
    }

    // The table shows the zeros of an abstract name as "@".
    std::string virtual_table_name(const std::string& real) const {
        auto found = virtual_names_.find(starts_with(real, "@") ? '\0' + real.substr(1) : real);
        std::string name = found == virtual_names_.end() ? real : found->second;
        std::replace(name.begin(), name.end(), '\0', '@');
        return name;
    }

    // Nothing if the address needs no translation.
    std::optional<std::string> to_real(const Thread& thread, Word pointer, socklen_t size) {
        std::string name = load_name(thread, pointer, size);
        if (name.empty()) return std::nullopt;
        std::string real = is_abstract(name) ? abstract_name(thread.process.host, name)
                                             : shortened(real_path_for(thread, name, Access::read));
        if (real == name) return std::nullopt;
        virtual_names_.emplace(real, name);
        return address_with(real);
    }

    // The real name for an abstract one, made on first use from the run's random token and a counter.
    std::string abstract_name(uint32_t host, const std::string& name) {
        std::string unused = '\0' + std::to_string(run_token()) + "." + std::to_string(abstract_names_.size());
        return abstract_names_.try_emplace({host, name}, unused).first->second;
    }

    // A real path may exceed the 108 bytes of an address. It then leads through a descriptor of the tracer.
    std::string shortened(const std::string& path) {
        if (path.size() <= sizeof(sockaddr_un::sun_path)) return path;
        size_t last_slash = path.rfind('/');
        Descriptor folder(open(path.substr(0, last_slash).c_str(), O_PATH | O_CLOEXEC));
        if (!folder) throw SyscallError{errno};
        ino_t inode = inode_of(folder);
        int folder_fd = *folders_.try_emplace(inode, std::move(folder)).first->second;
        return "/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(folder_fd) + path.substr(last_slash);
    }
};

inline UnixAddresses unix_addresses;

}  // namespace tracer
