package pbservice

import (
	"course/paxos"
	"course/store"
	"course/viewservice"
)

type Clerk struct{ store.Clerk }

func (c *Clerk) Append(key, value string) { c.Clerk.Append(key, value) }

func MakeClerk(view, _ string) *Clerk {
	primary := ""
	call := func(method string, args, reply interface{}) bool {
		if primary == "" {
			primary = viewservice.Connect(view).Get("primary")
		}
		return paxos.Calls([]string{primary})[0](method, args, reply)
	}
	return &Clerk{*store.NewClerk([]store.Call{call})}
}

// StartServer makes the first server that registers the primary for good.
func StartServer(view, path string) {
	viewservice.Connect(view).Do(store.Args{Op: "cas", Key: "primary", Value: path})
	paxos.Start(path, 0, 0)
}
