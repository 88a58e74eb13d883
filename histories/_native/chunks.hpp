// Reads JSON Lines in chunks. Any thread may parse a chunk, which needs no knowledge of other lines. The calling thread
// does the rest in file order: it assigns ids to texts, pairs events and counts lines.
//
// The chunks depend only on the file, so the result is the same for any number of threads.
#pragma once

#include <algorithm>

#include "../../splitbrain/support/ordered_tasks.hpp"
#include "interned.hpp"

namespace splitbrain {

// Splits the text after the first newline beyond each 64 KiB. A parsed chunk then fits into a core's cache.
inline std::vector<Text> chunks_of(Text text) {
    constexpr size_t chunk_bytes = 1 << 16;
    std::vector<Text> chunks;
    while (!text.empty()) {
        const size_t newline = text.find('\n', chunk_bytes);
        chunks.push_back(newline == Text::npos ? text : text.substr(0, newline + 1));
        text.remove_prefix(chunks.back().size());
    }
    return chunks;
}

struct Line {
    int64_t begin, end;  // offsets in the file
    int64_t number;
};

// The non-blank lines of a chunk, numbered from 0.
template <class Parser>
struct ParsedChunk {
    TextList texts;
    std::vector<std::pair<Line, typename Parser::Result>> lines;
    int64_t line_count = 0;  // including blank lines

    ParsedChunk(Text data, Text chunk) {
        constexpr size_t usual_lines = 1024;
        lines.reserve(usual_lines);
        for (Parser parser; !chunk.empty(); ++line_count) {
            const Text line = chunk.substr(0, chunk.find('\n'));
            const int64_t begin = line.data() - data.data(), end = begin + static_cast<int64_t>(line.size());
            // Most lines begin with a brace, which saves the search for a non-blank character.
            if (chunk[0] == '{' || line.find_first_not_of(" \t\r") != Text::npos)
                lines.emplace_back(Line{begin, end, line_count}, parser.parse(line, texts));
            chunk.remove_prefix(std::min(line.size() + 1, chunk.size()));
        }
    }
};

// Calls `body(parsed, line, ids)` in order for each non-blank line from the offset `begin` on.
// `parsed` is the result of `Parser::parse(text, list)`, and `ids` maps the indices in that list to ids in `texts`.
template <class Parser, class Body>
void for_each_line(Text data, size_t begin, const Threads& threads, InternTable& texts, Body body) {
    const Text skipped = data.substr(0, begin);
    const std::vector<Text> chunks = chunks_of(data.substr(skipped.size()));
    int64_t first_line = 1 + std::count(skipped.begin(), skipped.end(), '\n');
    const auto parse = [&](Task task) { return ParsedChunk<Parser>(data, chunks[task.index]); };
    run_in_order(chunks.size(), threads, parse, [&](const ParsedChunk<Parser>& chunk) {
        const TextIds ids = texts.intern_all(chunk.texts);
        for (const auto& [line, parsed] : chunk.lines)
            body(parsed, Line{line.begin, line.end, first_line + line.number}, ids);
        first_line += chunk.line_count;
    });
}

}  // namespace splitbrain
