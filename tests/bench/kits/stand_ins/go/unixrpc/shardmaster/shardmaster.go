package shardmaster

import (
	"course/paxos"
	"course/store"
)

type Clerk struct{ store.Controller }

func StartServer(servers []string, me int) { paxos.Start(servers[me], 0, me) }

func MakeClerk(servers []string) *Clerk {
	return &Clerk{store.Controller{Configs: store.NewClerk(paxos.Calls(servers)), Connect: paxos.Calls}}
}

func (c *Clerk) Join(gid int64, servers []string) {
	c.Change(func(config *store.Config) { config.Join(int(gid), servers) })
}

func (c *Clerk) Move(shard int, gid int64) {
	c.Change(func(config *store.Config) { config.Move(shard, int(gid)) })
}
