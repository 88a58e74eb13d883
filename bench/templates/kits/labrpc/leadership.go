package host

import (
	"sync/atomic"
	"time"
)

// A deposed leader may adopt the new term a moment before it gives up its role.
const stepDownTime = 100 * time.Millisecond

type raftPeer interface {
	GetState() (term int, isLeader bool)
}

type raftState struct {
	term     int
	isLeader bool
}

var raftActivity = make(chan struct{}, 1)

// noteRaftActivity asks for a check of the role. A new leader calls its peers at once, so even a short leadership is
// noticed without polling. Another goroutine calls GetState, because the caller may hold the library's lock.
func noteRaftActivity() {
	select {
	case raftActivity <- struct{}{}:
	default:
	}
}

// watchLeadership reports each change of the role, and each term that this server leads.
func watchLeadership(peer raftPeer) {
	var known raftState
	ReportRole(false)
	go watchdog.checkOwnCalls()
	for range raftActivity {
		state := stateOf(peer)
		if state == known {
			continue
		}
		watchdog.forgetAll()
		if state.isLeader {
			if known.isLeader {
				time.Sleep(stepDownTime)
			}
			if stateOf(peer) != state { // GetState may read the term and the role separately.
				noteRaftActivity()
				continue
			}
			if atomic.LoadUint64(&callCount) > 0 { // Otherwise, this Raft has not taken part in any election.
				SavePersister()
				ReportLeader(state.term)
			}
		}
		if state.isLeader != known.isLeader {
			ReportRole(state.isLeader)
		}
		known = state
	}
}

func stateOf(peer raftPeer) (state raftState) {
	watchdog.run(hostItself, "Raft.GetState", func() { state.term, state.isLeader = peer.GetState() })
	return state
}
