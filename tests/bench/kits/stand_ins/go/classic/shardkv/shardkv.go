package shardkv

import (
	"course/labrpc"
	"course/raft"
	"course/shardctrler"
	"course/store"
)

type end = *labrpc.ClientEnd

func StartServer(_ []end, me int, persister *raft.Persister, _, gid int, _ []end, _ func(string) end) *raft.Service {
	return raft.Start(gid, me, persister)
}

func MakeClerk(ends []end, _ func(string) end) *store.Clerk {
	return shardctrler.MakeClerk(ends).ShardedClerk()
}
