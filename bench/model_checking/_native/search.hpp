// Breadth-first search over states encoded as integer rows. ../breadth_first.py is equivalent and explains the rules.
#pragma once

#include <algorithm>
#include <cstring>
#include <utility>

#include "tables.hpp"

enum Counter { OPERATIONS, TIMERS, KILLS, DUPLICATES, WAITS, CLOCK, INVOKED, SUCCEEDED, CLIENTS, STALLED, NODES };
enum Kind : Number { RECEIVE, FIRE, PROMPT, RESTART, INVOKE };
enum End { EXHAUSTED, STOPPED, FAILED, REACHED };
inline constexpr Number BROKEN = 0xffffffffu, EVERY = 256, MOST_EAGER = 64;

struct Transition {
    Number state;
    bool timed, stalls, succeeds;
    Row sends, inputs;
};

struct Searched {
    End end = EXHAUSTED;
    std::size_t states = 1, depth = 0, succeeded = 0, size = 0;
    Row path;
};

// Computes the states that follow a state. An empty row stands for a violation.
template <class Space>
class Successors {
public:
    explicit Successors(Space& space) : space_(space) {}

    const Row& operator[](std::size_t position) const { return rows_[position]; }

    // Returns the number of successors.
    std::size_t of(const Row& row) {
        count_ = 0;
        const Number killable = row[KILLS] ? space_.killable(&row[NODES]) : 0;
        if (row[STALLED]) {
            if (killable >> (row[STALLED] - 1) & 1) event(row, row[STALLED] - 1, RESTART);
            return count_;
        }
        for (std::size_t place = space_.network, head = place; place < row.size(); ++place) {
            if (rank(row[place]) != rank(row[head])) head = place;
            if (place == head || (space_.fifo && !space_.reliable))
                event(row, row[place] % space_.nodes, RECEIVE, row[place], head, place + 1);
        }
        for (Number node = 0; node < space_.nodes; ++node) {
            event(row, node, PROMPT);
            if (row[TIMERS]) event(row, node, FIRE);
            if (killable >> node & 1) event(row, node, RESTART);
            if (row[OPERATIONS] && node >= space_.servers && node - space_.servers <= row[CLIENTS])
                event(row, node, INVOKE, row[INVOKED]);
        }
        return count_;
    }

private:
    Number rank(Number message) const { return space_.fifo ? message % (space_.nodes * space_.nodes) : message; }

    Row& next() {
        if (count_ == rows_.size()) rows_.emplace_back();
        return rows_[count_++];
    }

    void event(const Row& row, Number node, Kind kind, Number argument = 0, std::size_t from = 0, std::size_t to = 0) {
        for (Number wait = 0; wait < 2; ++wait) {
            bool timed = false;
            for (const auto& transition : space_.transitions(row[NODES + node], kind, argument, row[CLOCK] + wait)) {
                timed |= transition.timed;
                if (transition.stalls && !row[KILLS]) continue;
                const bool optional = kind != INVOKE && !wait && !space_.fifo;
                if (optional && same(row, node, transition) && !adds(row, transition)) continue;
                after_ = row;
                if (!apply(after_, node, transition)) {
                    next().clear();
                    continue;
                }
                count(after_, node, kind, wait);
                if (kind == RECEIVE && row[DUPLICATES]) {
                    Row& duplicated = next() = after_;
                    --duplicated[DUPLICATES];
                    send(duplicated, node, transition);
                }
                if (!space_.lasting) after_.erase(after_.begin() + from, after_.begin() + to);
                send(after_, node, transition);
                next().swap(after_);
            }
            if (!row[WAITS] || !timed) return;
        }
    }

    bool same(const Row& row, Number node, const Transition& transition) {
        if (transition.state != row[NODES + node] || transition.stalls) return false;
        for (std::size_t at = 0; at < transition.inputs.size(); at += 2) {
            const Number automaton = transition.inputs[at], state = row[NODES + space_.nodes + automaton];
            if (space_.step_automaton(automaton, state, transition.inputs[at + 1]) != state) return false;
        }
        return true;
    }

