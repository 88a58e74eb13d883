// Ends a run before its programs use up the real disk or memory. ../quotas.py has the amounts.
// Checks run in real time, and do not affect a run that stays within its quotas.
#pragma once
#include <sys/statvfs.h>

#include "calls/files.hpp"

namespace tracer {

constexpr Word megabyte = 1'000'000;

struct Quota {
    std::string variable;  // an environment variable: the user sets it in MB, and the bench passes it on in bytes
    Word bytes = std::stoull(getenv(variable.c_str()));

    // `subject` is a clause such as "n1 has used", and `suffix` follows the amount.
    void require(Word used, const std::string& subject, const std::string& suffix) const {
        if (used <= bytes) return;
        throw FatalError(subject + " more than " + std::to_string(bytes / megabyte) + " MB " + suffix +
                         ", which is the limit; if it needs more, set " + variable + " (in MB)");
    }
};

// The sum of these rows of a file in /proc, converted from kB to bytes.
inline Word sum_proc_fields(const Process& process, const char* file, std::initializer_list<std::string_view> rows) {
    std::string text = read_file("/proc/" + std::to_string(process.id) + "/" + file);
    Word sum = 0;
    for (std::string_view row : rows)
        if (size_t at = text.find(row); at != std::string::npos) sum += std::atoll(&text[at + row.size()]) << 10;
    return sum;
}

inline Word bytes_used_on(const Descriptor& folder) {
    struct statvfs disk {};
    fstatvfs(*folder, &disk);
    return (disk.f_blocks - disk.f_bfree) * disk.f_frsize;
}

// An empty file counts as a block, so that their number is bounded too. Hard links count once.
inline Word bytes_below(const std::string& directory) {
    constexpr int max_descriptors = 16;
    static Word sum;  // static, because nftw's callback cannot capture
    sum = 0;
    auto add = [](const char*, const struct stat* file, int kind, FTW*) {
        if (kind != FTW_NS)
            sum += std::max<Word>(file->st_blocks * S_BLKSIZE / std::max<Word>(file->st_nlink, 1), file_page_size);
        return 0;
    };
    nftw(directory.c_str(), add, max_descriptors, FTW_PHYS);
    return sum;
}

class Quotas {
public:
    // Throws a FatalError that names the node and its limit.
    void enforce(const std::map<int64_t, Node>& nodes) {
        for (auto& [number, node] : nodes) limit_log(node);
        check_real_disk();
        if (read_clock(CLOCK_MONOTONIC) < next_scan_) return;
        Time start_time = read_clock(CLOCK_THREAD_CPUTIME_ID);
        limit_files();
        limit_memory(nodes);
        Time cost = read_clock(CLOCK_THREAD_CPUTIME_ID) - start_time;
        // Scans are expensive. Cheap ones may use 1/400 of the time, and slow ones up to a tenth, to stay frequent.
        next_scan_ = read_clock(CLOCK_MONOTONIC) + std::min(400 * cost, second / 2 + 10 * cost);
    }

private:
    static constexpr Word min_free_bytes = 50 * megabyte;  // of the real disk, for the report and for others

    static constexpr Word notable_bytes = min_free_bytes / 5;  // A node with less is not blamed for a full disk.
    Quota log_{"SPLITBRAIN_MAX_LOG"}, files_{"SPLITBRAIN_MAX_FILES"}, memory_{"SPLITBRAIN_MAX_MEMORY"};
    Descriptor workspace_{open(isolation->real_path(no_host, workspace).c_str(), O_PATH | O_CLOEXEC)};
    Time next_scan_ = 0;  // in real time, of which a run on a busy machine gets only a part

    static Time read_clock(clockid_t clock) {
        timespec time;
        clock_gettime(clock, &time);
        return nanoseconds(time);
    }

    static Word free_bytes(const Descriptor& file) {
        struct statvfs disk {};
        return fstatvfs(*file, &disk) == 0 && disk.f_blocks ? disk.f_bavail * disk.f_frsize : UINT64_MAX;
    }

    // A disk's directory is named after its node: "/sys/nodes/n1/" gives "n1".
    static std::string owner_of(const Disk& disk) {
        std::string path = disk.directory.substr(0, disk.directory.size() - 1);
        return path.substr(path.rfind('/') + 1);
    }

    static std::string name(const Node& node) { return disk_of(node) ? owner_of(*disk_of(node)) : "the adapter"; }

    void limit_log(const Node& node) const {
        Word size = node.log ? size_of_file(node.log) : 0;
        if (size > log_.bytes) std::ignore = ftruncate(*node.log, log_.bytes);
        log_.require(size, name(node) + " has printed", "to its log");
        if (size < notable_bytes || free_bytes(node.log) > min_free_bytes) return;
        std::ignore = ftruncate(*node.log, size / 2);  // makes room for the report
        throw FatalError("the log of " + name(node) + " has nearly filled the real disk: choose a larger --runs-dir");
    }

    // Ignore nodes with little data, because the run is not to blame if other programs have filled the disk.
    void check_real_disk() const {
        if (free_bytes(workspace_) > min_free_bytes) return;
        for (auto& [number, disk] : disks)
            if (Word bytes = bytes_below(disk.directory); bytes > notable_bytes)
                throw FatalError("the files of " + owner_of(disk) + " (" + std::to_string(bytes / megabyte) +
                                 " MB) have nearly filled the real disk: set TMPDIR to a larger one");
    }

    void limit_files() const {
        for (auto& [number, disk] : disks)
            files_.require(bytes_below(disk.directory), owner_of(disk) + " has written", "of files");
        // The scan misses unlinked files and those elsewhere, so also check the largest file that any node has written.
        std::string path = isolation->virtual_path(largest_written.path);
        files_.require(largest_written.bytes, largest_written.writer + " has written", "to " + path);
    }

    // First use a fast estimate that counts shared pages in every process. Measure exactly only above `threshold`.
    static Word memory_usage(const Node& node, Word threshold) {
        Word files = 0, estimate = 0, exact = 0;
        // The files in a server's private home and temporary folders count as memory.
        if (!node.processes.empty()) files = isolation->private_bytes(node.processes.front().host);
        for (const Process& each : node.processes)
            estimate += sum_proc_fields(each, "status", {"RssAnon:", "RssShmem:", "VmSwap:"});
        if (files + estimate <= threshold) return files + estimate;
        for (const Process& each : node.processes)
            exact += sum_proc_fields(each, "smaps_rollup", {"Pss_Anon:", "Pss_Shmem:", "SwapPss:"});
        return files + exact;
    }

    void limit_memory(const std::map<int64_t, Node>& nodes) const {
        Word total = isolation->container_bytes(), host_limit = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE) / 4 * 3;
        memory_.require(total, "a container has written", "outside its volumes");
        for (auto& [number, node] : nodes) {
            Word used = memory_usage(node, std::min(memory_.bytes, host_limit / nodes.size()));
            memory_.require(used, name(node) + " has used", "of memory and temporary files");
            total += used;
        }
        if (total > host_limit) throw FatalError("its programs have used three quarters of this machine's memory");
    }
};

}  // namespace tracer
