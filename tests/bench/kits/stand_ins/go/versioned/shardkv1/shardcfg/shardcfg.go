package shardcfg

import (
	"course/store"
	"course/tester1"
)

type ShardConfig struct{ store.Config }

func MakeShardConfig() *ShardConfig { return &ShardConfig{} }

func (c ShardConfig) Copy() *ShardConfig { return &c }

func (c *ShardConfig) JoinBalance(groups map[tester.Tgid][]string) {
	for gid, servers := range groups {
		c.Join(int(gid), servers)
	}
}

func (c *ShardConfig) LeaveBalance(gids []tester.Tgid) { c.Leave(int(gids[0])) }
