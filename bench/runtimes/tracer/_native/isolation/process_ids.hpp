// Virtual process and thread ids, allocated as in a PID namespace. Programs can name only the processes of the run.
#pragma once
#include <sstream>

#include "../tracee.hpp"

namespace tracer {

constexpr pid_t tracer_id = 1;  // its virtual id, as the first process of a namespace

// A field of /proc/ID/stat after the name, numbered as in proc(5). Empty if there is no such process.
inline std::string stat_field(pid_t id, int number) {
    constexpr int name_field = 2;
    std::string text = read_file("/proc/" + std::to_string(id) + "/stat"), field;
    std::istringstream fields(text.substr(text.rfind(')') + 1));
    for (int at = name_field; at < number; at++) fields >> field;
    return field;
}

class ProcessIds {
public:
    void set_last(pid_t id) { last_ = id; }

    // Returns the new virtual id.
    pid_t add(const Thread& thread) {
        // Both the real and the virtual id may have belonged to an exited thread, whose entries are dropped.
        if (auto reused = virtual_ids_.extract(thread.id)) entries_.erase(reused.mapped());
        do last_++;
        while (to_real(last_) || group_to_real(last_));
        if (auto reused = entries_.extract(last_)) virtual_ids_.erase(reused.mapped().real_id);
        bool is_process = thread.id == thread.process.id;
        entries_[last_] = {thread.id, is_process ? start_time(thread.id) : "", thread.process.host};
        return virtual_ids_[thread.id] = last_;
    }

    void set_host(pid_t real_id, uint32_t host) { entries_.at(to_virtual(real_id)).host = host; }

    // 0 for a process outside the run.
    pid_t to_virtual(pid_t real_id) const {
        if (auto found = virtual_ids_.find(real_id); found != virtual_ids_.end()) return found->second;
        return real_id == getpid() ? tracer_id : 0;
    }

    // 0 if the process or thread is gone, because its real id may belong to an unrelated process by now.
    pid_t to_real(pid_t virtual_id) const {
        auto found = entries_.find(virtual_id);
        return found != entries_.end() && exists(found->second) ? found->second.real_id : 0;
    }

    // The same for a process group, which may outlive its leader.
    pid_t group_to_real(pid_t virtual_id) const {
        auto leader = entries_.find(virtual_id);
        if (leader == entries_.end()) return 0;
        pid_t group = leader->second.real_id;
        for (auto& [id, entry] : entries_)
            if (!entry.start_time.empty() && getpgid(entry.real_id) == group && exists(entry)) return group;
        return 0;
    }

    // The real ids of a machine's processes.
    std::vector<pid_t> processes_on(uint32_t host) const {
        std::vector<pid_t> found;
        for (auto& [id, entry] : entries_)
            if (entry.host == host && !entry.start_time.empty() && exists(entry)) found.push_back(entry.real_id);
        return found;
    }

private:
    struct Entry {
        pid_t real_id;
        std::string start_time;  // identifies a zombie process, which is no longer traced; empty for a thread
        uint32_t host;
    };

    std::map<pid_t, Entry> entries_;  // by virtual id
    std::unordered_map<pid_t, pid_t> virtual_ids_;
    pid_t last_ = tracer_id;

    static std::string start_time(pid_t real_id) {
        constexpr int start_time_field = 22;
        return stat_field(real_id, start_time_field);
    }

    static bool exists(const Entry& entry) {
        // This waitid neither blocks nor reaps. It succeeds only for the tracer's children and tracees.
        siginfo_t ignored;
        bool is_traced = waitid(P_PID, entry.real_id, &ignored, WEXITED | WNOHANG | WNOWAIT | __WALL) == 0;
        return is_traced || (!entry.start_time.empty() && start_time(entry.real_id) == entry.start_time);
    }
};

inline ProcessIds process_ids;

}  // namespace tracer
