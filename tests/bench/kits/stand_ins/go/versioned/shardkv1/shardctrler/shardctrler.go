package shardctrler

import (
	"course/shardkv1/shardcfg"
	"course/store"
	"course/tester1"
)

type ShardCtrler struct{ store.Controller }

func MakeShardCtrler(clnt *tester.Clnt) *ShardCtrler {
	configs := store.NewClerk(clnt.Calls([]string{tester.ServerName(0, 0)}))
	return &ShardCtrler{store.Controller{Configs: configs, Connect: clnt.Calls}}
}

func (c *ShardCtrler) InitController() {}

func (c *ShardCtrler) InitConfig(first *shardcfg.ShardConfig) { c.ChangeConfigTo(first) }

func (c *ShardCtrler) ChangeConfigTo(next *shardcfg.ShardConfig) {
	c.Change(func(config *store.Config) { *config = next.Config })
}

func (c *ShardCtrler) Query() *shardcfg.ShardConfig {
	return &shardcfg.ShardConfig{Config: c.Controller.Query(-1)}
}
