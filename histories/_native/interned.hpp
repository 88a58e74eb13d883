// String interning, and lookup of a JSON object's fields by name.
#pragma once

#include <string>
#include <vector>

#include "scan.hpp"

namespace splitbrain {

class Interned {
public:
    Interned() : slots_(1 << 12) { add("null"); }

    // Returns the text's id, which is 0 for `null` and for an empty text. The text must outlive this object.
    int32_t number(Text text) {
        if (text.empty() || text == "null") return 0;
        if (int32_t* const known = place_of_integer(text)) return *known == empty ? *known = add(text) : *known;
        const Slot wanted = slot_of(text, static_cast<int32_t>(texts_.size()));
        size_t at = wanted.place(slots_.size());
        for (int tried = 0; slots_[at].number != empty; at = (at + 1) & (slots_.size() - 1)) {
            require(++tried < patience);
            const Slot& slot = slots_[at];
            if (slot.bytes == wanted.bytes && slot.size == wanted.size && (text.size() <= 8 || texts_[slot.number] == text))
                return slot.number;
        }
        slots_[at] = wanted;
        add(text);
        if (2 * ++used_ > slots_.size()) grow();
        return wanted.number;
    }

    // All texts in the order of their numbers, as one list.
    std::string list() const {
        size_t size = 1;
        for (const Text text : texts_) size += text.size() + 1;
        std::string joined;
        joined.reserve(size);
        for (const Text text : texts_) {
            joined += joined.empty() ? '[' : ',';
            joined += text;
        }
        return joined += ']';
    }

    size_t size() const { return texts_.size(); }

    Text operator[](size_t number) const { return texts_[number]; }

private:
    int32_t add(Text text) {
        require(texts_.size() < limit);
        texts_.push_back(text);
        return static_cast<int32_t>(texts_.size()) - 1;
    }

    // Most values are integers, often consecutive, so their ids are stored in cache-friendly pages. Returns the
    // integer's entry, or null for other texts and for integers without a page.
    int32_t* place_of_integer(Text text) {
        if (text.size() > 18 || (text[0] == '0' && text.size() > 1)) return nullptr;
        uint64_t value = 0;
        for (const char digit : text) {
            if (digit < '0' || digit > '9') return nullptr;
            value = 10 * value + static_cast<uint64_t>(digit - '0');
        }
        Page& page = pages_[value / page_size % page_slots];
        if (page.first == Page::none) {
            page.first = value / page_size;
            // Limit the pages, because scattered integers would each allocate one.
            if (++opened_ <= 256 + texts_.size() / 256) page.numbers.assign(page_size, empty);
        }
        return page.first == value / page_size && !page.numbers.empty() ? &page.numbers[value % page_size] : nullptr;
    }

    struct Page {
        static constexpr uint64_t none = UINT64_MAX;
        uint64_t first = none;  // divided by the size of a page
        std::vector<int32_t> numbers;
    };

    static constexpr size_t page_size = 2048, page_slots = 4096;
    static constexpr int32_t empty = -1;
    static constexpr size_t limit = size_t{1} << 30;
    // The probe limit. Only deliberately colliding texts reach it.
    static constexpr int patience = 1000;

    // A text of up to eight bytes is stored inline, so comparing it needs no random access to the file. For a longer
    // text, `bytes` is a hash and `size` is 9.
    struct Slot {
        uint64_t bytes = 0;
        int32_t size = 0, number = empty;

        size_t place(size_t slots) const { return mixed(static_cast<uint64_t>(size), bytes) & (slots - 1); }
    };

    static Slot slot_of(Text text, int32_t number) {
        if (text.size() <= 8) return {bytes_of(text.data(), text.size()), static_cast<int32_t>(text.size()), number};
        uint64_t hash = text.size();
        const char* at = text.data();
        size_t left = text.size();
        for (; left > 8; at += 8, left -= 8) hash = mixed(hash, bytes_of(at, 8));
        return {mixed(hash, bytes_of(at, left)), 9, number};
    }

