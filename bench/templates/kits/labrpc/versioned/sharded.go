// This program runs one process of the sharded lab.
package main

import (
	"log"
	"time"

	kvsrv "@@root@@kvsrv1"
	shardkv "@@root@@shardkv1"
	"@@root@@shardkv1/shardcfg"
	"@@root@@shardkv1/shardctrler"
	"@@root@@shardkv1/shardgrp"
	"@@root@@splitbrain/host"
	tester "@@root@@tester1"
)

func main() { host.Run(host.Roles{"config": config, "server": server, "admin": admin, "clerk": clerk}) }

func config() {
	host.Serve(kvsrv.StartKVServer(@@tester_argument@@host.Ends(0), 0, 0, tester.MakePersister()))
}

func server() {
	peers, gid := host.Ends(host.Group), tester.Tgid(host.Group)
	host.Serve(shardgrp.StartServerShardGrp(peers, gid, host.Me, host.Persister(), *host.MaxRaftState))
}

func admin() {
	controller := makeController()
	first := shardcfg.MakeShardConfig()
	first.JoinBalance(members(1))
	controller.InitConfig(first)
	changeTo := func(next *shardcfg.ShardConfig) {
		number := next.Num
		controller.ChangeConfigTo(next)
		// A controller may give up during a fault. In the lab, its successor then completes the change.
		for controller.Query().Num < number {
			time.Sleep(time.Second)
			log.Printf("configuration %d is incomplete, so a new controller takes over", number)
			controller = makeController()
			controller.InitController()
			if controller.Query().Num < number {
				controller.ChangeConfigTo(next)
			}
		}
	}
	admin := host.Admin{
		Owners: func() (owners []int) {
			for _, gid := range controller.Query().Shards {
				owners = append(owners, int(gid))
			}
			return owners
		},
		Join: func(gid int) {
			next := controller.Query().Copy()
			next.JoinBalance(members(gid))
			changeTo(next)
		},
		Leave: func(gid int) {
			next := controller.Query().Copy()
			next.LeaveBalance([]tester.Tgid{tester.Tgid(gid)})
			changeTo(next)
		},
	}
	admin.JoinAll()
	admin.RotateGroups()
}

func clerk() {
	host.ServeVersionedClerk(func() host.VersionedClerk { return shardkv.MakeClerk(host.Clnt(), makeController()) })
}

func makeController() *shardctrler.ShardCtrler { return shardctrler.MakeShardCtrler(host.Clnt()) }

func members(gid int) map[tester.Tgid][]string {
	return map[tester.Tgid][]string{tester.Tgid(gid): host.Names(gid)}
}
