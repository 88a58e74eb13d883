// An undo log of the unsynced changes under a node's directory. Persisting a change drops it from the log.
//
// The real files always hold what programs see. Only after a power failure does the bench fetch the log and undo the
// lost changes (../power_cut.py). A write therefore costs a copy of the overwritten bytes until it is synced.
//
// Each change is identified by a sequence number (`change`, `until`). The *journal* models a file system's metadata
// journal, which commits changes of sizes and names in order. A *slice* is one period in which a node runs.
#pragma once
#include <array>
#include <climits>
#include <deque>

#include "container.hpp"
#include "space.hpp"

namespace tracer {

// Beyond these limits the oldest changes become durable, as Linux too writes them back in the end.
constexpr size_t max_unsynced_changes = 4096, max_unsynced_bytes = 64 << 20;
constexpr Time mapping_scan_interval = 30 * second;  // between scans of mapped files, which date their writes
constexpr size_t max_snapshots = 128;                // mapped files; each takes a descriptor

// An unlinked file gets a hidden hard link in this workspace folder, so that it can be restored and its inode is not
// reused. These links are subtracted from the link counts that programs see.
constexpr auto removed_files = ".removed";
inline std::map<Inode, int> hidden_links;

inline int hidden_links_of(Inode inode) {
    auto found = hidden_links.find(inode);
    return found == hidden_links.end() ? 0 : found->second;
}

// Return the next sequence number, shared by all disks.
inline Word next_sequence() {
    static Word last = 0;
    return ++last;
}

inline std::string removed_path(Word change) { return std::string(removed_files) + "/" + std::to_string(change); }

// A write of `count` bytes at `start`. With a count of 0, it is a truncation or extension to the size `start`.
struct Write {
    ino_t file;
    Word start, count, size_before;
    std::string replaced;    // the previous bytes at `start`
    bool is_direct = false;  // O_DIRECT
    Time time = 0;
    Word hole = 0;  // the zeros that follow `replaced`

    size_t cost_bytes() const { return std::max<size_t>(count, replaced.size() + hole); }
    bool changes_size() const { return !count || start + count > size_before; }
    Range range() const { return count ? Range{start, start + count} : Range{start}; }
    // Whether the write leaves everything before `offset` unchanged, and does not extend the file up to it either.
    bool lies_beyond(Word offset) const { return count && start >= offset && size_before >= offset; }
    bool crosses(Word offset) const { return start < offset && offset < start + count; }

    // Return the remainder of a write that crosses offset `offset`, once the bytes before that offset are durable.
    Write tail_from(Word offset) const {
        Word head = offset - start, replaced_head = std::min<Word>(head, replaced.size());
        Write rest = *this;
        rest.start = offset;
        rest.count -= head;
        rest.size_before = std::max(size_before, offset);
        rest.replaced.erase(0, replaced_head);
        rest.hole -= std::min(hole, head - replaced_head);
        return rest;
    }
};

// A directory entry's change from one inode to another. 0 means none.
struct EntryChange {
    ino_t directory;
    std::string name;
    ino_t before, after;
    bool was_directory;
};

// Either entries that change atomically, as in a rename, or a sync of a directory or file.
struct DirectoryChange {
    std::vector<EntryChange> entries;
    ino_t synced = 0;              // for a sync, its directory or file
    std::optional<Inode> removed;  // the file with a hidden link
    Descriptor removed_directory;  // held open so that its inode is not reused
    size_t cost_bytes = 0;         // the bytes charged for these two
    Time time = 0;
};

// Which directory changes a sync makes durable (`SyncScope` in ../changes.py):
//   directory  those in the synced directory, as POSIX guarantees
//   file       also those of the synced file's own path
//   journal    all up to the synced file's last change of size or name
enum class SyncScope { directory, file, journal };

// Why a slice has ended early: the bench may want to kill the node here. `writes` and `after_send` precede a file
// change, and `point` is a crash point or suspension. `query` only marks a mid-slice question to the bench.
enum class SliceEnd : int64_t { none, after_send, writes, sync_start, sync_done, point, query };

// The failure rates in parts per million, and the number of failed calls.
struct DiskErrors {
    Word syncs = 0, writes = 0, count = 0;
};

// The path through which the tracer can reopen one of its descriptors.
inline std::string proc_fd_path(const Descriptor& file) { return "/proc/self/fd/" + std::to_string(*file); }

// Return /proc/self/fd. A lookup relative to it is several times faster than a full path.
inline int proc_self_fd() {
    static Descriptor folder(check(open("/proc/self/fd", O_PATH | O_CLOEXEC), "/proc/self/fd cannot be opened"));
    return *folder;
}

// Reopen a file for reading: the program's descriptor may be write-only, and its position must not move.
inline Descriptor reopen_for_reading(const Descriptor& file) {
    return Descriptor(openat(proc_self_fd(), std::to_string(*file).c_str(), O_RDONLY | O_CLOEXEC));
}

// Files are identified by inode number alone. A collision with another device can only make more data durable.
class Disk {
public:
    std::string directory;
    SyncScope sync_scope = SyncScope::directory;
    Random random;
    DiskErrors errors;
    bool is_stalled = false;  // whether it has stopped, so that no sync returns
    Time blocked_until = 0;   // changes wait until this time, except fallocate and untracked copies
    Time syncs_until = 0;     // when the last sync that has begun will end
    SliceEnd slice_end = SliceEnd::none;
    std::set<pid_t> retrying_threads;  // the threads that retry a call after a delay
    std::map<ino_t, bool> mapped;      // files with shared mappings, and whether their mapped writes are untracked

