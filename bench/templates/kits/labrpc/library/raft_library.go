// This program tests the Raft library alone. It runs one server or clerk of Splitbrain's own key-value service.
package main

import (
	"time"

	"@@root@@labrpc"
	"@@root@@splitbrain/host"
)

const retryPause = 30 * time.Millisecond

func main() { host.Run(host.Roles{"server": server, "clerk": clerk}) }

func server() {
	store := newStore()
	store.peer = startRaft(store)
	host.Serve([]interface{}{store, store.peer})
}

func clerk() {
	host.ServeClerk(func() host.Clerk { return &Clerk{servers: host.Ends(0)} })
}

// Clerk sends a request to each server in turn, until one has executed it.
type Clerk struct {
	servers          []*labrpc.ClientEnd
	leader, sequence int
}

func (c *Clerk) Get(key string) string    { return c.execute("get", key, "") }
func (c *Clerk) Put(key, value string)    { c.execute("put", key, value) }
func (c *Clerk) Append(key, value string) { c.execute("append", key, value) }

func (c *Clerk) execute(op, key, value string) string {
	c.sequence++
	request := Request{op, key, value, host.Number, c.sequence}
	for {
		var reply Reply
		if c.servers[c.leader].Call("Store.Execute", &request, &reply) && reply.Status == statusOK {
			return reply.Value
		}
		c.leader = (c.leader + 1) % len(c.servers)
		time.Sleep(retryPause)
	}
}
