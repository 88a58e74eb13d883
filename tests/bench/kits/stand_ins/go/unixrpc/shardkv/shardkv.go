package shardkv

import (
	"course/paxos"
	"course/shardmaster"
	"course/store"
)

type Clerk struct{ store.Clerk }

func (c *Clerk) Append(key, value string) { c.Clerk.Append(key, value) }

func MakeClerk(masters []string) *Clerk {
	return &Clerk{*shardmaster.MakeClerk(masters).ShardedClerk()}
}

func StartServer(gid int64, _, servers []string, me int) { paxos.Start(servers[me], int(gid), me) }
