package host

import (
	"encoding/json"
	"os"
	"strconv"
	"sync"
	"unicode/utf8"
)

// Splitbrain compares the facts of a replica group across servers and restarts. They go to the process's assertion
// file, where neither the solution's output nor a disk fault can damage them.
const factFileVariable = "ANTITHESIS_SDK_LOCAL_OUTPUT"

type fact map[string]interface{}

var (
	factFile     *os.File
	factFileOnce sync.Once
)

// ReportLeader states that this server leads the term. No other server may do so.
func ReportLeader(term int) { report(fact{"type": "leader", "term": term}) }

// ReportRole lets faults target the leader. The role lasts until the next call, or until this process ends.
func ReportRole(isLeader bool) { report(fact{"type": "role", "is_leader": isLeader}) }

// ReportRoleOf is for a view server, which assigns the roles of other servers.
func ReportRoleOf(endpoint string, isLeader bool) {
	report(fact{"type": "role", "is_leader": isLeader, "endpoint": endpoint})
}

// ReportEntry states that the command is committed at the index. Equal commands must have equal text in all processes.
func ReportEntry(index int, command string) {
	if !utf8.ValidString(command) {
		command = strconv.Quote(command) // JSON would replace all invalid bytes with the same character.
	}
	report(fact{"type": "entry", "index": index, "command": command})
}

// ReportOutOfOrder fails the run: this server applied the index directly after `previous`.
func ReportOutOfOrder(index, previous int) {
	report(fact{"type": "out-of-order", "index": index, "previous": previous})
}

// report uses one unbuffered write, so lines do not interleave, and a kill loses none.
func report(fields fact) {
	factFileOnce.Do(openFactFile)
	fields["group"] = Group
	must(json.NewEncoder(factFile).Encode(map[string]fact{"splitbrain_fact": fields}))
}

func openFactFile() {
	file, err := os.OpenFile(os.Getenv(factFileVariable), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0644)
	must(err)
	factFile = file
}
