package raft

import (
	"course/labrpc"
	"course/store"
)

type Persister = store.Persister

func MakePersister() *Persister { return &Persister{} }

// Service has all its handlers in the private field that the kit must find.
type Service struct{ rf *store.Server }

func Start(gid, me int, persister *Persister) *Service { return &Service{persister.NewServer(gid, me)} }

func Calls(ends []*labrpc.ClientEnd) (calls []store.Call) {
	for _, end := range ends {
		calls = append(calls, end.Call)
	}
	return calls
}
