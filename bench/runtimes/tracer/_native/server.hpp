// Serves the bench's requests from standard input. loop/requests.hpp is the other side.
// The main request, `advance`, runs a node for one *slice*: a short period of virtual time.
#pragma once
#include "isolation/with_namespaces.hpp"
#include "isolation/with_translation.hpp"
#include "launch.hpp"
#include "quotas.hpp"
#include "release.hpp"
#include "scheduler.hpp"

namespace tracer {

enum class Command : int64_t {
    start, advance, kill, listening, stall, reset, name_hosts, terminate, mount, unsynced, fail, sync, block, mapped,
    listener, deliver, clear_memory, release, ask_at, end_stall, route_localhost, dial, other_sockets,
};

// Followed by `size` bytes: NUL-terminated arguments, or the node's input.
struct Request {
    Command command;
    int64_t node, processor;
    Time time, wall_origin;  // the node's time, and its wall clock's value at time 0
    Word seed, size;
};

// Followed by the node's output or the request's result, the warnings (one per line), and the woken nodes' numbers.
// Queries (points.hpp) may precede it; the bench replies to each with a size and that many bytes.
struct Reply {
    Time time = 0, next = never;  // the node's time after the slice, and when it must run again
    int64_t status = -1;          // the wait status, once a program has exited
    SliceEnd slice_end = SliceEnd::none;
    int16_t is_closed = false, was_preempted = false;  // `is_closed` refers to the node's standard output
    int16_t has_written = false, bug_signal = 0;       // whether it changed a file; see `Node::bug_signal`
    Word output_size = 0, warnings_size = 0, woken_size = 0;
};

class Server {
public:
    Server() {
        on_watchdog_tick = [this] { quotas_.enforce(nodes_); };
        ask_bench = [](const std::string& query) {
            Word size = 0;
            std::string message = encode_reply({now(), never, -1, SliceEnd::query}, query);
            if (!write_all(STDOUT_FILENO, message) || !receive(&size, sizeof size)) return std::string();
            std::string response(size, 0);
            return receive(response.data(), size) ? response : std::string();
        };
    }

    // Returns false when the bench has gone.
    bool serve_next() {
        Request request;
        if (!receive(&request, sizeof request)) return false;
        if (std::exchange(processor, request.processor) != request.processor) pin_to_cpu(0);
        std::string data(request.size, 0);
        return receive(data.data(), data.size()) && write_all(STDOUT_FILENO, reply_to(request, data));
    }

    // Reaps all processes, so that their processor time is counted for the bench.
    void close() {
        on_watchdog_tick = [] {};
        for (auto& [number, node] : nodes_) stop(node);
        unmount_disks();
    }

private:
    std::map<int64_t, Node> nodes_;
    Quotas quotas_;

    static bool receive(void* buffer, size_t size) {
        for (char* rest = static_cast<char*>(buffer); size;) {
            ssize_t count = retry_on_eintr([&] { return read(STDIN_FILENO, rest, size); });
            if (count <= 0) return false;
            rest += count;
            size -= count;
        }
        return true;
    }

    static std::string encode_reply(Reply reply, const std::string& output = "", const std::string& warnings = "",
                                    const std::string& woken = "") {
        reply.output_size = output.size();
        reply.warnings_size = warnings.size();
        reply.woken_size = woken.size();
        return std::string(reinterpret_cast<char*>(&reply), sizeof reply) + output + warnings + woken;
    }

    static std::vector<std::string> split_arguments(const std::string& data) {
        std::istringstream text(data);
        std::vector<std::string> words;
        for (std::string word; std::getline(text, word, '\0');) words.push_back(word);
        return words;
    }

    // The words are: directory, log, host, clock read duration, variable count, the variables and the command.
    static Launch parse_launch(const std::vector<std::string>& words) {
        auto variables = words.begin() + 5, command = variables + std::stoi(words.at(4));
        return {words[0], words[1], parse_address(words[2]), std::stoll(words[3]),
                {variables, command}, {command, words.end()}};
    }

