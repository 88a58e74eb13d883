// Reads a large file into memory. Most of the time goes to page faults, which threads share and huge pages avoid.
#pragma once

#ifdef __linux__
#include <sys/mman.h>
#include <unistd.h>
#endif

#include "../../splitbrain/support/ordered_tasks.hpp"
#include "scan.hpp"

namespace splitbrain {

// Fills `data` with the first `size` bytes of the file. `require` throws if a read fails or is short, and on other
// systems than Linux.
inline void read_in_parallel([[maybe_unused]] int descriptor, [[maybe_unused]] char* data, [[maybe_unused]] size_t size,
                             [[maybe_unused]] const Threads& threads) {
#ifdef __linux__
    const auto page_bytes = static_cast<size_t>(sysconf(_SC_PAGESIZE));
    const size_t to_next_page = page_bytes - reinterpret_cast<uintptr_t>(data) % page_bytes;
    if (size > to_next_page)  // The kernel may refuse this hint.
        madvise(data + to_next_page, (size - to_next_page) / page_bytes * page_bytes, MADV_HUGEPAGE);

    static constexpr size_t block_bytes = 4 << 20;
    const auto read_block = [&](Task task) {
        const size_t offset = task.index * block_bytes, count = std::min(block_bytes, size - offset);
        return pread(descriptor, data + offset, count, static_cast<off_t>(offset)) == static_cast<ssize_t>(count);
    };
    run_in_order((size + block_bytes - 1) / block_bytes, threads, read_block, [](bool is_whole) { require(is_whole); });
#else
    require(false);
#endif
}

}  // namespace splitbrain