    void add(Write write) {
        Word change = next_sequence();
        write.time = time_;
        if (write.changes_size()) in_journal_[write.file] = change;
        bytes_ += write.cost_bytes();
        by_file_[write.file].push_back(change);
        writes_.emplace(change, std::move(write));
        write_back();
    }

    void add(Word change, DirectoryChange update) {
        update.time = time_;
        for (const EntryChange& entry : update.entries) {
            in_journal_[entry.directory] = change;
            if (entry.after) renamed_[entry.after] = change;
        }
        bytes_ += update.cost_bytes;
        if (update.removed) hidden_links[*update.removed]++;
        directory_changes_.emplace(change, std::move(update));
        write_back();
    }

    // A slice of the node begins.
    void begin_slice(Time time) {
        if (time / mapping_scan_interval != time_ / mapping_scan_interval) note_mapped_writes();
        time_ = time;
    }

    // Simulate write-back: make the changes before this time durable.
    void persist_older(Time time) {
        note_mapped_writes();
        Word until = 0;
        for (auto& [change, write] : writes_)
            if (write.time < time) until = change + 1;
        for (auto& [change, update] : directory_changes_)
            if (update.time < time) until = std::max(until, change + 1);
        persist_all(until);
    }

    // Record a journal entry for a new file, or for an untracked block allocation.
    void note_allocation(ino_t file) { in_journal_[file] = next_sequence(); }

    // Makes the writes to the file durable that came before the change `until`.
    void persist_writes(ino_t file, Word until = next_sequence()) {
        while (by_file_.count(file) && by_file_[file].front() < until) persist_write(by_file_[file].front());
    }

    // Make all the file's content durable. This is the safe choice for a change that cannot be tracked.
    void persist_file(ino_t file) {
        persist_writes(file);
        failed_pages_.erase(file);
        if (snapshots_.erase(file)) mapped[file] = true;
    }

    // A new file may have the inode of an earlier one.
    void forget(ino_t file) {
        mapped.erase(file);
        failed_pages_.erase(file);
    }

    // Mapped files

    // Snapshot a file that is about to be mapped for writing.
    void take_snapshot(const Descriptor& file) {
        ino_t inode = inode_of(file);
        if (mapped[inode] || snapshots_.count(inode)) return;
        for (auto each = snapshots_.begin(); each != snapshots_.end();)
            each = each->second.is_removed() ? snapshots_.erase(each) : std::next(each);
        Descriptor reader = reopen_for_reading(file);
        bool can_snapshot = reader && snapshots_.size() < max_snapshots;
        FileSnapshot& snapshot = snapshots_.emplace(inode, std::move(reader)).first->second;
        if (!snapshot.refresh() || !can_snapshot) persist_file(inode);
    }

    FileSnapshot* snapshot_of(ino_t file) {
        auto found = snapshots_.find(file);
        return found == snapshots_.end() ? nullptr : &found->second;
    }

