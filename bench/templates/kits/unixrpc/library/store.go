package main

import (
	"fmt"
	"log"
	"strings"
	"sync/atomic"
	"time"

	"@@root@@paxos"
	"@@root@@splitbrain/host"
)

const (
	decisionTimeout = 500 * time.Millisecond
	minPollInterval = 5 * time.Millisecond
	maxPollInterval = 160 * time.Millisecond
)

type job struct {
	request Request
	result  chan string
}

// Store passes every request through the log, including reads. One goroutine owns the state and calls the library.
type Store struct {
	peer  *paxos.Paxos
	jobs  chan job
	state state
	next  int32 // The first instance that is not applied. Handlers read it too.
}

func startStore(peer *paxos.Paxos) *Store {
	store := &Store{peer: peer, jobs: make(chan job), state: newState()}
	go store.run()
	return store
}

// Execute gives up after a while, so that the clerk tries another server. The request may still be applied.
func (s *Store) Execute(request *Request, reply *Reply) error {
	result := make(chan string, 1)
	timeout := time.NewTimer(decisionTimeout)
	defer timeout.Stop()
	for jobs := s.jobs; reply.Status == ""; {
		select {
		case jobs <- job{*request, result}:
			jobs = nil // Submit it only once.
		case reply.Value = <-result:
			reply.Status = statusOK
		case <-timeout.C:
			reply.Status = fmt.Sprint("waiting for instance ", s.instance())
		}
	}
	return nil
}

func (s *Store) run() {
	ticks := time.Tick(maxPollInterval)
	for {
		select {
		case job := <-s.jobs:
			job.result <- s.commit(job.request)
		case <-ticks:
			// A server without requests must also report its decisions and call Done.
			for s.applyNext() {
			}
		}
	}
}

// commit proposes the request in one instance after another until it is applied, and returns the key's value.
func (s *Store) commit(request Request) string {
	for s.state.Sequences[request.Clerk] < request.Sequence {
		if s.applyNext() {
			continue
		}
		// With the proposer in the value, competing proposals differ even for the same request.
		s.peer.Start(s.instance(), fmt.Sprintf("%v via n%d for %d", request, host.Number, s.instance()))
		for interval := minPollInterval; !s.applyNext(); {
			time.Sleep(interval)
			if interval < maxPollInterval {
				interval *= 2
			}
		}
	}
	return s.state.Values[request.Key]
}

// applyNext returns false if this peer knows no decision for the next instance.
func (s *Store) applyNext() bool {
	instance := s.instance()
	status, value := s.peer.Status(instance)
	if status != @@decided@@ {
		return false
	}
	text, _ := value.(string)
	command := strings.TrimSuffix(text, fmt.Sprint(" for ", instance))
	request, isRequest := parseRequest(command)
	if !isRequest || command == text {
		log.Fatalf("Paxos decided a value that no peer proposed for instance %d: %v", instance, value)
	}
	host.ReportEntry(instance, command)
	s.state.execute(request)
	s.peer.Done(instance)
	atomic.AddInt32(&s.next, 1)
	return true
}

func (s *Store) instance() int { return int(atomic.LoadInt32(&s.next)) }
