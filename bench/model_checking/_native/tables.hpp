// Containers for the search: the visited set, the state queue, and memoized Python results.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

using Number = std::uint32_t;
using Hash = std::uint64_t;
using Row = std::vector<Number>;

// A 64-bit multiply-and-fold hash. It is never 0, which marks an empty slot.
// It consumes two numbers at a time. The multiplier is 2^64 divided by the golden ratio, as in Fibonacci hashing.
inline Hash hash_of(const Number* numbers, std::size_t count) {
    const auto mix = [](Hash hash, Hash word) {
        const __uint128_t product = static_cast<__uint128_t>(hash ^ word) * 0x9e3779b97f4a7c15u;
        return static_cast<Hash>(product) ^ static_cast<Hash>(product >> 64);
    };
    Hash hash = mix(0xe7037ed1a0b428dbu, count);
    for (; count > 1; count -= 2, numbers += 2) hash = mix(hash, Hash{numbers[0]} << 32 | numbers[1]);
    hash = mix(hash, count ? numbers[0] : 0);
    return hash ? hash : 1;
}

// A hash set split into shards that grow independently, so that resizing needs little extra memory.
class Visited {
public:
    void prefetch(Hash hash) const {
        const auto& slots = shards_[hash >> shard_shift].slots;
        __builtin_prefetch(&slots[hash & (slots.size() - 1)]);
    }

    // Returns whether the hash is new.
    bool add(Hash hash) {
        Shard& shard = shards_[hash >> shard_shift];
        Hash& slot = probe(shard.slots, hash);
        if (slot) return false;
        slot = hash;
        if (++shard.count * 4 > shard.slots.size() * 3) {  // Keep the load factor at most 3/4.
            std::vector<Hash> larger(2 * shard.slots.size());
            for (const Hash each : shard.slots)
                if (each) probe(larger, each) = each;
            bytes_ += shard.slots.size() * sizeof(Hash);
            shard.slots.swap(larger);
        }
        return true;
    }

    std::size_t bytes() const { return bytes_; }

private:
    static constexpr int shard_shift = 56;  // The top byte of a hash selects its shard.

    struct Shard {
        std::vector<Hash> slots = std::vector<Hash>(4);
        std::size_t count = 0;
    };

    // Linear probing. Returns the slot with this hash, or the empty slot where it belongs.
    static Hash& probe(std::vector<Hash>& slots, Hash hash) {
        std::size_t at = hash & (slots.size() - 1);
        while (slots[at] && slots[at] != hash) at = (at + 1) & (slots.size() - 1);
        return slots[at];
    }

    std::array<Shard, 256> shards_;
    std::size_t bytes_ = 0;
};

// Appends a varint (seven bits per byte).
template <class Bytes>
void write_varint(Bytes& bytes, Number number) {
    for (; number > 127; number >>= 7) bytes.push_back(static_cast<std::uint8_t>(number | 128));
    bytes.push_back(static_cast<std::uint8_t>(number));
}

// Reads a varint and advances the iterator.
template <class Iterator>
Number read_varint(Iterator& at) {
    for (Number number = 0, shift = 0;; shift += 7) {
        const Number byte = *at++;
        number |= (byte & 127) << shift;
        if (byte < 128) return number;
    }
}

// A FIFO queue of rows, compressed as varints.
class Queue {
public:
    void push(const Row& row) {
        write_varint(bytes_, static_cast<Number>(row.size()));
        for (const Number number : row) write_varint(bytes_, number);
    }

    void pop(Row& row) {
        auto at = bytes_.cbegin();
        row.resize(read_varint(at));
        for (Number& number : row) number = read_varint(at);
        bytes_.erase(bytes_.cbegin(), at);
    }

    std::size_t bytes() const { return bytes_.size(); }

private:
    std::deque<std::uint8_t> bytes_;
};

// A memoization table that identifies keys by their hash alone.
template <class Value>
class Memo {
public:
    template <class Compute>
    Value get(const Number* key, std::size_t count, Compute&& compute) {
        const Hash hash = hash_of(key, count);
        if (const Slot& slot = probe(slots_, hash); slot.hash) return slot.value;
        const Value value = compute();
        probe(slots_, hash) = {hash, value};
        if (++count_ * 2 > slots_.size()) {  // Keep the load factor at most 1/2.
            std::vector<Slot> larger(2 * slots_.size());
            for (const Slot& each : slots_)
                if (each.hash) probe(larger, each.hash) = each;
            slots_.swap(larger);
        }
        return value;
    }

    std::size_t bytes() const { return slots_.size() * sizeof(Slot); }

private:
    struct Slot {
        Hash hash;
        Value value;
    };

    static Slot& probe(std::vector<Slot>& slots, Hash hash) {
        std::size_t at = hash & (slots.size() - 1);
        while (slots[at].hash && slots[at].hash != hash) at = (at + 1) & (slots.size() - 1);
        return slots[at];
    }

    std::vector<Slot> slots_ = std::vector<Slot>(64);
    std::size_t count_ = 0;
};
