// A store on a Unix socket. Its Clerk has a bug: each retry gets a new sequence number.
package main

import (
	"net"
	"net/rpc"
	"sync"
	"time"
)

type Request struct {
	Client, Op, Key, Value string
	Sequence               int
}

type Server struct {
	mu      sync.Mutex
	data    map[string]string
	applied map[string]int // the latest sequence number of each client
}

func (s *Server) Apply(r Request, value *string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Sequence > s.applied[r.Client] {
		s.applied[r.Client] = r.Sequence
		switch r.Op {
		case "put":
			s.data[r.Key] = r.Value
		case "append":
			s.data[r.Key] += r.Value
		}
	}
	*value = s.data[r.Key]
	return nil
}

func Serve(path string) {
	listener, err := net.Listen("unix", path)
	if err != nil {
		panic(err)
	}
	rpc.Register(&Server{data: map[string]string{}, applied: map[string]int{}})
	rpc.Accept(listener)
}

type Clerk struct {
	Server, ID string
	sequence   int
}

func (c *Clerk) Do(op, key, value string) (result string) {
	for {
		c.sequence++
		if link, err := rpc.Dial("unix", c.Server); err == nil {
			err = link.Call("Server.Apply", Request{c.ID, op, key, value, c.sequence}, &result)
			link.Close()
			if err == nil {
				return result
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
}
