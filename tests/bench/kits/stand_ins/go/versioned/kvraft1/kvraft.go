package kvraft

import (
	"course/kvsrv1/rpc"
	"course/labrpc"
	"course/store"
	"course/tester1"
)

func StartKVServer(_ []*labrpc.ClientEnd, _ tester.Tgid, me int, persister *tester.Persister, _ int) []any {
	tester.Annotate()
	return []any{persister.NewServer(0, me)}
}

func MakeClerk(clnt *tester.Clnt, servers []string) *rpc.Clerk {
	return &rpc.Clerk{Clerk: *store.NewClerk(clnt.Calls(servers))}
}
