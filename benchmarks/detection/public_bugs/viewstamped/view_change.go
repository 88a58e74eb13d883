package main

import (
	"log"
	"time"
)

// isFree reports whether no primary's lease can depend on this replica.
func (r *Replica) isFree() bool { return !r.leading && promiseClock() >= r.promisedUntil }

func (r *Replica) onLaterView(m Message) {
	switch m.Type {
	case "Prepare":
		r.enterView(m.View)
	case "StartViewChange", "DoViewChange":
		if r.isFree() || r.leading || m.Forced {
			r.startViewChange(m.View, m.Forced)
		}
	}
}

// onStartViewChange leaves the view only if a quorum wants to, so that an isolated replica disturbs nobody.
func (r *Replica) onStartViewChange(m Message) {
	if !r.isFree() {
		return
	}
	r.suspects[m.Sender], r.suspects[r.me] = true, true
	if len(r.suspects) >= r.quorum() {
		r.startViewChange(r.view+1, false)
	}
}

func (r *Replica) stepDown() {
	for op := r.state.Index + 1; op <= r.op(); op++ {
		if waiter, ok := r.waiters[op]; ok {
			waiter <- "ERROR view changed"
		}
	}
	r.leading, r.handingOver, r.waiters = false, false, nil
}

func (r *Replica) enterView(view int) {
	r.stepDown()
	r.view, r.forced, r.nextFetch, r.unsavedSnapshot = view, false, 0, false
	r.followPrimary()
	r.persist(r.op())
}

func (r *Replica) startViewChange(view int, forced bool) {
	log.Printf("view change to %d (op %d, commit %d)", view, r.op(), r.state.Index)
	r.enterView(view)
	r.forced = forced
	r.vote()
}

func (r *Replica) vote() {
	m := Message{Type: "DoViewChange", Sender: r.me, NormalView: r.normalView, Op: r.op(), Forced: r.forced}
	r.broadcast(m)
	r.onDoViewChange(m)
}

// onDoViewChange lets the view's primary adopt the most recent log of a quorum.
func (r *Replica) onDoViewChange(m Message) {
	if r.normalView == r.view {
		return
	}
	r.votes[m.Sender] = m
	best, voted := r.votes[r.me]
	if r.primary() != r.me || !voted || len(r.votes) < r.quorum() {
		return
	}
	for sender := range r.peers {
		v, ok := r.votes[sender]
		if ok && (v.NormalView > best.NormalView || v.NormalView == best.NormalView && v.Op > best.Op) {
			best = v
		}
	}
	if best.Sender != r.me {
		r.fetch(best.Sender)
		return
	}
	r.normalView = r.view
	r.persist(r.op())
	r.lead()
}

func (r *Replica) lead() {
	log.Printf("primary of view %d (op %d, commit %d)", r.view, r.op(), r.state.Index)
	r.leading, r.inherited, r.viewDeadline = true, r.op(), now()+promise
	r.acked, r.ackedSent = make([]int, len(r.peers)), make([]time.Duration, len(r.peers))
	r.waiters = map[int]chan string{}
	r.tick()
}
