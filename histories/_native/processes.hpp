// Assigns process numbers to the operations of third-party files, like formats/rows/numbering.py.
#pragma once

#include <unordered_map>
#include <vector>

#include "scan.hpp"

namespace splitbrain {

// A process runs one operation at a time, and ends at an unknown outcome. A recorded client starts as the process with
// its own number, and gets a fresh process whenever none of its processes is idle.
// For example, with clients 0 to 4, client 2 continues as process 5 after a timeout.
//
// Fresh numbers follow the highest client, which is known only at the end. Until then they count up from INT64_MIN.
class ProcessNumbering {
public:
    // Counts the operations that needed a fresh process. `line` and `client` locate the first one in the file.
    struct Reassignments {
        int64_t count = 0, line = 0, client = 0;
    };
    // The operations that were moved to new processes: after an unknown outcome, or while another was pending.
    Reassignments after_unknown, while_pending;

    // Registers a client, even if it has no operations. Its number must be far from the provisional ones.
    // Otherwise `require` throws, and Python reads the file instead.
    void register_client(int64_t client) {
        require(client > first_fresh / 2 && client < -(first_fresh / 2));
        if (client > max_client_) max_client_ = client;
    }

    // Returns a provisional process number for an operation invoked on `line`. See `final_number`.
    int64_t acquire(int64_t client, int64_t line) {
        ClientState& state = state_of(client);
        if (!state.known) state = {/*known=*/true, /*pending=*/0, /*idle_processes=*/{client}};
        Reassignments& reassignments = state.pending ? while_pending : after_unknown;
        ++state.pending;
        if (!state.idle_processes.empty()) {
            const int64_t number = state.idle_processes.back();
            state.idle_processes.pop_back();
            return number;
        }
        if (!reassignments.count++) {
            reassignments.line = line;
            reassignments.client = client;
        }
        owners_.push_back(client);
        return next_fresh_++;
    }

    // Ends an operation, and makes its process available again.
    void release(int64_t client, int64_t number) {
        ClientState& state = state_of(client);
        --state.pending;
        state.idle_processes.push_back(number);
    }

    // Ends an operation of unknown outcome. Its process is never reused.
    void retire(int64_t client) { --state_of(client).pending; }

    // Converts a provisional number to the final one. All clients must have been registered.
    int64_t final_number(int64_t provisional) const {
        // Only fresh numbers are this low. A client's own number is already final.
        return provisional < first_fresh / 2 ? max_client_ + 1 + (provisional - first_fresh) : provisional;
    }

    // Returns flat (fresh process, client) pairs.
    std::vector<int64_t> fresh_process_owners() const {
        std::vector<int64_t> pairs;
        int64_t number = max_client_;
        for (const int64_t client : owners_) pairs.insert(pairs.end(), {++number, client});
        return pairs;
    }

private:
    static constexpr int64_t first_fresh = INT64_MIN;

    struct ClientState {
        bool known = false;
        int64_t pending = 0;
        std::vector<int64_t> idle_processes;
    };

    ClientState& state_of(int64_t client) {
        return static_cast<uint64_t>(client) < small_clients_.size() ? small_clients_[client] : other_clients_[client];
    }

    std::vector<ClientState> small_clients_{256};  // a fast path for the usual numbers
    std::unordered_map<int64_t, ClientState> other_clients_;
    std::vector<int64_t> owners_;  // per fresh process: its client
    int64_t next_fresh_ = first_fresh, max_client_ = INT64_MIN;
};

}  // namespace splitbrain
