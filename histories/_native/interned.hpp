// String interning, and lookup of a JSON object's fields by name.
// For unsupported input `require` throws, and Python reads the file instead.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "hashed_text.hpp"

namespace splitbrain {

class InternTable {
public:
    InternTable() : slots_(1 << 12) { add("null"); }

    // Returns the text's id, which is 0 for `null` and for an empty text. The text must outlive this object.
    int32_t intern(Text text) { return is_null_text(text) ? 0 : intern(HashedText(text)); }

    // Interns the texts in order. A large table does not fit into the cache, so its slots are fetched ahead.
    TextIds intern_all(const TextList& list) {
        constexpr size_t lookahead = 24;
        const std::vector<HashedText>& entries = list.entries;
        TextIds ids(entries.size() + 1);
        for (size_t i = 0; i < entries.size(); ++i) {
            if (i + lookahead < entries.size())
                __builtin_prefetch(&slots_[slot_of(entries[i + lookahead], no_id).home_index(slots_.size())]);
            ids[i + 1] = intern(entries[i]);
        }
        return ids;
    }

    int32_t intern(const HashedText& hashed) {
        const Text text = hashed.text;
        if (int32_t* const entry = integer_entry(hashed.integer)) {
            if (*entry == no_id) *entry = add(text);
            return *entry;
        }
        const Slot wanted = slot_of(hashed, static_cast<int32_t>(texts_.size()));
        size_t at = wanted.home_index(slots_.size());
        for (int probes = 0; slots_[at].id != no_id; at = (at + 1) & (slots_.size() - 1)) {
            require(++probes < max_probes);
            const Slot& slot = slots_[at];
            // A slot holds a text of up to eight bytes itself, but only the hash of a longer one.
            if (slot.bytes == wanted.bytes && slot.size == wanted.size && (text.size() <= 8 || texts_[slot.id] == text))
                return slot.id;
        }
        slots_[at] = wanted;
        add(text);
        if (2 * ++used_ > slots_.size()) grow();
        return wanted.id;
    }

    // All texts in id order, as one JSON list.
    std::string json_list() const {
        size_t size = 1;
        for (const Text text : texts_) size += text.size() + 1;
        std::string joined;
        joined.reserve(size);
        for (const Text text : texts_) {
            joined += joined.empty() ? '[' : ',';
            joined += text;
        }
        joined += ']';
        return joined;
    }

    size_t size() const { return texts_.size(); }

    Text operator[](size_t id) const { return texts_[id]; }

private:
    int32_t add(Text text) {
        require(texts_.size() < max_texts);
        texts_.push_back(text);
        return static_cast<int32_t>(texts_.size()) - 1;
    }

    // Most values are integers, often consecutive, so their ids are stored in cache-friendly pages. Returns the
    // integer's entry, or null for other texts and for integers without a page.
    int32_t* integer_entry(uint64_t value) {
        if (value == HashedText::no_integer) return nullptr;
        // A direct-mapped table: the first page to claim a slot keeps it.
        Page& page = pages_[value / page_size % page_slots];
        if (page.index == Page::none) {
            page.index = value / page_size;
            // Limit the pages, because scattered integers would each allocate one.
            if (++page_count_ <= base_page_limit + texts_.size() / texts_per_extra_page)
                page.ids.assign(page_size, no_id);
        }
        return page.index == value / page_size && !page.ids.empty() ? &page.ids[value % page_size] : nullptr;
    }

    struct Page {
        static constexpr uint64_t none = UINT64_MAX;
        uint64_t index = none;  // its first integer, divided by `page_size`
        std::vector<int32_t> ids;
    };

    static constexpr size_t page_size = 2048, page_slots = 4096;
    static constexpr size_t base_page_limit = 256, texts_per_extra_page = 256;
    static constexpr int32_t no_id = -1;
    static constexpr size_t max_texts = size_t{1} << 30;
    // The probe limit. Only deliberately colliding texts reach it.
    static constexpr int max_probes = 1000;