    // Adds a write for each page that was changed through a mapping. This must precede a write, and a sync.
    // Returns whether it has found such a page.
    bool note_mapped_writes(ino_t inode, Range range = {}) {
        FileSnapshot* file = snapshot_of(inode);
        if (!file) return false;
        std::optional<Pages> changed = file->refresh(range);
        if (!changed) {
            persist_file(inode);
            return false;
        }
        Word size = file->size();
        for (auto& [start, before] : *changed) {
            Word count = std::min(file_page_size, size - start);
            add(Write{inode, start, count, size, before.substr(0, count)});
        }
        return !changed->empty();
    }

    void note_mapped_writes() {
        for (auto [file, is_untracked] : mapped) note_mapped_writes(file);
    }

    // Syncs

    // Whether any other file has unsynced writes.
    bool has_other_writes(ino_t file) const { return by_file_.size() > by_file_.count(file); }

    // Call at the start of a full sync, which, unlike fdatasync, may also commit a rename of its file.
    void journal_rename(ino_t inode) {
        if (auto found = renamed_.extract(inode)) in_journal_[inode] = std::max(in_journal_[inode], found.mapped());
    }

    // Whether a sync of this file or directory would have nothing to do.
    bool is_clean(ino_t inode, bool is_directory) const {
        bool covers_entries = sync_scope == SyncScope::directory ? is_directory : is_in_journal(inode);
        return !by_file_.count(inode) && !mapped.count(inode) && !(covers_entries && !directory_changes_.empty());
    }

    // Complete a sync, which covers only the changes before `start_sequence`. With `SyncScope::directory`, only a
    // directory's sync covers directory changes. With the other scopes, a sync does so if its inode has an uncommitted
    // journal entry, which a plain overwrite does not create.
    void finish_sync(ino_t inode, bool is_directory, Word start_sequence, Range range = {}) {
        bool covers_entries = sync_scope == SyncScope::directory ? is_directory : is_in_journal(inode);
        std::vector<Word> changes = covered_writes(inode, start_sequence, range);
        auto rest = unsynced_tail(changes, range);
        for (Word change : changes) persist_write(change);
        if (rest) {
            bytes_ += rest->second.cost_bytes();
            by_file_[inode].push_front(rest->first);
            writes_.insert(std::move(*rest));
        }
        if (!covers_entries) return;
        // Changes newer than the inode's own may still be lost, because the kernel may have committed between them.
        if (sync_scope == SyncScope::journal)
            return persist_directory_changes(std::min(start_sequence, in_journal_[inode] + 1));
        // For the narrower scopes, only log the sync. The bench works out which entries it covers.
        if (!directory_changes_.empty()) add(start_sequence, DirectoryChange{{}, inode});
    }

    // After a failed sync, Linux counts the pages as clean. Programs still read the new content from the cache, but no
    // later sync writes it, unless the page is changed again. The size of the file is kept.
    // Nothing is lost while another sync is under way, because that one will report success.
    void fail_sync(const Descriptor& file, Range range = {}) {
        ino_t inode = inode_of(file);
        std::vector<Word> changes = covered_writes(inode, next_sequence(), range);
        Descriptor reader = reopen_for_reading(file);
        auto is_direct = [&](Word change) { return writes_.at(change).is_direct; };
        if (changes.empty() || !reader || now() < syncs_until) return;
        if (std::any_of(changes.begin(), changes.end(), is_direct)) return;  // these bypass the cache
        Pages on_disk = pages_before(changes, reader, range);
        // If a page has failed before, the disk still has its content from before that failure.
        for (auto& [start, page] : failed_pages_[inode])
            if (on_disk.count(start)) on_disk[start] = page;
        for (Word change : changes) persist_write(change);
        failed_pages_[inode].merge(on_disk);
    }

    void persist_all(Word until) {
        while (!writes_.empty() && writes_.begin()->first < until) persist_write(writes_.begin()->first);
        persist_directory_changes(until);
    }

    void persist_all() {
        note_mapped_writes();
        persist_all(next_sequence());
    }

