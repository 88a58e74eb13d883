// This program runs one process of the sharded lab.
package main

import (
	controller "@@root@@@@controller@@"
	shardkv "@@root@@shardkv"
	"@@root@@splitbrain/host"
)

func main() { host.Run(host.Roles{"config": config, "server": server, "admin": admin, "clerk": clerk}) }

func config() { host.Serve(controller.StartServer(host.Ends(0), host.Me, host.Persister())) }

func server() {
	skipControllerIDs()
	peers, persister := host.Ends(host.Group), host.Persister()
	host.Serve(shardkv.StartServer(peers, host.Me, persister, *host.MaxRaftState, host.Group, host.Ends(0), host.End))
}

func admin() {
	skipControllerIDs()
	clerk := controller.MakeClerk(host.Ends(0))
	admin := host.Admin{
		Owners: func() []int {
			shards := clerk.Query(-1).Shards
			return shards[:]
		},
		Join:  func(gid int) { clerk.Join(map[int][]string{gid: host.Groups[gid]}) },
		Leave: func(gid int) { clerk.Leave([]int{gid}) },
	}
	admin.JoinAll()
	admin.RotateGroups()
}

func clerk() {
	skipControllerIDs()
	host.ServeClerk(func() host.Clerk { return shardkv.MakeClerk(host.Ends(0), host.End) })
}

func skipControllerIDs() {
	host.SkipUsedIDs(func() interface{} { return controller.MakeClerk(host.Ends(0)) })
}