    // A text of up to eight bytes is stored inline, so comparing it needs no random access to the file. For a longer
    // text, `bytes` is a hash and `size` is 9.
    struct Slot {
        uint64_t bytes = 0;
        int32_t size = 0, id = no_id;

        size_t home_index(size_t slots) const {
            return HashedText::mix(static_cast<uint64_t>(size), bytes) & (slots - 1);
        }
    };

    static Slot slot_of(const HashedText& hashed, int32_t id) {
        return {hashed.bytes, static_cast<int32_t>(std::min<size_t>(hashed.text.size(), 9)), id};
    }

    void grow() {
        std::vector<Slot> old_slots(2 * slots_.size());
        old_slots.swap(slots_);
        for (const Slot& slot : old_slots) {
            if (slot.id == no_id) continue;
            size_t at = slot.home_index(slots_.size());
            while (slots_[at].id != no_id) at = (at + 1) & (slots_.size() - 1);
            slots_[at] = slot;
        }
    }

    std::vector<Slot> slots_;
    size_t used_ = 0;
    std::vector<Page> pages_{page_slots};
    size_t page_count_ = 0;
    std::vector<Text> texts_;
};

// Returns the name's index, or `FieldCount` if it is absent. The search starts at `next`, because fields are usually in
// order.
template <size_t FieldCount>
size_t index_of(Text name, const Text (&names)[FieldCount], size_t next) {
    for (size_t at = next; at < FieldCount; ++at)
        if (name == names[at]) return at;
    for (size_t at = 0; at < next; ++at)
        if (name == names[at]) return at;
    return FieldCount;
}

// Stores the named fields in `values`, leaving missing ones empty. Returns false if the line has other fields.
template <size_t FieldCount>
bool extract_fields(Text line, const Text (&names)[FieldCount], Text (&values)[FieldCount]) {
    bool all_known = true;
    size_t next = 0;
    Text name, value;
    for (FieldReader fields(line); fields.next(name, value);) {
        const size_t index = index_of(name, names, next);
        if (index == FieldCount) {
            all_known = false;
        } else {
            require(values[index].empty());  // Otherwise the field occurs twice.
            values[index] = value;
            next = index + 1;
        }
    }
    return all_known;
}

// Whether the text is printable ASCII without quotes or backslashes.
inline bool is_unescaped_ascii(Text text) {
    for (char c : text)
        if (c < ' ' || c > '~' || c == '"' || c == '\\') return false;
    return true;
}

// The field that came after a known field the last time. Most lines of a file have their fields in one order.
struct FieldPrediction {
    Text prefix;       // the quoted name and the colon
    size_t index = 0;  // among the known names
};

// Like the overload above, but calls `on_unknown` with the quoted name of each unknown field. Its value is interned
// unless it is a plain string, so that Python validates it as JSON.
template <size_t FieldCount, class OnUnknown>
void extract_fields(Text line, const Text (&names)[FieldCount], Text (&values)[FieldCount], TextList& texts,
                    FieldPrediction* predictions, OnUnknown on_unknown) {
    size_t next = 0;
    Text name, value;
    for (FieldReader fields(line);;) {
        // Try the predicted field first. Otherwise parse the name, and update the prediction.
        FieldPrediction& expected = predictions[next];
        size_t index = expected.index;
        if (!fields.next_if(expected.prefix, value)) {
            if (!fields.next(name, value)) return;
            index = index_of(name, names, next);
            const Text prefix(name.data() - 1, name.size() + 3);  // with both quotes and the next character
            if (index < FieldCount && prefix.back() == ':') expected = {prefix, index};
        }
        if (index < FieldCount) {
            require(values[index].empty());
            values[index] = value;
            next = index + 1;
        } else {
            require(is_unescaped_ascii(name));
            on_unknown(Text(name.data() - 1, name.size() + 2));  // with its quotes
            if (value[0] != '"' || !is_unescaped_ascii(value.substr(1, value.size() - 2))) texts.intern(value);
        }
    }
}

}  // namespace splitbrain
