package host

import (
	"sync"
	"time"
)

// On a working link, labrpc waits for a handler forever. A plain timeout would hide a handler that never returns, so a
// clerk first asks the server, and keeps waiting unless the handler has a reason to block:
//
//   - The server's term or role has changed. The course lets a deposed leader's handlers wait.
//   - The server cannot reach a majority.
//   - The clerk has sent another request, which may have taken the handler's wake-up.
//
// A call that outlasts several checks is reported as blocked, until it returns or gains such a reason. Splitbrain fails
// the run only if it is still blocked well after all faults, so pauses and skipped time cannot cause a violation.
const (
	keepWaitingMethod = "Splitbrain.KeepWaiting"
	checkInterval     = 1250 * time.Millisecond
	checksUntilReport = 4
	hostItself        = 0 // The caller of GetState, which blocks if Raft has a deadlock.
)

var watchdog = callWatchdog{running: map[int]int{}, watched: map[int]*watchedCall{}}

// callWatchdog's maps are keyed by the caller's Number.
type callWatchdog struct {
	mu      sync.Mutex
	running map[int]int
	watched map[int]*watchedCall
}

type watchedCall struct {
	method, goroutine string
	checks            int
}

// run watches a call, unless the same caller has another one running.
func (w *callWatchdog) run(caller int, method string, call func()) {
	w.mu.Lock()
	w.forget(caller)
	if w.running[caller] == 0 {
		w.watched[caller] = &watchedCall{method: method, goroutine: currentGoroutine()}
	}
	w.running[caller]++
	w.mu.Unlock()

	call()

	w.mu.Lock()
	w.forget(caller)
	w.running[caller]--
	w.mu.Unlock()
}

// check returns whether the caller should keep waiting.
func (w *callWatchdog) check(caller int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	call := w.watched[caller]
	if call == nil || caller != hostItself && !reachesMajority() {
		w.forget(caller)
		return false
	}
	call.checks++
	if call.checks == checksUntilReport {
		stack, others := solutionStacks(call.goroutine)
		report(fact{"type": "blocked", "caller": caller, "method": call.method, "stack": stack, "others": others})
	}
	return true
}

func (w *callWatchdog) checkOwnCalls() {
	for {
		time.Sleep(checkInterval)
		w.check(hostItself)
		noteRaftActivity() // After a deadlock, there may be no other activity.
	}
}

// forgetAll also withdraws the reports from before a restart.
func (w *callWatchdog) forgetAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.watched = map[int]*watchedCall{}
	report(fact{"type": "unblocked"})
}

func (w *callWatchdog) forget(caller int) {
	if call := w.watched[caller]; call != nil && call.checks >= checksUntilReport {
		report(fact{"type": "unblocked", "caller": caller})
	}
	delete(w.watched, caller)
}
