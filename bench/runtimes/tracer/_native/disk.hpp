// An undo log of the unsynced changes under a node's directory. To "keep" a change means to make it durable.
//
// The real files always hold what programs see. Only after a power failure does the bench fetch the log and undo the
// lost changes (../power_cut.py). A write therefore costs a copy of the overwritten bytes until it is synced.
#pragma once
#include <array>
#include <climits>
#include <deque>

#include "container.hpp"
#include "space.hpp"

namespace tracer {

// Beyond these limits the oldest changes become durable, as Linux too writes them back in the end.
constexpr size_t most_changes = 4096, most_bytes = 64 << 20;
constexpr Time between_looks = 30 * second;  // between scans of mapped files, which date their writes
constexpr size_t most_watched = 128;  // mapped files; each takes a descriptor

// An unlinked file gets a hidden hard link in this workspace folder, so that it can be restored and its inode is not
// reused. These links are subtracted from the link counts that programs see.
constexpr auto removed_files = ".removed";
inline std::map<Inode, int> hidden_links;

inline int hidden_links_of(Inode inode) {
    auto found = hidden_links.find(inode);
    return found == hidden_links.end() ? 0 : found->second;
}

// Return the next sequence number, shared by all disks.
inline Word next_change() {
    static Word last = 0;
    return ++last;
}

inline std::string removed_path(Word change) { return std::string(removed_files) + "/" + std::to_string(change); }

// A write of `count` bytes, or a change of the size.
struct Write {
    ino_t file;
    Word start, count, size_before;
    std::string replaced;  // the previous bytes at `start`
    bool is_direct = false;
    Time time = 0;
    Word hole = 0;  // the zeros that follow `replaced`

    size_t weight() const { return std::max<size_t>(count, replaced.size() + hole); }
    bool changes_size() const { return !count || start + count > size_before; }
    Range range() const { return count ? Range{start, start + count} : Range{start}; }
    bool lies_behind(Word place) const { return count && start >= place && size_before >= place; }
    bool crosses(Word place) const { return start < place && place < start + count; }

    // Return the remainder of a write that crosses offset `place`, once the bytes before that offset are durable.
    Write behind(Word place) const {
        Word head = place - start, of_replaced = std::min<Word>(head, replaced.size());
        Write rest = *this;
        rest.start = place;
        rest.count -= head;
        rest.size_before = std::max(size_before, place);
        rest.replaced.erase(0, of_replaced);
        rest.hole -= std::min(hole, head - of_replaced);
        return rest;
    }
};

// A directory entry's change from one inode to another. 0 means none.
struct Entry {
    ino_t directory;
    std::string name;
    ino_t before, after;
    bool was_directory;
};

// Either entries that change atomically, as in a rename, or a sync of a directory or file.
struct Names {
    std::vector<Entry> entries;
    ino_t synced = 0;
    std::optional<Inode> removed;  // the file with a hidden link
    Descriptor removed_directory;  // held open so that its inode is not reused
    size_t weight = 0;             // the bytes charged for these two
    Time time = 0;
};

// Which directory changes a sync makes durable. See `SyncScope` in ../changes.py.
enum class Naming { directory, file, journal };

// Why a slice has ended early: the bench may want to kill the node here.
enum class Moment : int64_t { none, after_send, writes, sync_start, sync_done, point, question };

// The failure rates in parts per million, and the number of failed calls.
struct DiskErrors {
    Word syncs = 0, writes = 0, count = 0;
};

// The path by which the tracer can open the file of one of its descriptors anew.
inline std::string path_of(const Descriptor& file) { return "/proc/self/fd/" + std::to_string(*file); }

// Return /proc/self/fd. A lookup relative to it is several times faster than a full path.
inline int own_descriptors() {
    static Descriptor folder(check(open("/proc/self/fd", O_PATH | O_CLOEXEC), "/proc/self/fd cannot be opened"));
    return *folder;
}

// Reopen a file for reading: the program's descriptor may be write-only, and its position must not move.
inline Descriptor reader_of(const Descriptor& file) {
    return Descriptor(openat(own_descriptors(), std::to_string(*file).c_str(), O_RDONLY | O_CLOEXEC));
}

// Files are identified by inode number alone. A collision with another device can only make more data durable.
class Disk {
public:
    std::string directory;
    Naming naming = Naming::directory;
    Random random;
    DiskErrors errors;
    bool is_stalled = false;  // whether it has stopped, so that no sync returns
    Time blocked_until = 0;   // changes of files and names wait until this time
    Time syncs_until = 0;     // when the last sync that has begun will end
    Moment moment = Moment::none;
    std::set<pid_t> let_through;   // the threads that were held before a call, and now repeat it
    std::map<ino_t, bool> mapped;  // files with shared mappings, and whether their mapped writes are untracked

