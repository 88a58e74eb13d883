package main

import (
	"fmt"
	"sync"
	"time"
)

const (
	commitTimeout = time.Second
	// Commands are strings: every library can encode and compare them, and reports can show them.
	commandFormat = "%s %s %q (clerk %d, request %d)"

	statusOK         = "OK"
	statusNotLeader  = "not leader"
	statusNotApplied = "started, but not applied"
)

type Request struct {
	Op, Key, Value  string
	Clerk, Sequence int
}

type Reply struct{ Status, Value string }

func (r Request) String() string {
	return fmt.Sprintf(commandFormat, r.Op, r.Key, r.Value, r.Clerk, r.Sequence)
}

// parseRequest returns false for a command of the library's own, such as a new leader's no-op.
func parseRequest(command interface{}) (r Request, ok bool) {
	text, _ := command.(string)
	_, err := fmt.Sscanf(text, commandFormat, &r.Op, &r.Key, &r.Value, &r.Clerk, &r.Sequence)
	return r, err == nil
}

// state is the replicated state machine, and the content of a snapshot.
type state struct {
	Index     int // Of the last executed entry.
	Values    map[string]string
	Sequences map[int]int // The latest request of each clerk.
}

func newState() state { return state{Values: map[string]string{}, Sequences: map[int]int{}} }

// execute returns the key's value. It ignores a repeated write.
func (s *state) execute(request Request) string {
	if request.Sequence > s.Sequences[request.Clerk] {
		s.Sequences[request.Clerk] = request.Sequence
		switch request.Op {
		case "put":
			s.Values[request.Key] = request.Value
		case "append":
			s.Values[request.Key] += request.Value
		}
	}
	return s.Values[request.Key]
}

// Store passes every request through the log, including reads. It never calls the library with its lock held, because
// the library may hold its own lock while it sends on applyCh.
type Store struct {
	peer    peer
	mu      sync.Mutex
	waiting map[chan string]Request
}

func newStore() *Store { return &Store{waiting: map[chan string]Request{}} }

// Execute waits until the request is applied at any index, so a retry also succeeds if an earlier attempt commits.
func (s *Store) Execute(request *Request, reply *Reply) {
	result := s.subscribe(*request)
	defer s.unsubscribe(result)
	if _, _, isLeader := s.peer.Start(request.String()); !isLeader {
		reply.Status = statusNotLeader
		return
	}
	timeout := time.NewTimer(commitTimeout)
	defer timeout.Stop()
	select {
	case reply.Value = <-result:
		reply.Status = statusOK
	case <-timeout.C:
		reply.Status = statusNotApplied
	}
}

func (s *Store) subscribe(request Request) chan string {
	s.mu.Lock()
	defer s.mu.Unlock()
	result := make(chan string, 1)
	s.waiting[result] = request
	return result
}

func (s *Store) unsubscribe(result chan string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiting, result)
}

func (s *Store) publish(applied Request, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for result, request := range s.waiting {
		if request == applied {
			result <- value
			delete(s.waiting, result)
		}
	}
}
