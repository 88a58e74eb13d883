package main

import (
	"sync"
	"time"
)

const (
	commitTimeout = time.Second

	statusNotLeader  = "not leader"
	statusNotApplied = "started, but not applied"
)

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
