package main

import "log"

// A leader is replaced if it has not reported a reachable majority for this long.
const leaderTimeoutTicks = 7

// A monitor is the coordinator's volatile state for one group.
//
// An election fences a majority with a new term, so that the previous leader cannot commit
// any more. The most recent log in that majority has every committed entry.
type monitor struct {
	unhealthyTicks int
	previous       string              // the leader before the current election
	heads          map[string]position // the fenced replicas' last entries
}

func (c *coordinator) monitorGroup(group int) {
	m := &c.monitors[group]
	switch {
	case c.Routes.Groups[group].Leader != "":
		if m.unhealthyTicks++; m.unhealthyTicks > leaderTimeoutTicks {
			c.startElection(group)
		}
	case len(m.heads) >= c.majority(group):
		c.appoint(group) // The remaining replicas had until this tick to respond.
	default:
		c.fence(group)
	}
}

func (c *coordinator) startElection(group int) {
	current := &c.Routes.Groups[group]
	c.monitors[group] = monitor{previous: current.Leader, heads: map[string]position{}}
	*current = leadership{Term: current.Term + 1}
	c.save()
	log.Printf("group %d: election for term %d", group, current.Term)
	c.fence(group)
}

func (c *coordinator) fence(group int) {
	for _, server := range c.groups[group] {
		c.send(server, message{Type: msgFence, Term: c.Routes.Groups[group].Term})
	}
}

func (c *coordinator) onGroupMessage(group int, m message) {
	if group < 0 || m.Term != c.Routes.Groups[group].Term {
		return
	}
	monitor, leader := &c.monitors[group], c.Routes.Groups[group].Leader
	switch {
	case m.Type == msgFenced && leader == "":
		monitor.heads[m.From] = *m.Head
		if len(monitor.heads) == len(c.groups[group]) {
			c.appoint(group)
			c.announceRoutes()
		}
	case m.Type == msgHealth && m.From == leader && m.Healthy:
		monitor.unhealthyTicks = 0
	case m.Type == msgFailover && leader != "":
		c.startElection(group)
	}
}

// appoint chooses the fenced replica with the most recent log. A tie goes to the
// first such replica, and to the previous leader only if no other one is as recent.
func (c *coordinator) appoint(group int) {
	m := &c.monitors[group]
	var best string
	var bestHead position
	for _, server := range c.groups[group] {
		head, isFenced := m.heads[server]
		if bug.electionIgnoresEntryTerm {
			head.Term = 0
		}
		if isFenced && (best == "" || head.after(bestHead) || head == bestHead && best == m.previous) {
			best, bestHead = server, head
		}
	}
	current := &c.Routes.Groups[group]
	current.Leader = best
	c.save()
	log.Printf("group %d: %s leads term %d", group, best, current.Term)
}
