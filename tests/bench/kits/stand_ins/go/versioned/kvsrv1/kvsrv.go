package kvsrv

import (
	"course/labrpc"
	"course/store"
	"course/tester1"
)

func StartKVServer(_ *tester.TesterClnt, _ []*labrpc.ClientEnd, _ tester.Tgid, me int, _ *tester.Persister) []any {
	return []any{store.NewServer(0, me)}
}
