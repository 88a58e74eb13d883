package viewservice

import (
	"course/paxos"
	"course/store"
)

type GetArgs struct{}

type GetReply struct{ View struct{ Primary string } }

type ViewServer struct{ clerk *store.Clerk }

func (vs *ViewServer) Get(args *GetArgs, reply *GetReply) error {
	reply.View.Primary = vs.clerk.Get("primary")
	return nil
}

func StartServer(path string) *ViewServer {
	paxos.Start(path, 0, 0)
	return &ViewServer{Connect(path)}
}

func Connect(path string) *store.Clerk { return store.NewClerk(paxos.Calls([]string{path})) }
