// Snapshots of file pages, which reveal writes through a memory mapping. Such writes make no system call.
#pragma once
#include <algorithm>

#include "node.hpp"

namespace tracer {

constexpr Word file_page_size = 4096;

// Pages keyed by file offset.
using Pages = std::map<Word, std::string>;

// The bytes of a file from `start` up to `end`.
struct Range {
    Word start = 0, end = INT64_MAX;

    Word first_page() const { return start / file_page_size * file_page_size; }
    bool overlaps(Range other) const { return start < other.end && other.start < end; }
    bool contains(Range other) const { return start <= other.start && other.end <= end; }
};

// Beyond the end of the file, the page has zeros.
inline std::string read_page(const Descriptor& file, Word start) {
    std::string page(file_page_size, 0);
    check(pread(*file, page.data(), file_page_size, start), "a file of the program cannot be read");
    return page;
}

inline Word size_of_file(const Descriptor& file) { return std::max<off_t>(0, lseek(*file, 0, SEEK_END)); }

// The latest snapshot of a mapped file. Zero pages are omitted, so holes cost nothing.
class FileSnapshot {
public:
    explicit FileSnapshot(Descriptor reader) : reader_(std::move(reader)) {}

    // Refresh the snapshot, and return the previous content of the changed pages. Return nullopt if the file is too
    // large to compare at each sync.
    std::optional<Pages> refresh(Range range = {}) {
        static const std::string zeros(file_page_size, 0);
        Pages changed;
        Word compared_bytes = 0, end = std::min(range.end, size());
        for (Word start = next_data(range.first_page()); start < end; start = next_data(start + file_page_size)) {
            if ((compared_bytes += file_page_size) > max_compared_bytes) return std::nullopt;
            std::string page = read_page(reader_, start);
            auto previous = pages_.find(start);
            const std::string& before = previous == pages_.end() ? zeros : previous->second;
            if (page == before) continue;
            changed[start] = before;
            pages_[start] = std::move(page);
        }
        return changed;
    }

    // Truncate the snapshot along with the file.
    void truncate(Word size) {
        pages_.erase(pages_.lower_bound(size), pages_.end());
        if (auto last = pages_.find(Range{size}.first_page()); last != pages_.end())
            std::fill(last->second.begin() + size % file_page_size, last->second.end(), 0);
    }

    Word size() const { return size_of_file(reader_); }

    bool is_removed() const {
        struct stat status;
        return fstat(*reader_, &status) < 0 || !status.st_nlink;
    }

private:
    static constexpr Word max_compared_bytes = 64 << 20;

    Descriptor reader_;
    Pages pages_;

    // Return the first page at or after `start` that is not a hole.
    Word next_data(Word start) const {
        if (pages_.count(start)) return start;  // A page in the snapshot is always compared.
        off_t found = lseek(*reader_, start, SEEK_DATA);
        return found < 0 ? UINT64_MAX : Range{Word(found)}.first_page();
    }
};

}  // namespace tracer
