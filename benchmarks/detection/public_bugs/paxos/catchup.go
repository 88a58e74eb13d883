package main

import (
	"log"
	"sort"
	"time"
)

// A transfer is a snapshot that is being sent or received in chunks.
type transfer struct {
	ballot int
	slot   int
	data   []byte
	offset int // The sender's position.
}

func (n *node) remember(e entry) {
	if n.cache = append(n.cache, e); len(n.cache) > *cacheSize {
		n.cache = n.cache[1:]
	}
}

// repair sends a follower the next data that it lacks: open proposals, cached entries or a snapshot.
func (n *node) repair(to int) {
	p := &n.peers[to]
	if p.repairSlot == p.matched && time.Since(p.repairTime) < repairInterval {
		return
	}
	p.repairSlot, p.repairTime = p.matched, time.Now()
	next := sort.Search(len(n.cache), func(i int) bool { return n.cache[i].Slot > p.matched })
	switch {
	case p.matched >= n.state.Applied:
		n.send(to, message{Kind: "accept", Entries: n.acceptedEntries()})
	case next < len(n.cache) && n.cache[0].Slot <= p.matched+1:
		entries := n.cache[next:]
		if len(entries) > maxBatch {
			entries = entries[:maxBatch]
		}
		n.send(to, message{Kind: "learn", Slot: p.matched, Entries: entries})
	default:
		if p.transfer == nil {
			p.transfer = &transfer{slot: n.state.Applied, data: encode(n.state)}
			log.Printf("sending snapshot %d (%d bytes) to %s", n.state.Applied, len(p.transfer.data), n.endpoints[to])
		}
		n.sendChunk(to)
	}
}

// isNext reports whether a chosen entry continues the applied ones.
func (n *node) isNext(e entry) bool {
	if *bug == "hole-in-catch-up-cache" {
		return e.Slot > n.state.Applied
	}
	return e.Slot == n.state.Applied+1
}

// onLearn applies chosen entries. They follow m.Slot, which this server has reported as matched.
func (n *node) onLearn(m message) {
	matched := n.matched()
	for n.state.Applied < matched && n.state.Applied < m.Slot {
		n.commitNext()
	}
	for i, e := range m.Entries {
		if matched >= m.Slot && n.isNext(e) {
			n.record(record{Chosen: &m.Entries[i]})
			n.apply(e)
			if *bug != "hole-in-catch-up-cache" {
				n.remember(e)
			}
		}
	}
	n.acknowledge(m)
}

func (n *node) sendChunk(to int) {
	p := &n.peers[to]
	data := p.transfer.data[p.transfer.offset:]
	done := len(data) <= *chunkSize
	if !done {
		data = data[:*chunkSize]
	}
	p.repairTime = time.Now()
	n.send(to, message{Kind: "chunk", Slot: p.transfer.slot, Offset: p.transfer.offset, Data: data, Done: done})
}

func (n *node) onChunkReceived(m message) {
	if t := n.peers[m.From].transfer; n.role == leading && t != nil && t.slot == m.Slot && t.offset != m.Offset {
		t.offset = m.Offset
		n.sendChunk(m.From)
	}
}

func (n *node) onChunk(m message) {
	if m.Slot <= n.state.Applied {
		n.acknowledge(m)
		return
	}
	t := &n.incoming
	if t.ballot != m.Ballot || t.slot != m.Slot {
		*t = transfer{ballot: m.Ballot, slot: m.Slot}
	}
	if *bug == "chunk-after-restart" && m.Offset > len(t.data) {
		log.Panicf("received a chunk at offset %d, but have only %d bytes", m.Offset, len(t.data))
	}
	if m.Offset == len(t.data) {
		t.data = append(t.data, m.Data...)
		if m.Done {
			n.install(m.Slot, t.data)
			*t = transfer{}
			n.acknowledge(m)
			return
		}
	}
	n.send(m.From, message{Kind: "chunk-received", Slot: m.Slot, Offset: len(t.data)})
}

func (n *node) install(slot int, data []byte) {
	var received state
	if !decode(data, &received) {
		log.Printf("discarding the corrupt snapshot %d", slot)
		return
	}
	n.cache = nil
	err := replaceFile(snapshotFile, data, *bug != "received-snapshot-not-synced")
	if err != nil && *bug == "failed-install-ignored" {
		log.Printf("cannot install snapshot %d: %v", slot, err)
		n.state.Applied = slot
		return
	}
	must(err)
	n.state = received
	n.trimLog()
	log.Printf("installed snapshot %d", slot)
}
