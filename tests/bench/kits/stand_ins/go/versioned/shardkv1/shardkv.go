package shardkv

import (
	"course/kvsrv1/rpc"
	"course/shardkv1/shardctrler"
	"course/tester1"
)

func MakeClerk(_ *tester.Clnt, controller *shardctrler.ShardCtrler) *rpc.Clerk {
	return &rpc.Clerk{Clerk: *controller.ShardedClerk()}
}
