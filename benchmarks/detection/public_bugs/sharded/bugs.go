package main

import "fmt"

// Each flag enables one of the bugs that bugs.toml describes.
var bug struct {
	copyMissesWritesInFlight   bool
	freezeNotReplicated        bool
	lateStreamNotFenced        bool
	retryAfterMoveAppliedTwice bool
	failedOpenRestoredAsOpen   bool
	electionIgnoresEntryTerm   bool
	truncationStopsTooEarly    bool
	fenceLostAtRestart         bool
}

func enableBug(name string) error {
	enabled, known := map[string]*bool{
		"none":                           new(bool),
		"copy-misses-writes-in-flight":   &bug.copyMissesWritesInFlight,
		"freeze-not-replicated":          &bug.freezeNotReplicated,
		"late-stream-not-fenced":         &bug.lateStreamNotFenced,
		"retry-after-move-applied-twice": &bug.retryAfterMoveAppliedTwice,
		"failed-open-restored-as-open":   &bug.failedOpenRestoredAsOpen,
		"election-ignores-entry-term":    &bug.electionIgnoresEntryTerm,
		"truncation-stops-too-early":     &bug.truncationStopsTooEarly,
		"fence-lost-at-restart":          &bug.fenceLostAtRestart,
	}[name]
	if !known {
		return fmt.Errorf("unknown bug %q", name)
	}
	*enabled = true
	return nil
}