    // The changes as ../changes.py reads them: eight words each. The last is the size of the bytes that follow.
    std::string encoded() {
        enum Kind : Word { write, entry, sync, unwritten };
        note_mapped_writes();
        std::string records;
        auto append = [&](std::array<Word, 7> words, const std::string& bytes) {
            Word size = bytes.size();
            records.append(reinterpret_cast<char*>(words.data()), sizeof words);
            records.append(reinterpret_cast<char*>(&size), sizeof size).append(bytes);
        };
        for (auto& [change, each] : writes_)
            append({change, write, Word(each.time), each.file, each.start, each.count, each.size_before},
                   each.replaced + std::string(each.hole, 0));
        for (auto& [change, update] : directory_changes_) {
            if (update.synced) append({change, sync, 0, update.synced}, "");
            for (const EntryChange& each : update.entries)
                append({change, entry, Word(update.time), each.directory, each.before, each.after, each.was_directory},
                       each.name);
        }
        for (auto& [file, pages] : failed_pages_)
            for (auto& [start, page] : pages) append({0, unwritten, 0, file, start}, page);
        return records;
    }

private:
    std::map<Word, Write> writes_;
    std::map<Word, DirectoryChange> directory_changes_;
    std::map<ino_t, std::deque<Word>> by_file_;  // the keys of `writes_`
    size_t bytes_ = 0;
    std::map<ino_t, FileSnapshot> snapshots_;
    std::map<ino_t, Pages> failed_pages_;  // the on-disk content of pages whose sync failed
    Time time_ = 0;                        // when the node's latest slice began
    std::map<ino_t, Word> in_journal_;     // the latest change of the size or the entries of each inode
    std::map<ino_t, Word> renamed_;        // the latest change that gave each inode a name
    Word committed_ = 0;                   // the first change that the journal has not committed

    bool is_in_journal(ino_t inode) const {
        auto found = in_journal_.find(inode);
        return found != in_journal_.end() && found->second >= committed_;
    }

    // Return the writes that a sync of this range makes durable, oldest first. A write that changes the size or
    // straddles the range depends on earlier writes in the undo log, so all of them are included with it.
    std::vector<Word> covered_writes(ino_t file, Word until, Range range) const {
        std::vector<Word> changes;
        auto found = by_file_.find(file);
        if (found == by_file_.end()) return changes;
        bool includes_earlier = false;
        for (auto change = found->second.rbegin(); change != found->second.rend(); ++change) {
            if (*change >= until) continue;
            const Write& write = writes_.at(*change);
            if (!includes_earlier && write.lies_beyond(range.end)) continue;
            bool is_inside = range.contains(write.range());
            includes_earlier |= write.changes_size() || (!is_inside && range.overlaps(write.range()));
            if (includes_earlier || is_inside) changes.push_back(*change);
        }
        return {changes.rbegin(), changes.rend()};
    }

    // If the write that pulls in all earlier ones crosses the range's end, return its still unsynced remainder.
    std::optional<std::pair<Word, Write>> unsynced_tail(const std::vector<Word>& changes, Range range) const {
        for (auto change = changes.rbegin(); change != changes.rend(); ++change) {
            const Write& write = writes_.at(*change);
            if (write.crosses(range.end)) return std::pair(*change, write.tail_from(range.end));
            if (write.changes_size() || !range.contains(write.range())) break;
        }
        return std::nullopt;
    }

    // The pages of the range that these writes have changed, with the content from before them.
    Pages pages_before(const std::vector<Word>& changes, const Descriptor& reader, Range range) const {
        Pages pages;
        Word size = size_of_file(reader);
        for (auto change = changes.rbegin(); change != changes.rend(); ++change) {
            const Write& write = writes_.at(*change);
            Word end = std::min({write.start + write.count, size, range.end});
            for (Word at = std::max(write.start, range.start); at < end; at++) {
                Word start = Range{at}.first_page(), offset = at - write.start;
                std::string& page = pages[start];
                if (page.empty()) page = read_page(reader, start);
                page[at - start] = offset < write.replaced.size() ? write.replaced[offset] : 0;
            }
        }
        return pages;
    }

    // Persist the oldest changes until the log is within its limits.
    void write_back() {
        while (writes_.size() + directory_changes_.size() > max_unsynced_changes || bytes_ > max_unsynced_bytes) {
            auto oldest = [](const auto& changes) { return changes.empty() ? UINT64_MAX : changes.begin()->first; };
            persist_all(std::min(oldest(writes_), oldest(directory_changes_)) + 1);
        }
    }

