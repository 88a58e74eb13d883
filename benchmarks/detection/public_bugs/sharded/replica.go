package main

import "log"

// A replica is a member of a replica group.
type replica struct {
	config
	*transport
	group  int
	log    *replicaLog
	shards shardTable
	commit int // entries up to this index are committed and applied
	routes *routes

	// The remaining fields describe the current term.

	// electable is false after a restart, so that no term has two periods of leadership.
	electable bool
	// aligned means that the log is known to be a prefix of the leader's.
	aligned bool
	leader  *leader // nil unless this replica leads
}

func newReplica(c config) *replica {
	r := &replica{config: c, transport: newTransport(c.self), group: c.groupOf(c.self)}
	var start snapshot
	r.log, start = openLog(snapshot{Shards: newShardTable(r.group, len(c.groups))})
	r.shards, r.commit = start.Shards, start.Last.Index
	log.Printf("started in term %d, with a snapshot at %d and entries up to %d", r.log.term, r.commit, r.log.last())
	return r
}

func (r *replica) onTick() {
	if r.leader != nil {
		r.leader.onTick()
	}
}

func (r *replica) flush() {
	if r.leader != nil {
		r.leader.flush()
	}
	if r.commit-r.log.base.Index >= r.snapshotEvery {
		r.compact()
	}
}

func (r *replica) onMessage(m message) {
	switch m.Type {
	case msgFence:
		r.observeTerm(m.Term)
		head := r.log.head()
		r.reply(m, message{Type: msgFenced, Head: &head})
	case msgRoutes:
		r.onRoutes(m)
	case msgAppend, msgSnapshot, msgTruncate:
		if r.observeTerm(m.Term) {
			r.follow(m)
		} else {
			r.reply(m, message{Type: msgAck}) // The newer term deposes the sender.
		}
	case msgAck, msgAlign:
		if r.observeTerm(m.Term) && r.leader != nil {
			r.leader.onFollowerMessage(m)
		}
	case msgStream, msgInstall, msgOpen, msgDrop:
		if r.leader != nil {
			r.leader.onMoveStep(m)
		}
	}
}

func (r *replica) reply(to, m message) {
	m.Term = r.log.term
	r.send(to.From, m)
}

// observeTerm adopts a newer term, and returns whether the given term is the current one.
func (r *replica) observeTerm(term int) bool {
	if term > r.log.term {
		log.Printf("entering term %d", term)
		r.log.setTerm(term)
		r.electable, r.aligned = true, false
		if r.leader != nil {
			r.leader.resign()
			r.leader = nil
		}
	}
	return term == r.log.term
}

func (r *replica) onRoutes(m message) {
	own := m.Routes.Groups[r.group]
	if !r.observeTerm(own.Term) {
		return
	}
	r.routes = m.Routes
	if own.Leader == r.self && r.electable {
		log.Printf("leading term %d from index %d", own.Term, r.log.last()+1)
		r.electable = false
		r.leader = newLeader(r)
	}
	if r.leader != nil {
		r.reply(m, message{Type: msgHealth, Healthy: r.leader.reachesMajority()})
	}
}

func (r *replica) onRequest(q request) {
	switch q.Op {
	case "STATUS":
		if r.leader != nil {
			q.respond("LEADER")
		} else {
			q.respond("FOLLOWER")
		}
	case "MOVE":
		r.send(r.coordinator, message{Type: msgMove, Shard: q.Shard})
		q.respond(respOK)
	case "FAILOVER":
		r.send(r.coordinator, message{Type: msgFailover, Term: r.log.term})
		q.respond(respOK)
	case "COMPACT":
		r.compact()
		q.respond(respOK)
	default:
		if r.leader == nil || r.shards[q.Shard].State != serving {
			q.respond(r.redirect(q.Shard))
		} else if q.Op == "GET" {
			r.leader.read(q)
		} else {
			r.leader.propose(q.command, q.respond)
		}
	}
}

// redirect names the server that probably serves the shard, if one is known.
func (r *replica) redirect(shard int) string {
	if r.routes != nil {
		if leader := r.routes.Groups[r.routes.Owners[shard]].Leader; leader != "" && leader != r.self {
			return respRedirect + " " + leader
		}
	}
	return respRedirect
}

// commitUpTo applies the entries up to the index.
func (r *replica) commitUpTo(index int) {
	for r.commit < index {
		r.commit++
		e := r.log.entryAt(r.commit)
		isOwn := r.leader != nil && e.Term == r.log.term
		if bug.freezeNotReplicated && e.Op == opFreeze && !isOwn {
			continue
		}
		response := r.shards.apply(e.command)
		if isOwn {
			r.leader.onApplied(r.commit, response)
		}
	}
}

// snapshot shares its maps with the live state, so it must be encoded at once.
func (r *replica) snapshot() snapshot {
	return snapshot{r.log.positionAt(r.commit), r.shards}
}

func (r *replica) compact() {
	r.log.reset(r.snapshot(), r.log.entriesAfter(r.commit))
}
