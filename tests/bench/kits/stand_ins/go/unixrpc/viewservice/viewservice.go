package viewservice

import (
	"course/paxos"
	"course/store"
)

func StartServer(path string) { paxos.Start(path, 0, 0) }

func Connect(path string) *store.Clerk { return store.NewClerk(paxos.Calls([]string{path})) }