    bool is_new(const Row& row, Number message) const {
        return !space_.lasting || !std::binary_search(row.begin() + space_.network, row.end(), message);
    }

    bool adds(const Row& row, const Transition& transition) const {
        const Row& sends = transition.sends;
        return std::any_of(sends.begin(), sends.end(), [&](Number each) { return is_new(row, each); });
    }

    bool apply(Row& row, Number node, const Transition& transition) {
        row[NODES + node] = transition.state;
        row[SUCCEEDED] += transition.succeeds;
        row[STALLED] = transition.stalls ? node + 1 : 0;
        for (std::size_t at = 0; at < transition.inputs.size(); at += 2) {
            Number& state = row[NODES + space_.nodes + transition.inputs[at]];
            state = space_.step_automaton(transition.inputs[at], state, transition.inputs[at + 1]);
            if (state == BROKEN) return false;
        }
        return transition.state != BROKEN;
    }

    void count(Row& row, Number node, Kind kind, Number wait) const {
        row[TIMERS] -= kind == FIRE;
        row[KILLS] -= kind == RESTART;
        row[WAITS] -= wait;
        row[CLOCK] += wait;
        if (kind != INVOKE) return;
        --row[OPERATIONS];
        ++row[INVOKED];
        row[CLIENTS] = std::max(row[CLIENTS], node - space_.servers + 1);
    }

    void send(Row& row, Number node, const Transition& transition) {
        waiting_.clear();
        add(row, transition);
        if (!space_.reduced || row[STALLED]) return;
        for (std::size_t place = space_.network; place < row.size(); ++place)
            if (row[place] % space_.nodes == node) waiting_.push_back(row[place]);
        for (Number steps = 1; !waiting_.empty() && steps <= MOST_EAGER;) {
            const Number message = waiting_.back(), receiver = message % space_.nodes;
            waiting_.pop_back();
            for (const Transition& each : space_.transitions(row[NODES + receiver], RECEIVE, message, row[CLOCK])) {
                if (!adds(row, each) || !same(row, receiver, each)) continue;
                add(row, each);
                ++steps;
            }
        }
    }

    void add(Row& row, const Transition& transition) {
        for (const Number message : transition.sends) {
            if (!is_new(row, message)) continue;
            std::size_t place = row.size();
            row.push_back(message);
            for (; place > space_.network && rank(row[place - 1]) > rank(message); --place) row[place] = row[place - 1];
            row[place] = message;
            waiting_.push_back(message);
        }
    }

    Space& space_;
    std::vector<Row> rows_;
    std::size_t count_ = 0;
    Row after_, waiting_;
};

// The states that no other state covers. States with equal nodes share one byte list. Each entry holds a 64-bit mask of
// its messages (index mod 64), its length, the remaining timers and kills, and delta-encoded message indexes.
class Covering {
public:
    Covering(Number network, Number nodes) : network_(network), links_(nodes * nodes) {}

    // Returns whether the state is new. It then replaces the states that it covers.
    bool add(const Row& row) {
        List& list = list_of(row);
        for (Place at = list.cbegin(); at != list.cend(); at = end_of(at))
            if ((bits_ & ~bits_at(at)) == 0 && covers(read(at), own_)) return false;
        for (Place at = list.cbegin(); at != list.cend(); at = end_of(at))
            if ((bits_at(at) & ~bits_) || !covers(own_, read(at))) entries_.insert(entries_.end(), at, end_of(at));
        bytes_ += entries_.size() - list.size();
        List(entries_).swap(list);
        return true;
    }

    bool has(const Row& row) {
        const List& list = list_of(row);
        for (Place at = list.cbegin(); at != list.cend(); at = end_of(at))
            if (bits_at(at) == bits_ && read(at) == own_) return true;
        return false;
    }

    std::size_t bytes() const { return bytes_ + numbers_.bytes() + lists_.size() * (sizeof(List) + 16); }

private:
    using List = std::vector<std::uint8_t>;
    using Place = List::const_iterator;

