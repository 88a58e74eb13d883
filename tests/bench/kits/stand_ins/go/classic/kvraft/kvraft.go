package raftkv

import (
	"course/labrpc"
	"course/raft"
	"course/store"
)

func StartKVServer(_ []*labrpc.ClientEnd, me int, persister *raft.Persister, _ int) *raft.Service {
	return raft.Start(0, me, persister)
}

func MakeClerk(ends []*labrpc.ClientEnd) *store.Clerk { return store.NewClerk(raft.Calls(ends)) }
