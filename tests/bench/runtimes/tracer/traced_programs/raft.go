// Raft (Ongaro and Ousterhout 2014) for the workload lin-kv, in memory and without snapshots.
//
// `go build -ldflags "-X main.bug=reads-locally"` plants a bug: a leader answers reads without asking a majority.
package main

import (
	"bufio"
	"encoding/json"
	"math/rand"
	"os"
	"sort"
	"sync"
	"time"
)

var bug string

const heartbeat, election = 100 * time.Millisecond, 400 * time.Millisecond

type Message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body Body   `json:"body"`
}

type Body struct {
	Type      string   `json:"type"`
	MsgID     int      `json:"msg_id,omitempty"`
	InReplyTo int      `json:"in_reply_to,omitempty"`
	NodeIDs   []string `json:"node_ids,omitempty"`
	Code      int      `json:"code,omitempty"`
	Key       any      `json:"key,omitempty"`
	Value     any      `json:"value,omitempty"`
	From      any      `json:"from,omitempty"`
	To        any      `json:"to,omitempty"`
	Client    string   `json:"client,omitempty"`
	Term      int      `json:"term,omitempty"`
	Index     int      `json:"index,omitempty"`
	IndexTerm int      `json:"index_term,omitempty"`
	Commit    int      `json:"commit,omitempty"`
	Entries   []Entry  `json:"entries,omitempty"`
	Ok        bool     `json:"ok,omitempty"`
}

type Entry struct {
	Term    int  `json:"term"`
	Request Body `json:"request"`
}

type Node struct {
	sync.Mutex
	id, leader, vote string
	others           []string
	term, commit     int
	log              []Entry
	votes            map[string]bool
	next, match      map[string]int
	deadline         time.Time
	store            map[any]any
	applied          map[int]bool
	output           *json.Encoder
}

func (n *Node) send(dest string, body Body) { n.output.Encode(Message{n.id, dest, body}) }
func (n *Node) last() int                   { return len(n.log) - 1 }
func (n *Node) majority() int               { return (len(n.others)+1)/2 + 1 }

func (n *Node) postpone() {
	n.deadline = time.Now().Add(election + time.Duration(rand.Int63n(int64(election))))
}

func (n *Node) tick() {
	for range time.Tick(heartbeat) {
		n.Lock()
		if n.leader == n.id {
			n.replicate()
		} else if time.Now().After(n.deadline) {
			n.campaign()
		}
		n.Unlock()
	}
}

func (n *Node) campaign() {
	n.term, n.leader, n.vote, n.votes = n.term+1, "", n.id, map[string]bool{}
	n.postpone()
	for _, other := range n.others {
		n.send(other, Body{Type: "request_vote", Term: n.term, Index: n.last(), IndexTerm: n.log[n.last()].Term})
	}
	n.count(n.id)
}

func (n *Node) count(voter string) {
	if n.votes[voter] = true; len(n.votes) < n.majority() {
		return
	}
	n.leader, n.votes, n.next, n.match = n.id, nil, map[string]int{}, map[string]int{}
	for _, other := range n.others {
		n.next[other] = len(n.log)
	}
	n.propose(Body{Type: "noop"})
}

func (n *Node) propose(request Body) {
	n.log = append(n.log, Entry{n.term, request})
	n.replicate()
	n.advance()
}

func (n *Node) replicate() {
	for _, other := range n.others {
		before := n.next[other] - 1
		entries := n.log[before+1:]
		if len(entries) > 16 {
			entries = entries[:16]
		}
		n.send(other, Body{
			Type: "append", Term: n.term, Index: before, IndexTerm: n.log[before].Term, Entries: entries, Commit: n.commit,
		})
	}
}

func (n *Node) advance() {
	held := []int{n.last()}
	for _, other := range n.others {
		held = append(held, n.match[other])
	}
	sort.Ints(held)
	if index := held[len(held)-n.majority()]; n.log[index].Term == n.term {
		n.apply(index)
	}
}

