package main

import (
	"log"
	"sync"
	"time"
)

const (
	heartbeat = 100 * time.Millisecond
	lease     = 400 * time.Millisecond // how long an acknowledged Prepare lets the primary serve reads
	promise   = 500 * time.Millisecond // how long a backup refuses to replace the primary
)

// A Message goes from one replica to another. It may be lost, delayed or duplicated.
type Message struct {
	Type       string
	Sender     int
	View       int
	NormalView int           `json:",omitempty"`
	Op         int           `json:",omitempty"` // the last operation, or the one before Entries
	Commit     int           `json:",omitempty"`
	Entries    []Entry       `json:",omitempty"`
	Snapshot   *State        `json:",omitempty"`
	Sent       time.Duration `json:",omitempty"` // when the primary sent the Prepare, by its own clock
	Forced     bool          `json:",omitempty"` // the previous primary has given up its lease
}

// A Replica is one server. A primary that steps down or restarts never leads the same view again.
type Replica struct {
	mu    sync.Mutex
	me    int
	peers []chan<- Message
	disk  Disk

	view       int
	normalView int // the latest view whose log this replica has adopted
	base       int // the log has the operations after base
	log        []Entry
	state      State // as of the commit number, state.Index
	snapshot   State // as of base

	snapshotting    bool
	unsavedSnapshot bool

	promisedUntil time.Duration // by promiseClock
	viewDeadline  time.Duration
	nextFetch     time.Duration
	forced        bool
	suspects      map[int]bool // the replicas that want the next view
	votes         map[int]Message

	// The remaining fields belong to the primary.
	leading, handingOver bool
	inherited            int // the last operation from earlier views
	acked                []int
	ackedSent            []time.Duration
	waiters              map[int]chan string
}

var started = time.Now()

// now reads the monotonic clock. Zero is always in the distant past.
func now() time.Duration { return time.Hour + time.Since(started) }

// promiseClock measures the time since a backup has heard from the primary.
func promiseClock() time.Duration {
	if bug("wall-clock-promise") {
		return time.Duration(time.Now().UnixNano())
	}
	return now()
}

func newReplica(me int, hosts []string) *Replica {
	r := &Replica{me: me}
	for _, host := range hosts {
		r.peers = append(r.peers, dialPeer(host))
	}
	r.recover()
	r.followPrimary() // It may have made a promise just before it stopped.
	if bug("restart-forgets-promise") {
		r.promisedUntil = 0
	}
	return r
}

func (r *Replica) op() int      { return r.base + len(r.log) }
func (r *Replica) quorum() int  { return len(r.peers)/2 + 1 }
func (r *Replica) primary() int { return r.view % len(r.peers) }

func (r *Replica) send(to int, m Message) {
	m.Sender, m.View = r.me, r.view
	select {
	case r.peers[to] <- m:
	default:
	}
}

func (r *Replica) broadcast(m Message) {
	for to := range r.peers {
		if to != r.me {
			r.send(to, m)
		}
	}
}

func (r *Replica) role() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading {
		return "PRIMARY"
	}
	return "BACKUP"
}

// leaseStart returns the latest time at which a quorum was known to follow this primary.
func (r *Replica) leaseStart() time.Duration {
	r.ackedSent[r.me] = now()
	return reachedByQuorum(r.ackedSent)
}

func (r *Replica) mayRead() bool {
	if r.handingOver && !bug("transfer-keeps-lease") {
		return false
	}
	if r.state.Index < r.inherited && !bug("read-before-replay") {
		return false
	}
	return r.leading && now() < r.leaseStart()+lease
}

func (r *Replica) read(key string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.mayRead() {
		return "NOTPRIMARY"
	}
	if value, ok := r.state.Data[key]; ok {
		return "VALUE " + value
	}
	return "NONE"
}

// submit replicates an entry while it writes it to disk. The channel yields the response.
func (r *Replica) submit(entry Entry) <-chan string {
	r.mu.Lock()
	defer r.mu.Unlock()
	response := make(chan string, 1)
	if !r.leading || r.handingOver {
		response <- "NOTPRIMARY"
		return response
	}
	previous := r.op()
	r.broadcast(Message{Type: "Prepare", Op: previous, Entries: []Entry{entry}, Commit: r.state.Index, Sent: now()})
	r.log = append(r.log, entry)
	err := r.disk.append(r.record(previous))
	if err != nil && bug("write-error-continues") {
		log.Printf("cannot write the log: %v", err)
		r.log = r.log[:len(r.log)-1]
		response <- "ERROR disk"
		return response
	}
	exitOnError(err)
	r.waiters[r.op()] = response
	return response
}