    // The numbers of the other nodes that this slice has woken through a shared socket or futex.
    std::string woken_by(const Node& node) {
        std::string numbers;
        if (!nodes_share_sockets) return numbers;
        for (auto& [number, other] : nodes_)
            if (&other != &node && (apply_shared_wakes(other) || has_ready_descriptor(other)))
                numbers += std::to_string(number) + " ";
        return numbers;
    }

    std::string run_slice(Node& node, const Request& request, const std::string& input) {
        node.pending_input += input;
        shared_wakes.clear();
        has_changed_file = false;
        Time next = advance(node, request.time, request.wall_origin);
        bool is_idle = next > node.time;
        end_line_slice();
        hand_over_options(node);  // Send changed socket options to the bench.
        node.load.add_sent(node.sent);
        if (node.load.is_too_high(node.time)) node.warnings.insert("overloaded");
        // Run again at once: the bench now drains the node's sockets, which may unblock a writer.
        if (may_have_filled_socket(node) && node.is_on_network) next = node.time;
        std::string warnings;
        for (const std::string& warning : std::exchange(node.warnings, {})) warnings += warning + "\n";
        Reply reply{node.time, next, node.status.value_or(-1), take_slice_end(node), !node.output, node.was_preempted};
        reply.has_written = has_changed_file;
        // Wait for the parent's reaction, so that a shell's exit code 139 is in the same reply as its child's signal.
        if (is_idle || reply.slice_end != SliceEnd::none) reply.bug_signal = std::exchange(node.bug_signal, 0);
        return encode_reply(reply, std::exchange(node.pending_output, {}), warnings, woken_by(node));
    }

