package shardgrp

import (
	"course/labrpc"
	"course/tester1"
)

func StartServerShardGrp(_ []*labrpc.ClientEnd, gid tester.Tgid, me int, persister *tester.Persister, _ int) []any {
	return []any{persister.NewServer(int(gid), me)}
}