    // Also puts the timers, kills and indexes of the state into `own_`, and its entry into `entries_`.
    List& list_of(const Row& row) {
        own_.assign({row[TIMERS], row[KILLS]});
        bits_ = 0;
        body_.clear();
        put(body_, row[TIMERS]);
        put(body_, row[KILLS]);
        for (Number place = network_, last = 0; place < row.size(); ++place) {
            const Number index = row[place] / links_;
            own_.push_back(index);
            bits_ |= Hash{1} << index % 64;
            put(body_, index - std::exchange(last, index));
        }
        entries_.resize(sizeof bits_);
        std::memcpy(entries_.data(), &bits_, sizeof bits_);
        put(entries_, static_cast<Number>(body_.size()));
        entries_.insert(entries_.end(), body_.begin(), body_.end());
        other_.assign(row.begin(), row.begin() + network_);
        other_[TIMERS] = other_[KILLS] = 0;
        return *numbers_.get(other_.data(), other_.size(), [&] { return &lists_.emplace_back(); });
    }

    static Hash bits_at(Place at) {
        Hash bits;
        std::memcpy(&bits, &*at, sizeof bits);
        return bits;
    }

    static Place end_of(Place at) {
        at += sizeof(Hash);
        const Number length = take(at);
        return at + length;
    }

    const Row& read(Place at) {
        const Place end = end_of(at);
        take(at += sizeof(Hash));
        other_.assign({take(at), take(at)});
        for (Number index = 0; at != end;) other_.push_back(index += take(at));
        return other_;
    }

    static bool covers(const Row& more, const Row& less) {
        return more[0] >= less[0] && more[1] >= less[1] &&
               std::includes(more.begin() + 2, more.end(), less.begin() + 2, less.end());
    }

    const Number network_, links_;
    Memo<List*> numbers_;
    std::deque<List> lists_;
    std::size_t bytes_ = 0;
    Hash bits_ = 0;
    Row own_, other_;
    List body_, entries_;
};

template <class Space>
Searched search(Space& space, Row row) {
    struct Origin {
        Number parent, position;
    };
    Successors<Space> successors(space);
    Visited visited;
    Covering covering(space.network, space.nodes);
    Queue queue;
    std::deque<Origin> origins(1);
    std::vector<Hash> hashes;
    Searched result;
    const auto traced = [&](End end, Origin last) {
        for (result.path = {last.position}; last.parent; result.path.push_back(last.position))
            last = origins[last.parent];
        std::reverse(result.path.begin(), result.path.end());
        result.end = end;
        return result;
    };
    result.succeeded = row[SUCCEEDED];
    visited.add(hash_of(row.data(), row.size()));
    if (space.reduced) covering.add(row);
    queue.push(row);
    for (std::size_t state = 0, level_end = 1; state < result.states; ++state) {
        if (state == level_end) {
            level_end = result.states;
            ++result.depth;
        }
        if (state % EVERY == 0) {
            const std::size_t size =
                visited.bytes() + covering.bytes() + queue.bytes() + result.states * sizeof(Origin) + space.bytes();
            result.size = std::max(result.size, size);
            if (!space.should_continue(result.states, result.depth, size) || result.states > BROKEN / 2) {
                result.end = STOPPED;
                return result;
            }
        }
        queue.pop(row);
        if (space.reduced && !covering.has(row)) continue;
        hashes.resize(successors.of(row));
        for (Number position = 0; position < hashes.size(); ++position)
            visited.prefetch(hashes[position] = hash_of(successors[position].data(), successors[position].size()));
        for (Number position = 0; position < hashes.size(); ++position) {
            const Row& after = successors[position];
            const Origin origin{static_cast<Number>(state), position};
            if (after.empty()) return traced(FAILED, origin);
            if (!visited.add(hashes[position]) || (space.reduced && !covering.add(after))) continue;
            origins.push_back(origin);
            queue.push(after);
            ++result.states;
            result.succeeded = std::max<std::size_t>(result.succeeded, after[SUCCEEDED]);
            if (space.staged && space.reached(after)) return traced(REACHED, origin);
        }
    }
    return result;
}