    std::string reply_to(const Request& request, const std::string& data) {
        switch (request.command) {
            case Command::start:
                set_clocks(request.time, request.wall_origin);
                nodes_[request.node].number = request.node;
                start(nodes_[request.node], parse_launch(split_arguments(data)), request.seed);
                return encode_reply({});
            case Command::advance:
                return run_slice(nodes_.at(request.node), request, data);
            case Command::kill:
                stop(nodes_.at(request.node));
                nodes_.erase(request.node);
                other_sockets[request.node].udp_ports.clear();
                return encode_reply({});
            case Command::terminate:
                terminate(nodes_.at(request.node), std::stoi(data));
                return encode_reply({}, nodes_.at(request.node).processes.empty() ? "" : "1");
            case Command::release:  // Detach, so that a debugger can attach.
                return encode_reply({}, release(nodes_.at(request.node)));
            case Command::listening: {
                std::string addresses;
                for (const std::string& address : listening_addresses(nodes_.at(request.node)))
                    addresses += address + " ";
                return encode_reply({}, addresses);
            }
            case Command::other_sockets:  // List sockets such as "udp 0.0.0.0:7000".
                return encode_reply({}, encode_other_sockets(request.node));
            case Command::mount: {  // Start tracking the unsynced changes in a directory.
                std::vector<std::string> words = split_arguments(data);
                data_flow.note_start(request.node, disks[request.node]);
                mount_disk(disks[request.node], words.at(0), SyncScope(std::stoi(words.at(1))), request.seed);
                return encode_reply({});
            }
            case Command::ask_at:  // Enable a kind of fault point.
                enabled_queries.insert(data);
                return encode_reply({});
            case Command::end_stall:  // Resume a suspended thread. This is unrelated to `stall`.
                return encode_reply({}, end_suspension(nodes_.at(request.node), std::stoll(data)) ? "1" : "");
            case Command::stall:  // No sync returns from now on.
                disks.at(request.node).is_stalled = true;
                return encode_reply({});
            case Command::block:  // Delay writes, truncations and directory changes for `request.time`.
                // Fallocate, copies that the disk cannot undo, and writes through mappings are not delayed.
                disks.at(request.node).blocked_until = nodes_.at(request.node).time + request.time;
                return encode_reply({});
            case Command::sync:
                for (auto& [number, disk] : disks) disk.persist_all();
                return encode_reply({});
            case Command::unsynced:  // List the changes that a power failure may lose.
                disks.at(request.node).persist_older(request.time);
                return encode_reply({}, disks.at(request.node).encoded());
            case Command::mapped: {  // List the files whose mapped writes cannot be undone.
                std::string inodes;
                for (auto [inode, is_untracked] : disks.at(request.node).mapped)
                    if (is_untracked) inodes += std::to_string(inode) + " ";
                return encode_reply({}, inodes);
            }
            case Command::fail: {  // Set the failure rates of syncs and writes.
                std::vector<std::string> words = split_arguments(data);
                DiskErrors& errors = disks.at(request.node).errors;
                errors = {std::stoull(words.at(0)), std::stoull(words.at(1)), errors.count};
                return encode_reply({}, std::to_string(errors.count));
            }
            case Command::reset: {  // A connection end fails with an errno.
                std::vector<std::string> words = split_arguments(data);
                note_reset(std::stoul(words.at(0)), std::stoi(words.at(1)), nodes_);
                return encode_reply({});
            }
            case Command::dial:  // Connect a client that runs in the bench's process.
                connect_inline_client(value_at<uint32_t>(data, 0), value_at<IpPort>(data, sizeof(uint32_t)));
                return encode_reply({});
            case Command::listener:  // Find the listening socket for a new connection.
                return encode_reply({}, listener_for(std::stoul(data)));
            case Command::deliver:  // Deliver a datagram to a host.
                return encode_reply({}, deliver(value_at<uint32_t>(data, 0), data.substr(sizeof(uint32_t))) ? "1" : "");
            case Command::clear_memory:  // The host reboots.
                isolation->clear_volatile_folders(parse_address(data));
                hosts[parse_address(data)].boots++;
                return encode_reply({});
            case Command::route_localhost: {  // Make a port of every loopback lead to one host.
                std::vector<std::string> words = split_arguments(data);
                localhost_owners[htons(std::stoi(words.at(0)))] = parse_address(words.at(1));
                return encode_reply({});
            }
            case Command::name_hosts: {  // Each host has a name, an address and a role.
                std::vector<std::string> words = split_arguments(data);
                host_names.clear();
                for (size_t at = 0; at < words.size(); at += 3) {
                    host_names.push_back({words.at(at), parse_address(words.at(at + 1))});
                    if (words.at(at + 2) == "client") client_hosts.insert(host_names.back().address);
                }
                return encode_reply({});
            }
        }
        throw FatalError("the tracer received an unknown request");
    }
};

constexpr int namespaces_required_exit_code = 2;  // ../tracer.py then adds its advice

// It lasts as long as the process.
inline Isolation* new_isolation() {
    if (const char* folder = getenv("SPLITBRAIN_TRANSLATION_FOLDER")) return new TranslationIsolation(folder);
    return new NamespaceIsolation();
}

// Returns the exit code. After a failure, standard error has its reason in one line.
inline int serve() {
    try {
        signal(SIGPIPE, SIG_IGN);
        signal(SIGCHLD, SIG_DFL);
        isolation = new_isolation();
        link_caller();
        call_log.open();
        set_default_send_buffer(STDIN_FILENO);
        make_vdso(isolation->shares_ipc_with_host());
        start_watchdog();
        Server server;
        while (server.serve_next()) continue;
        call_log.close();
        server.close();
        return 0;
    } catch (const std::exception& failure) {
        write_all(STDERR_FILENO, std::string(failure.what()) + "\n");
        return dynamic_cast<const NamespacesRequired*>(&failure) ? namespaces_required_exit_code : 1;
    }
}

}  // namespace tracer