    void add(Write write) {
        Word change = next_change();
        write.time = time_;
        if (write.changes_size()) in_journal_[write.file] = change;
        bytes_ += write.weight();
        by_file_[write.file].push_back(change);
        writes_.emplace(change, std::move(write));
        write_back();
    }

    void add(Word change, Names names) {
        names.time = time_;
        for (const Entry& entry : names.entries) {
            in_journal_[entry.directory] = change;
            if (entry.after) renamed_[entry.after] = change;
        }
        bytes_ += names.weight;
        if (names.removed) hidden_links[*names.removed]++;
        names_.emplace(change, std::move(names));
        write_back();
    }

    // A slice of the node begins.
    void pass_time(Time time) {
        if (time / between_looks != time_ / between_looks && !is_former) note_mapped_writes();
        time_ = time;
    }

    // Simulate write-back: make the changes before this time durable.
    void keep_older(Time time) {
        note_mapped_writes();
        Word until = 0;
        for (auto& [change, write] : writes_)
            if (write.time < time) until = change + 1;
        for (auto& [change, names] : names_)
            if (names.time < time) until = std::max(until, change + 1);
        keep_all(until);
    }

    // Record a journal entry for a new file, or for an untracked block allocation.
    void note_allocation(ino_t file) { in_journal_[file] = next_change(); }

    // Makes the writes to the file durable that came before the change `until`.
    void keep_writes(ino_t file, Word until = next_change()) {
        while (by_file_.count(file) && by_file_[file].front() < until) keep_write(by_file_[file].front());
    }

    // Make all the file's content durable. This is the safe choice for a change that cannot be tracked.
    void keep_file(ino_t file) {
        keep_writes(file);
        unwritten_.erase(file);
        if (watched_.erase(file)) mapped[file] = true;
    }

    // A new file may have the inode of an earlier one.
    void forget(ino_t file) {
        mapped.erase(file);
        unwritten_.erase(file);
    }

    // Mapped files

    // Snapshot a file that is about to be mapped for writing.
    void watch(const Descriptor& file) {
        ino_t inode = inode_of(file);
        if (mapped[inode] || watched_.count(inode)) return;
        for (auto each = watched_.begin(); each != watched_.end();)
            each = each->second.is_removed() ? watched_.erase(each) : std::next(each);
        Descriptor reader = reader_of(file);
        bool can_watch = reader && watched_.size() < most_watched;
        if (!watched_.emplace(inode, std::move(reader)).first->second.look() || !can_watch) keep_file(inode);
    }

    MappedFile* watched(ino_t file) {
        auto found = watched_.find(file);
        return found == watched_.end() ? nullptr : &found->second;
    }

    // Adds a write for each page that was changed through a mapping. This must precede a write, and a sync.
    void note_mapped_writes(ino_t inode, Range range = {}) {
        MappedFile* file = watched(inode);
        if (!file) return;
        std::optional<Pages> changed = file->look(range);
        if (!changed) return keep_file(inode);
        Word size = file->size();
        for (auto& [start, before] : *changed) {
            Word count = std::min(file_page, size - start);
            add(Write{inode, start, count, size, before.substr(0, count)});
        }
    }

    void note_mapped_writes() {
        for (auto [file, is_unseen] : mapped) note_mapped_writes(file);
    }

    // Syncs

    // Whether any other file has unsynced writes.
    bool has_other_writes(ino_t file) const { return by_file_.size() > by_file_.count(file); }

    // Call at the start of a full sync, which, unlike fdatasync, also commits a rename of its file.
    void want_name(ino_t inode) {
        if (auto found = renamed_.extract(inode)) in_journal_[inode] = std::max(in_journal_[inode], found.mapped());
    }

    // Whether a sync of this file or directory would have nothing to do.
    bool is_clean(ino_t inode, bool is_directory) const {
        bool covers_names = naming == Naming::directory ? is_directory : is_in_journal(inode);
        return !by_file_.count(inode) && !mapped.count(inode) && !(covers_names && !names_.empty());
    }