    // Make one write durable. Older writes to the same bytes must already be durable.
    void persist_write(Word change) {
        Write write = std::move(writes_.extract(change).mapped());
        bytes_ -= write.cost_bytes();
        std::deque<Word>& file_writes = by_file_[write.file];
        file_writes.erase(std::find(file_writes.begin(), file_writes.end(), change));
        if (file_writes.empty()) by_file_.erase(write.file);
        // This write takes its whole pages to the disk, which repairs an earlier failed sync of them.
        if (auto found = failed_pages_.find(write.file); found != failed_pages_.end()) {
            Pages& pages = found->second;
            pages.erase(pages.lower_bound(write.range().first_page()), pages.lower_bound(write.range().end));
        }
    }

    void persist_directory_changes(Word until) {
        committed_ = std::max(committed_, until);
        while (!directory_changes_.empty() && directory_changes_.begin()->first < until) {
            auto oldest = directory_changes_.extract(directory_changes_.begin());
            bytes_ -= oldest.mapped().cost_bytes;
            if (auto file = oldest.mapped().removed) drop_link(*file, removed_path(oldest.key()));
        }
    }

    // Remove a hidden link. If it was the file's last link, the file's writes can never be undone.
    void drop_link(Inode file, const std::string& path) {
        if (struct stat status; lstat(path.c_str(), &status) == 0 && status.st_nlink == 1) {
            persist_writes(file.second);
            in_journal_.erase(file.second);
        }
        unlink(path.c_str());
        if (--hidden_links[file] == 0) hidden_links.erase(file);
    }
};

// Keyed by node number. A disk outlives its node's processes.
inline std::map<int64_t, Disk> disks;

inline Disk* disk_of(const Node& node) {
    auto found = disks.find(node.number);
    return found == disks.end() ? nullptr : &found->second;
}

// Return an open file's path. In a container, a file of a volume gets its path in the node's directory.
inline std::string real_path(const Descriptor& file) {
    char text[PATH_MAX];
    ssize_t size = readlinkat(proc_self_fd(), std::to_string(*file).c_str(), text, sizeof text);
    std::string path(text, std::max<ssize_t>(0, size));
    std::string outer = path_outside_container(path);
    if (outer == path || outer.rfind("/sys/", 0) != 0) return path;  // Node directories are below /sys.
    // A file that was opened outside, such as the log, may only seem to be in a volume.
    struct stat by_descriptor, by_path;
    if (fstat(*file, &by_descriptor) < 0) return path;
    constexpr std::string_view suffix = " (deleted)";
    bool is_removed = path.size() > suffix.size() && path.substr(path.size() - suffix.size()) == suffix;
    return is_removed || (lstat(outer.c_str(), &by_path) == 0 && by_path.st_ino == by_descriptor.st_ino) ? outer : path;
}

// The disk that has this file or directory, if any.
inline Disk* disk_containing(const Descriptor& file) {
    if (disks.empty() || !file) return nullptr;
    std::string path = real_path(file) + "/";
    for (auto& [number, disk] : disks)
        if (path.rfind(disk.directory, 0) == 0) return &disk;
    return nullptr;
}

// Start a new undo log. The directory's current contents count as durable.
inline void mount_disk(Disk& disk, const std::string& directory, SyncScope sync_scope, Word seed) {
    Descriptor root(check(open(directory.c_str(), O_PATH | O_CLOEXEC), directory + " cannot be opened"));
    mkdir(removed_files, 0700);
    disk.persist_all();
    DiskErrors errors = disk.errors;
    disk = {};
    disk.directory = real_path(root) + "/";
    disk.sync_scope = sync_scope;
    disk.random = {seed};
    disk.errors = errors;
    note_new_entries(disk.directory);
}

inline void unmount_disks() {
    for (auto& [number, disk] : disks) disk.persist_all();
    rmdir(removed_files);
}

inline bool must_end_slice(const Node& node) {
    Disk* disk = disk_of(node);
    return node.is_at_fault_point || (disk && disk->slice_end != SliceEnd::none);
}

inline SliceEnd take_slice_end(Node& node) {
    if (std::exchange(node.is_at_fault_point, false)) return SliceEnd::point;
    return must_end_slice(node) ? std::exchange(disk_of(node)->slice_end, SliceEnd::none) : SliceEnd::none;
}

}  // namespace tracer