func (n *Node) apply(commit int) {
	for n.commit < commit {
		n.commit++
		// The network may duplicate a request that was passed on. The bench gives no two requests the same number.
		if request := n.log[n.commit].Request; !n.applied[request.MsgID] {
			n.applied[request.MsgID] = true
			n.carryOut(request)
		}
	}
}

func (n *Node) carryOut(request Body) {
	reply := Body{Type: request.Type + "_ok", InReplyTo: request.MsgID}
	value, exists := n.store[request.Key]
	switch {
	case request.Type == "noop":
		return
	case request.Type == "write":
		n.store[request.Key] = request.Value
	case !exists:
		reply.Type, reply.Code = "error", 20
	case request.Type == "read":
		reply.Value = value
	case value != request.From:
		reply.Type, reply.Code = "error", 22
	default:
		n.store[request.Key] = request.To
	}
	if n.leader == n.id {
		n.send(request.Client, reply)
	}
}

func (n *Node) serve(client string, request Body) {
	isPassedOn := request.Client != ""
	if !isPassedOn {
		request.Client = client
	}
	switch {
	case n.leader == n.id && request.Type == "read" && bug == "reads-locally":
		n.carryOut(request)
	case n.leader == n.id:
		n.propose(request)
	case n.leader != "" && !isPassedOn:
		n.send(n.leader, request)
	default:
		n.send(request.Client, Body{Type: "error", InReplyTo: request.MsgID, Code: 11})
	}
}

func (n *Node) onRequestVote(src string, body Body) {
	lastTerm := n.log[n.last()].Term
	isCurrent := body.IndexTerm > lastTerm || body.IndexTerm == lastTerm && body.Index >= n.last()
	if body.Term == n.term && isCurrent && (n.vote == "" || n.vote == src) {
		n.vote = src
		n.postpone()
		n.send(src, Body{Type: "vote", Term: n.term})
	}
}

func (n *Node) onAppend(src string, body Body) {
	if body.Term == n.term {
		n.leader, n.votes = src, nil
		n.postpone()
	}
	if body.Term < n.term || body.Index > n.last() || n.log[body.Index].Term != body.IndexTerm {
		n.send(src, Body{Type: "appended", Term: n.term, Index: n.commit})
		return
	}
	for offset, entry := range body.Entries {
		if index := body.Index + 1 + offset; index > n.last() || n.log[index].Term != entry.Term {
			n.log = append(n.log[:index], entry)
		}
	}
	held := body.Index + len(body.Entries)
	if body.Commit < held {
		n.apply(body.Commit)
	} else {
		n.apply(held)
	}
	n.send(src, Body{Type: "appended", Term: n.term, Index: held, Ok: true})
}

func (n *Node) onAppended(src string, body Body) {
	if body.Ok && body.Index > n.match[src] {
		n.match[src] = body.Index
		n.advance()
	}
	n.next[src] = body.Index + 1
}

func (n *Node) handle(message Message) {
	n.Lock()
	defer n.Unlock()
	src, body := message.Src, message.Body
	if body.Term > n.term {
		n.term, n.leader, n.vote, n.votes = body.Term, "", "", nil
	}
	switch body.Type {
	case "init":
		n.id = message.Dest
		for _, name := range body.NodeIDs {
			if name != n.id {
				n.others = append(n.others, name)
			}
		}
		n.postpone()
		go n.tick()
		n.send(src, Body{Type: "init_ok", InReplyTo: body.MsgID})
	case "request_vote":
		n.onRequestVote(src, body)
	case "vote":
		if body.Term == n.term && n.votes != nil {
			n.count(src)
		}
	case "append":
		n.onAppend(src, body)
	case "appended":
		if body.Term == n.term && n.leader == n.id {
			n.onAppended(src, body)
		}
	default:
		n.serve(src, body)
	}
}

func main() {
	rand.Seed(time.Now().UnixNano())
	node := &Node{log: []Entry{{}}, store: map[any]any{}, applied: map[int]bool{}, output: json.NewEncoder(os.Stdout)}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var message Message
		if err := json.Unmarshal(lines.Bytes(), &message); err != nil {
			panic(err)
		}
		node.handle(message)
	}
}