    // Complete a sync, which covers only the changes before `began`. It commits the journal only if its inode needs
    // that, so syncing a plain overwrite makes no directory change durable. Directory changes newer than the inode's
    // own change may also be lost, because the kernel may have committed between them.
    void finish_sync(ino_t inode, bool is_directory, Word began, Range range = {}) {
        bool covers_names = naming == Naming::directory ? is_directory : is_in_journal(inode);
        std::vector<Word> changes = covered(inode, began, range);
        auto rest = rest_behind(changes, range);
        for (Word change : changes) keep_write(change);
        if (rest) {
            bytes_ += rest->second.weight();
            by_file_[inode].push_front(rest->first);
            writes_.insert(std::move(*rest));
        }
        if (!covers_names) return;
        if (naming == Naming::journal) return keep_names(is_former ? began : std::min(began, in_journal_[inode] + 1));
        if (!names_.empty()) add(began, Names{{}, inode});
    }

    // After a failed sync, Linux counts the pages as clean. Programs still read the new content from the cache, but no
    // later sync writes it, unless the page is changed again. The size of the file is kept.
    // Nothing is lost while another sync is under way, because that one will report success.
    void fail_sync(const Descriptor& file, Range range = {}) {
        ino_t inode = inode_of(file);
        std::vector<Word> changes = covered(inode, next_change(), range);
        Descriptor reader = reader_of(file);
        auto is_direct = [&](Word change) { return writes_.at(change).is_direct; };
        if (changes.empty() || !reader || now() < syncs_until) return;
        if (std::any_of(changes.begin(), changes.end(), is_direct)) return;  // these bypass the cache
        Pages on_disk = pages_before(changes, reader, range);
        for (auto& [start, page] : unwritten_[inode])
            if (on_disk.count(start)) on_disk[start] = page;
        for (Word change : changes) keep_write(change);
        unwritten_[inode].merge(on_disk);
    }

    void keep_all(Word until) {
        while (!writes_.empty() && writes_.begin()->first < until) keep_write(writes_.begin()->first);
        keep_names(until);
    }

    void keep_all() {
        note_mapped_writes();
        keep_all(next_change());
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
        for (auto& [change, names] : names_) {
            if (names.synced) append({change, sync, 0, names.synced}, "");
            for (const Entry& each : names.entries)
                append({change, entry, Word(names.time), each.directory, each.before, each.after, each.was_directory},
                       each.name);
        }
        for (auto& [file, pages] : unwritten_)
            for (auto& [start, page] : pages) append({0, unwritten, 0, file, start}, page);
        return records;
    }

private:
    std::map<Word, Write> writes_;
    std::map<Word, Names> names_;
    std::map<ino_t, std::deque<Word>> by_file_;  // the keys of `writes_`
    size_t bytes_ = 0;
    std::map<ino_t, MappedFile> watched_;
    std::map<ino_t, Pages> unwritten_;  // the on-disk content of pages whose sync failed
    Time time_ = 0;                     // when the node's latest slice began
    std::map<ino_t, Word> in_journal_;  // the latest change of the size or the entries of each inode
    std::map<ino_t, Word> renamed_;     // the latest change that gave each inode a name
    Word committed_ = 0;                // the first change that the journal has not committed

    bool is_in_journal(ino_t inode) const {
        auto found = in_journal_.find(inode);
        return is_former || (found != in_journal_.end() && found->second >= committed_);
    }

    // Return the writes that a sync of this range makes durable, oldest first. A write that changes the size or
    // straddles the range depends on earlier writes in the undo log, so all of them are included with it.
    std::vector<Word> covered(ino_t file, Word until, Range range) const {
        std::vector<Word> changes;
        auto found = by_file_.find(file);
        if (found == by_file_.end()) return changes;
        bool takes_all = false;
        for (auto change = found->second.rbegin(); change != found->second.rend(); ++change) {
            if (*change >= until) continue;
            const Write& write = writes_.at(*change);
            if (!takes_all && !is_former && write.lies_behind(range.end)) continue;
            bool is_inside = range.contains(write.range());
            takes_all |= write.changes_size() || (!is_inside && range.overlaps(write.range()));
            if (takes_all || is_inside) changes.push_back(*change);
        }
        return {changes.rbegin(), changes.rend()};
    }

