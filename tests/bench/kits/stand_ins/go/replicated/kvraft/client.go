package kvraft

import (
	"math/rand"
	"time"

	"course/labrpc"
)

const retryPause = 100 * time.Millisecond // After every server has failed.

type Clerk struct {
	servers      []*labrpc.ClientEnd
	leader       int
	id, sequence int64
}

func MakeClerk(servers []*labrpc.ClientEnd) *Clerk { return &Clerk{servers: servers, id: rand.Int63()} }

func (ck *Clerk) Get(key string) string    { return ck.call("KVServer.Get", "Get", key, "") }
func (ck *Clerk) Put(key, value string)    { ck.call("KVServer.PutAppend", "Put", key, value) }
func (ck *Clerk) Append(key, value string) { ck.call("KVServer.PutAppend", "Append", key, value) }

func (ck *Clerk) call(method, kind, key, value string) string {
	ck.sequence++
	op := Op{kind, key, value, ck.id, ck.sequence}
	for {
		for range ck.servers {
			var reply Reply
			if ck.servers[ck.leader].Call(method, &op, &reply) && reply.OK {
				return reply.Value
			}
			ck.leader = (ck.leader + 1) % len(ck.servers)
		}
		time.Sleep(retryPause)
	}
}
