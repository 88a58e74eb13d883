// This program runs one process of the sharded lab.
package main

import (
	"@@root@@shardkv"
	"@@root@@shardmaster"
	"@@root@@splitbrain/host"
)

func main() { host.Run(host.Roles{"config": config, "server": server, "admin": admin, "clerk": clerk}) }

func config() { shardmaster.StartServer(host.Groups[0], host.Me) }

func server() {
	shardkv.StartServer(int64(host.Group), host.Groups[0], host.Groups[host.Group], host.Me)
}

func admin() {
	clerk := shardmaster.MakeClerk(host.Groups[0])
	admin := host.Admin{
		Owners: func() (owners []int) {
			for _, gid := range clerk.Query(-1).Shards {
				owners = append(owners, int(gid))
			}
			return owners
		},
		Join: func(gid int) { clerk.Join(int64(gid), host.Groups[gid]) },
		Move: func(shard, gid int) { clerk.Move(shard, int64(gid)) },
	}
	admin.JoinAll()
	admin.MoveShards()
}

func clerk() {
	host.ServeClerk(func() host.Clerk { return shardkv.MakeClerk(host.Groups[0]) })
}
