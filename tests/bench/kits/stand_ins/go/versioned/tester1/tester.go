package tester

import (
	"course/labrpc"
	"course/store"
	"course/tester1/sockrpc"
	"fmt"
)

type (
	Tgid       int
	TesterClnt struct{}
	Persister  = store.Persister
	Clnt       struct{ ends map[string]end }
)

type end struct {
	end  *labrpc.ClientEnd
	name string
}

var rpcc *sockrpc.RPCClnt

func Annotate() { rpcc.RequireClosed() }

func MakePersister() *Persister { return &Persister{} }

func ServerName(gid Tgid, index int) string { return fmt.Sprint(gid, "/", index) }

func (c *Clnt) Calls(servers []string) (calls []store.Call) {
	for _, server := range servers {
		calls = append(calls, c.ends[server].end.Call)
	}
	return calls
}