// transfer asks the primary of the next view to take over without waiting for the lease to end.
func (r *Replica) transfer() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.leading || r.handingOver {
		return "NOTPRIMARY"
	}
	r.handingOver, r.viewDeadline = true, now()+promise
	log.Printf("handing over view %d", r.view)
	r.send((r.view+1)%len(r.peers), Message{Type: "Handover"})
	return "OK"
}

func (r *Replica) runTimer() {
	for range time.Tick(heartbeat) {
		r.mu.Lock()
		r.tick()
		r.mu.Unlock()
	}
}

func (r *Replica) tick() {
	switch {
	case r.leading && now() >= r.viewDeadline && (r.handingOver || now() >= r.leaseStart()+promise):
		log.Printf("stepping down in view %d", r.view)
		r.stepDown()
	case r.leading:
		r.broadcast(Message{Type: "Prepare", Op: r.op(), Commit: r.state.Index, Sent: now()})
	case now() >= r.viewDeadline:
		r.broadcast(Message{Type: "StartViewChange"})
	case r.normalView < r.view && len(r.votes) > 0:
		r.vote()
	}
}

func (r *Replica) receive(m Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.View > r.view {
		r.onLaterView(m)
	}
	if m.View != r.view {
		return
	}
	switch m.Type {
	case "Prepare":
		r.onPrepare(m)
	case "PrepareOK":
		r.onPrepareOK(m)
	case "StartViewChange":
		r.onStartViewChange(m)
	case "Handover":
		r.startViewChange(r.view+1, true)
	case "DoViewChange":
		r.onDoViewChange(m)
	case "GetState":
		r.onGetState(m)
	case "NewState":
		r.onNewState(m)
	}
}

// followPrimary postpones the next view change, and promises not to join one until then.
func (r *Replica) followPrimary() {
	r.viewDeadline, r.promisedUntil = now()+promise, promiseClock()+promise
	r.suspects, r.votes = map[int]bool{}, map[int]Message{}
}

func (r *Replica) onPrepare(m Message) {
	r.followPrimary()
	if r.unsavedSnapshot {
		r.saveInstalledSnapshot()
	}
	previous := r.op()
	if r.normalView < r.view || m.Op > previous {
		r.send(m.Sender, Message{Type: "PrepareOK", Sent: m.Sent}) // This only renews the lease.
		r.fetch(m.Sender)
		return
	}
	if known := previous - m.Op; known < len(m.Entries) {
		r.log = append(r.log, m.Entries[known:]...)
		r.persist(previous)
	}
	r.send(m.Sender, Message{Type: "PrepareOK", Op: m.Op + len(m.Entries), Sent: m.Sent})
	r.commit(m.Commit)
}

func (r *Replica) onPrepareOK(m Message) {
	if !r.leading {
		return
	}
	r.acked[m.Sender] = max(r.acked[m.Sender], m.Op)
	r.ackedSent[m.Sender] = max(r.ackedSent[m.Sender], m.Sent)
	r.acked[r.me] = r.op()
	r.commit(reachedByQuorum(r.acked))
}

func (r *Replica) commit(upTo int) {
	for r.state.Index < min(upTo, r.op()) {
		result := r.state.apply(r.log[r.state.Index-r.base])
		if waiter, ok := r.waiters[r.state.Index]; ok {
			waiter <- result
			delete(r.waiters, r.state.Index)
		}
	}
	if !r.snapshotting && r.state.Index-r.base >= *snapshotEvery {
		r.snapshotting = true
		go r.takeSnapshot(r.state.clone())
	}
}

func (r *Replica) takeSnapshot(snapshot State) {
	r.disk.saveSnapshot(snapshot)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.snapshotting = false
	if snapshot.Index > r.base {
		r.log = cloneSlice(r.log[snapshot.Index-r.base:])
		r.base, r.snapshot = snapshot.Index, snapshot
		r.rewriteLog()
	}
}
