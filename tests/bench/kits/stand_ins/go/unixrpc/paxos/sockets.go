package paxos

import (
	"course/store"
	"net"
	"net/rpc"
)

type Server struct{ store *store.Server }

func (s Server) Apply(args *store.Args, reply *store.Reply) error {
	s.store.Apply(args, reply)
	return nil
}

func Start(path string, gid, me int) {
	listener, err := net.Listen("unix", path)
	if err != nil {
		panic(err)
	}
	rpc.Register(Server{store.NewServer(gid, me)})
	go rpc.Accept(listener)
}

func Calls(paths []string) (calls []store.Call) {
	for _, path := range paths {
		path := path
		calls = append(calls, func(method string, args, reply interface{}) bool {
			link, err := rpc.Dial("unix", path)
			if err != nil {
				return false
			}
			defer link.Close()
			return link.Call(method, args, reply) == nil
		})
	}
	return calls
}
