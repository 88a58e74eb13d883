package kvpaxos

import (
	"course/paxos"
	"course/store"
)

type Clerk struct{ store.Clerk }

func (c *Clerk) Append(key, value string) { c.Clerk.Append(key, value) }

func MakeClerk(servers []string) *Clerk { return &Clerk{*store.NewClerk(paxos.Calls(servers))} }

func StartServer(servers []string, me int) { paxos.Start(servers[me], 0, me) }