    // If the write that pulls in all earlier ones crosses the range's end, return its still unsynced remainder.
    std::optional<std::pair<Word, Write>> rest_behind(const std::vector<Word>& changes, Range range) const {
        for (auto change = changes.rbegin(); change != changes.rend() && !is_former; ++change) {
            const Write& write = writes_.at(*change);
            if (write.crosses(range.end)) return std::pair(*change, write.behind(range.end));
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
                Word start = Range{at}.first_page(), place = at - write.start;
                std::string& page = pages[start];
                if (page.empty()) page = read_page(reader, start);
                page[at - start] = place < write.replaced.size() ? write.replaced[place] : 0;
            }
        }
        return pages;
    }

    void write_back() {
        while (writes_.size() + names_.size() > most_changes || bytes_ > most_bytes) {
            auto oldest = [](const auto& changes) { return changes.empty() ? UINT64_MAX : changes.begin()->first; };
            keep_all(std::min(oldest(writes_), oldest(names_)) + 1);
        }
    }

    // Make one write durable. Older writes to the same bytes must already be durable.
    void keep_write(Word change) {
        Write write = std::move(writes_.extract(change).mapped());
        bytes_ -= write.weight();
        std::deque<Word>& of_file = by_file_[write.file];
        of_file.erase(std::find(of_file.begin(), of_file.end(), change));
        if (of_file.empty()) by_file_.erase(write.file);
        if (auto found = unwritten_.find(write.file); found != unwritten_.end()) {
            Pages& pages = found->second;
            pages.erase(pages.lower_bound(write.range().first_page()), pages.lower_bound(write.range().end));
        }
    }

    void keep_names(Word until) {
        committed_ = std::max(committed_, until);
        while (!names_.empty() && names_.begin()->first < until) {
            auto oldest = names_.extract(names_.begin());
            bytes_ -= oldest.mapped().weight;
            if (auto file = oldest.mapped().removed) drop_link(*file, removed_path(oldest.key()));
        }
    }

    void drop_link(Inode file, const std::string& path) {
        if (struct stat status; lstat(path.c_str(), &status) == 0 && status.st_nlink == 1) {
            keep_writes(file.second);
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

// In a container, a file of a volume has the path that the volume has in its node's directory.
inline std::string real_path(const Descriptor& file) {
    char text[PATH_MAX];
    ssize_t size = readlinkat(own_descriptors(), std::to_string(*file).c_str(), text, sizeof text);
    std::string path(text, std::max<ssize_t>(0, size));
    std::string outer = outer_path(path);
    if (outer == path || outer.rfind("/sys/", 0)) return path;
    // A file that was opened outside, such as the log, may only seem to be in a volume.
    struct stat own, named;
    if (fstat(*file, &own) < 0) return path;
    bool is_removed = path.size() > 10 && path.compare(path.size() - 10, 10, " (deleted)") == 0;
    return is_removed || (lstat(outer.c_str(), &named) == 0 && named.st_ino == own.st_ino) ? outer : path;
}

// The disk that has this file or directory, if any.
inline Disk* disk_with(const Descriptor& file) {
    if (disks.empty() || !file) return nullptr;
    std::string path = real_path(file) + "/";
    for (auto& [number, disk] : disks)
        if (path.rfind(disk.directory, 0) == 0) return &disk;
    return nullptr;
}

// Start a new undo log. The directory's current contents count as durable.
inline void mount_disk(Disk& disk, const std::string& directory, Naming naming, Word seed) {
    Descriptor root(check(open(directory.c_str(), O_PATH | O_CLOEXEC), directory + " cannot be opened"));
    mkdir(removed_files, 0700);
    disk.keep_all();
    DiskErrors errors = disk.errors;
    disk = {};
    disk.directory = real_path(root) + "/";
    disk.naming = is_former && naming == Naming::file ? Naming::journal : naming;
    disk.random = {seed};
    disk.errors = errors;
    note_new_directories(disk.directory);
}

inline void unmount_disks() {
    for (auto& [number, disk] : disks) disk.keep_all();
    rmdir(removed_files);
}

inline bool is_at_moment(const Node& node) {
    Disk* disk = disk_of(node);
    return node.is_at_point || (disk && disk->moment != Moment::none);
}

inline Moment take_moment(Node& node) {
    if (std::exchange(node.is_at_point, false)) return Moment::point;
    return is_at_moment(node) ? std::exchange(disk_of(node)->moment, Moment::none) : Moment::none;
}

}  // namespace tracer
