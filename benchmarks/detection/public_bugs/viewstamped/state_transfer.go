package main

import "log"

// fetch asks another replica for all operations that this one has not committed.
func (r *Replica) fetch(from int) {
	if now() >= r.nextFetch {
		r.nextFetch = now() + 2*heartbeat
		r.send(from, Message{Type: "GetState", Op: r.state.Index})
	}
}

func (r *Replica) onGetState(m Message) {
	response := Message{Type: "NewState", Op: min(m.Op, r.op()), Commit: r.state.Index}
	if response.Op < r.base {
		snapshot := r.snapshot
		response.Op, response.Snapshot = r.base, &snapshot
	}
	response.Entries = cloneSlice(r.log[response.Op-r.base:])
	r.send(m.Sender, response)
}

func (r *Replica) onNewState(m Message) {
	end, isPrimary := m.Op+len(m.Entries), r.primary() == r.me
	if r.normalView == r.view && (isPrimary || end <= r.op()) || end < r.state.Index {
		return // The message is outdated.
	}
	switch {
	case m.Op <= r.state.Index:
		r.adoptLog(m)
	case m.Snapshot == nil:
		return // It responds to a request from before a restart.
	default:
		r.installSnapshot(m)
		if !isPrimary && bug("unsaved-snapshot") {
			r.unsavedSnapshot = true // The primary's next Prepare completes the transfer.
			return
		}
		r.saveInstalledSnapshot()
	}
	if isPrimary {
		r.lead()
		return
	}
	r.send(m.Sender, Message{Type: "PrepareOK", Op: r.op()})
	r.commit(m.Commit)
}

// adoptLog replaces the uncommitted operations with those of another replica.
func (r *Replica) adoptLog(m Message) {
	committed, isNewView := r.state.Index, r.normalView < r.view
	r.normalView = r.view
	if isNewView && r.primary() != r.me && bug("view-before-log") {
		r.persist(r.op())
	}
	r.log = append(r.log[:committed-r.base], m.Entries[committed-m.Op:]...)
	r.persist(committed)
}

// installSnapshot replaces the state and the log in memory with those of another replica.
func (r *Replica) installSnapshot(m Message) {
	log.Printf("installing snapshot %d from replica %d", m.Op, m.Sender)
	r.snapshot, r.state = *m.Snapshot, m.Snapshot.clone()
	r.base, r.log, r.normalView = m.Op, m.Entries, r.view
}

func (r *Replica) saveInstalledSnapshot() {
	r.disk.saveSnapshot(r.snapshot)
	r.rewriteLog()
	r.unsavedSnapshot = false
}
