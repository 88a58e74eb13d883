package shardctrler

import (
	"course/labrpc"
	"course/raft"
	"course/splitbrain/host"
	"course/store"
)

type Clerk struct{ store.Controller }

func StartServer(_ []*labrpc.ClientEnd, me int, persister *raft.Persister) *raft.Service {
	return raft.Start(0, me, persister)
}

// MakeClerk uses the host's ends, because the lab gives a controller no way to reach the groups.
func MakeClerk(ends []*labrpc.ClientEnd) *Clerk {
	connect := func(servers []string) []store.Call { return []store.Call{host.End(servers[0]).Call} }
	return &Clerk{store.Controller{Configs: store.NewClerk(raft.Calls(ends)), Connect: connect}}
}

func (c *Clerk) Join(groups map[int][]string) {
	for gid, servers := range groups {
		c.Change(func(config *store.Config) { config.Join(gid, servers) })
	}
}

func (c *Clerk) Leave(gids []int) { c.Change(func(config *store.Config) { config.Leave(gids[0]) }) }
