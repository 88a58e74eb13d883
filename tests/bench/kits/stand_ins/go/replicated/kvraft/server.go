// Package kvraft is a key-value service that passes every request through the Raft log.
package kvraft

import (
	"encoding/gob"
	"sync"
	"time"

	"course/labrpc"
	"course/raft"
)

const commitTimeout = 500 * time.Millisecond

type Op struct {
	Kind, Key, Value string
	Client, Sequence int64
}

type Reply struct {
	OK    bool
	Value string
}

type result struct {
	op    Op
	value string
}

type KVServer struct {
	mu           sync.Mutex
	rf           *raft.Raft
	persister    *raft.Persister
	maxRaftState int
	values       map[string]string
	lastSequence map[int64]int64     // The duplicate table, by client.
	waiting      map[int]chan result // By log index.
}

func StartKVServer(servers []*labrpc.ClientEnd, me int, persister *raft.Persister, maxRaftState int) *KVServer {
	gob.Register(Op{})
	kv := &KVServer{
		persister:    persister,
		maxRaftState: maxRaftState,
		values:       map[string]string{},
		lastSequence: map[int64]int64{},
		waiting:      map[int]chan result{},
	}
	raft.Decode(persister.ReadSnapshot(), kv.snapshotFields())
	applyCh := make(chan raft.ApplyMsg)
	kv.rf = raft.Make(servers, me, persister, applyCh)
	go kv.applyAll(applyCh)
	return kv
}

func (kv *KVServer) Get(get *Op, reply *Reply) {
	*reply = kv.submit(*get)
}

func (kv *KVServer) PutAppend(update *Op, reply *Reply) {
	*reply = kv.submit(*update)
}

func (kv *KVServer) submit(op Op) Reply {
	kv.mu.Lock()
	index, _, isLeader := kv.rf.Start(op)
	if !isLeader {
		kv.mu.Unlock()
		return Reply{}
	}
	done := make(chan result, 1)
	kv.waiting[index] = done
	kv.mu.Unlock()
	select {
	case applied := <-done:
		return Reply{OK: applied.op == op, Value: applied.value} // Another leader may have reused the index.
	case <-time.After(commitTimeout):
		return Reply{}
	}
}

func (kv *KVServer) applyAll(applyCh chan raft.ApplyMsg) {
	for message := range applyCh {
		kv.mu.Lock()
		if message.SnapshotValid {
			raft.Decode(message.Snapshot, kv.snapshotFields())
		} else {
			kv.apply(message.CommandIndex, message.Command.(Op))
		}
		kv.mu.Unlock()
	}
}

func (kv *KVServer) apply(index int, op Op) {
	if op.Sequence > kv.lastSequence[op.Client] {
		kv.lastSequence[op.Client] = op.Sequence
		switch op.Kind {
		case "Put":
			kv.values[op.Key] = op.Value
		case "Append":
			kv.values[op.Key] += op.Value
		}
	}
	if done, isAwaited := kv.waiting[index]; isAwaited {
		done <- result{op, kv.values[op.Key]}
		delete(kv.waiting, index)
	}
	if kv.maxRaftState != -1 && kv.persister.RaftStateSize() >= kv.maxRaftState {
		kv.rf.Snapshot(index, raft.Encode(kv.snapshotFields()))
	}
}

func (kv *KVServer) snapshotFields() []interface{} {
	return []interface{}{&kv.values, &kv.lastSequence}
}
