// Tracks the space already allocated to files. Writes to it succeed even on a full disk, as on ext4 and XFS.
#pragma once
#include "file_times.hpp"
#include "pages.hpp"

namespace tracer {

// The ranges from `fallocate`. The kernel shows them as holes until they are written.
inline std::map<Inode, std::vector<Range>> reserved;

// Add a range, or merge it into the latest one if it starts within that one or at its end.
inline void reserve(const struct stat& file, Range range) {
    std::vector<Range>& ranges = reserved[{file.st_dev, file.st_ino}];
    if (ranges.empty() || range.start > ranges.back().end || range.start < ranges.back().start)
        return ranges.push_back(range);
    ranges.back().end = std::max(ranges.back().end, range.end);
}

// A truncation to `size` frees the space beyond it.
inline void release_reserved(const struct stat& file, Word size) {
    if (auto found = reserved.find({file.st_dev, file.st_ino}); found != reserved.end())
        for (Range& range : found->second) range.end = std::min(range.end, size);
}

// Whether each byte of the range is reserved, or was written before. It moves the position of `reader`.
inline bool has_space(const Descriptor& reader, const struct stat& file, Range range) {
    const std::vector<Range>& ranges = reserved[{file.st_dev, file.st_ino}];
    for (Word start = range.start; start < range.end;) {
        // Skip the written data or reserved range at `start`, whichever reaches further.
        Word end = std::max<off_t>(start, lseek(*reader, start, SEEK_HOLE));
        for (Range each : ranges)
            if (each.start <= start) end = std::max(end, each.end);
        if (end == start) return false;
        start = end;
    }
    return true;
}

}  // namespace tracer