    // Packs one to eight bytes without loss, from the start and the end, which may overlap.
    static uint64_t bytes_of(const char* at, size_t size) {
        if (size >= 4) return load(at) | load(at + size - 4) << 32;
        const auto byte = [at](size_t place) { return uint64_t{static_cast<uint8_t>(at[place])}; };
        return byte(0) | byte(size / 2) << 8 | byte(size - 1) << 16;
    }

    static uint64_t load(const char* at) {
        uint32_t found;
        std::memcpy(&found, at, sizeof found);
        return found;
    }

    // The table index uses the low bits, but consecutive numbers differ in their last digits, which are in the high
    // bytes. These are therefore folded down before and after the multiplication.
    static uint64_t mixed(uint64_t hash, uint64_t more) {
        hash = hash * 0x9e3779b97f4a7c15 ^ more;
        hash = (hash ^ hash >> 32) * 0xff51afd7ed558ccd;
        return hash ^ hash >> 32;
    }

    void grow() {
        std::vector<Slot> before(2 * slots_.size());
        before.swap(slots_);
        for (const Slot& slot : before) {
            if (slot.number == empty) continue;
            size_t at = slot.place(slots_.size());
            while (slots_[at].number != empty) at = (at + 1) & (slots_.size() - 1);
            slots_[at] = slot;
        }
    }

    std::vector<Slot> slots_;
    size_t used_ = 0;
    std::vector<Page> pages_{page_slots};
    size_t opened_ = 0;
    std::vector<Text> texts_;
};

// Returns the name's index, or `Names` if it is absent. The search starts at `next`, because fields are usually in
// order.
template <size_t Names>
size_t place_of(Text name, const Text (&names)[Names], size_t next) {
    for (size_t at = next; at < Names; ++at)
        if (name == names[at]) return at;
    for (size_t at = 0; at < next; ++at)
        if (name == names[at]) return at;
    return Names;
}

// Stores the named fields in `values`, leaving missing ones empty. Returns false if the line has other fields.
template <size_t Names>
bool named_fields(Text line, const Text (&names)[Names], Text (&values)[Names]) {
    bool all = true;
    size_t next = 0;
    Text name, value;
    for (Fields fields(line); fields.next(name, value);) {
        const size_t known = place_of(name, names, next);
        if (known == Names) {
            all = false;
        } else {
            require(values[known].empty());
            values[known] = value;
            next = known + 1;
        }
    }
    return all;
}

// Whether the text is printable ASCII without quotes or backslashes.
inline bool is_plain_text(Text text) {
    for (char c : text)
        if (c < ' ' || c > '~' || c == '"' || c == '\\') return false;
    return true;
}

// The field that came after a known field the last time. Most lines of a file have their fields in one order.
struct Successor {
    Text head;
    size_t known = 0;
};

// Like the overload above, but calls `other` with the quoted name of each unknown field. Its value is interned unless
// it is a plain string, so that Python validates it as JSON.
template <size_t Names, class Other>
void named_fields(Text line, const Text (&names)[Names], Text (&values)[Names], Interned& texts,
                  Successor* successors, Other other) {
    size_t next = 0;
    Text name, value;
    for (Fields fields(line);;) {
        Successor& expected = successors[next];
        size_t known = expected.known;
        if (!fields.next_is(expected.head, value)) {
            if (!fields.next(name, value)) return;
            known = place_of(name, names, next);
            const Text head(name.data() - 1, name.size() + 3);
            if (known < Names && head.back() == ':') expected = {head, known};
        }
        if (known < Names) {
            require(values[known].empty());
            values[known] = value;
            next = known + 1;
        } else {
            require(is_plain_text(name));
            other(Text(name.data() - 1, name.size() + 2));
            if (value[0] != '"' || !is_plain_text(value.substr(1, value.size() - 2))) texts.number(value);
        }
    }
}

}  // namespace splitbrain
