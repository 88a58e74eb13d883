package main

import "log"

// onMoveStep runs a group's part of a shard move. Each step goes through the group's log, and
// is reported only once it is applied. The coordinator repeats a step until it gets the report.
func (l *leader) onMoveStep(m message) {
	switch m.Type {
	case msgStream:
		l.stream(m)
	case msgInstall:
		l.runStep(m, opInstall, installed, func() { l.report(m, msgInstalled) })
	case msgOpen:
		l.runStep(m, opOpen, serving, func() { l.report(m, msgOpened) })
	case msgDrop:
		l.runStep(m, opDrop, absent, func() { l.report(m, msgDropped) })
	}
}

// runStep proposes an operation, and calls then if the shard has the expected state afterward.
func (l *leader) runStep(m message, op, expected string, then func()) {
	l.propose(command{Op: op, Shard: m.Shard, Epoch: m.Epoch, Contents: m.Contents}, func(response string) {
		if response == respOK && l.shards[m.Shard].is(expected, m.Epoch) {
			log.Printf("shard %d is %s in epoch %d", m.Shard, expected, m.Epoch)
			then()
		}
	})
}

func (l *leader) report(step message, outcome string) {
	l.send(l.coordinator, message{Type: outcome, Shard: step.Shard, Epoch: step.Epoch})
}

// stream freezes a shard, and sends its final contents to the target's leader.
func (l *leader) stream(m message) {
	source := &l.shards[m.Shard].contents
	if bug.copyMissesWritesInFlight {
		early := source.clone()
		source = &early
	}
	l.runStep(m, opFreeze, frozen, func() {
		final := *source
		if bug.retryAfterMoveAppliedTwice {
			final.Sessions = nil
		}
		l.send(m.Target, message{Type: msgInstall, Shard: m.Shard, Epoch: m.Epoch, Contents: &final})
	})
}
