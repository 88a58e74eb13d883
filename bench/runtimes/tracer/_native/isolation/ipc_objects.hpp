// System V shared memory, semaphores and message queues without an IPC namespace.
//
// Every object gets a key from one random range, even a private object. So runs do not collide, and the supervisor can
// remove all objects after a crash of the tracer. Programs get consecutive ids, and cannot name other objects.
#pragma once
#include <sys/mman.h>
#include <sys/msg.h>
#include <sys/sem.h>

#include "../host.hpp"
#include "rewriting.hpp"

namespace tracer {

class IpcObjects {
public:
    // The supervisor must be forked after this, to share the count.
    void reserve_keys() {
        void* memory = mmap(nullptr, sizeof *key_count_, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        check(reinterpret_cast<intptr_t>(memory), "this machine forbids shared memory");
        key_count_ = static_cast<uint32_t*>(memory);
        // The run's token is a random number. Key 0 is IPC_PRIVATE.
        first_key_ = 1 + run_token() % (UINT32_MAX - max_keys);
    }

    // Performs shmget(key, size, flags), semget(key, count, flags) or msgget(key, flags).
    void get(Thread& thread) {
        Word call = thread.call();
        int flags_index = call == SYS_msgget ? 1 : 2;
        key_t key = thread.argument(0);
        // IPC_PRIVATE implies creation, but the key that replaces it does not.
        Word flags = thread.argument(flags_index) | (key == IPC_PRIVATE ? IPC_CREAT : 0);
        int id = execute(thread, call, {{0, real_key(thread, key)}, {flags_index, flags}});
        if (id < 0) return;
        std::vector<int>& ids = real_ids_[call];
        auto found = std::find(ids.begin(), ids.end(), id);
        if (found == ids.end()) found = ids.insert(found, id);
        set_result(thread, found - ids.begin());
    }

    // The first argument is an id that the call `creator` has returned.
    void translate_id(Thread& thread, Word creator) {
        uint32_t id = thread.argument(0);
        if (id >= real_ids_[creator].size()) throw SyscallError{EINVAL};
        replace_argument(thread, 0, real_ids_[creator][id]);
    }

    void remove_all() const {
        for (uint32_t key = first_key_; key < first_key_ + *key_count_; key++) {
            if (int id = shmget(key, 0, 0); id >= 0) shmctl(id, IPC_RMID, nullptr);
            if (int id = semget(key, 0, 0); id >= 0) semctl(id, 0, IPC_RMID);
            if (int id = msgget(key, 0); id >= 0) msgctl(id, IPC_RMID, nullptr);
        }
    }

private:
    static constexpr uint32_t max_keys = 1 << 24;

    uint32_t first_key_ = 0;
    uint32_t* key_count_ = nullptr;
    std::map<std::tuple<uint32_t, Word, key_t>, uint32_t> real_keys_;  // by machine, boot and virtual key
    // By creating call and virtual id. Segment 0 is skipped to match runs with namespaces, where it holds the vDSO.
    std::map<Word, std::vector<int>> real_ids_{{SYS_shmget, {-1}}};

    uint32_t real_key(const Thread& thread, key_t key) {
        if (key == IPC_PRIVATE) return new_key();
        uint32_t host = mount_owner(thread.process.host);  // All clients count as one machine.
        uint32_t& real = real_keys_[{host, hosts[host].boots, key}];
        if (!real) real = new_key();
        return real;
    }

    uint32_t new_key() {
        uint32_t key = first_key_ + *key_count_;
        if (shmget(key, 0, 0) >= 0 || semget(key, 0, 0) >= 0 || msgget(key, 0) >= 0)
            throw FatalError("a random System V key is in use by another program: run the test again");
        ++*key_count_;
        return key;
    }
};

inline IpcObjects ipc_objects;

}  // namespace tracer
