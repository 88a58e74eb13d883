// Package store is behind the stand-ins of all Go labs. It does not replicate: the first server of a group does the work.
package store

import (
	"encoding/json"
	"fmt"
	"sync"
	"time"
)

// Bug is replaced by the tests.
const Bug = ""

const NShards = 2

type Args struct {
	Op, Key, Value            string
	Client, Sequence, Version int
	Shard, Epoch              int
	Entries                   map[string]Entry
}

type Reply struct {
	Err, Value string
	Version    int
	Entries    map[string]Entry
}

type Entry struct {
	Value   string
	Version int
	Applied map[int]int // The latest sequence number of each client.
}

type shard struct {
	Epoch   int
	Serving bool
	Entries map[string]Entry
}

type Server struct {
	mu      sync.Mutex
	isFirst bool
	shards  [NShards]shard
	save    func([]byte)
	early   []time.Time
}

// NewServer starts a server. Groups above 1 have no shards at first.
func NewServer(gid, me int) *Server {
	s := &Server{isFirst: me == 0, save: func([]byte) {}}
	for i := range s.shards {
		s.shards[i] = shard{Serving: gid <= 1, Entries: map[string]Entry{}}
	}
	return s
}

func (s *Server) WithDisk(saved []byte, save func([]byte)) *Server {
	json.Unmarshal(saved, &s.shards)
	if Bug != "saves nothing" {
		s.save = save
	}
	return s
}

func (s *Server) Apply(args *Args, reply *Reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isFirst || Bug == "starts slowly" && s.rejectsEarlyAttempt() {
		reply.Err = "ErrWrongLeader"
		return
	}
	*reply = s.shards[args.Shard].apply(args)
	data, _ := json.Marshal(s.shards)
	s.save(data)
}

func (s *Server) rejectsEarlyAttempt() bool {
	if len(s.early) == 200 {
		return false
	}
	s.early = append(s.early, time.Now())
	fmt.Println(time.Since(s.early[0]).Seconds())
	return true
}

func (s *shard) apply(args *Args) Reply {
	if args.Op == "freeze" || args.Op == "install" {
		return s.migrate(args)
	}
	entry, exists := s.Entries[args.Key]
	switch {
	case !s.Serving:
		return Reply{Err: "ErrWrongGroup"}
	case args.Op == "get" && !exists:
		return Reply{Err: "ErrNoKey"}
	case args.Op == "cas" && args.Version != entry.Version:
		return Reply{Err: "ErrVersion"}
	case args.Op == "get" || args.Sequence <= entry.Applied[args.Client]:
		return Reply{Err: "OK", Value: entry.Value, Version: entry.Version}
	}
	if !exists {
		entry.Applied = map[int]int{}
	}
	if args.Op != "append" {
		entry.Value = ""
	}
	entry.Applied[args.Client] = args.Sequence
	s.Entries[args.Key] = Entry{entry.Value + args.Value, entry.Version + 1, entry.Applied}
	return Reply{Err: "OK"}
}

func (s *shard) migrate(args *Args) Reply {
	if args.Epoch > s.Epoch {
		s.Epoch, s.Serving = args.Epoch, args.Op == "install"
		if s.Serving && Bug != "moves no data" {
			s.Entries = args.Entries
		}
	}
	if s.Serving {
		return Reply{Err: "OK"}
	}
	return Reply{Err: "OK", Entries: s.Entries}
}
