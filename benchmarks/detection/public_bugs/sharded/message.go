package main

// A message travels between servers. It may be lost, delayed, reordered or duplicated.
type message struct {
	Type string `json:"type"`
	From string `json:"from"`
	Term int    `json:"term,omitempty"`

	// Failover.
	Head    *position `json:"head,omitempty"` // the last entry of the fenced or aligning replica
	Routes  *routes   `json:"routes,omitempty"`
	Healthy bool      `json:"healthy,omitempty"` // the sender leads and reaches a majority

	// Replication.
	Index    int       `json:"index,omitempty"` // append: the index before Entries; ack: the last index
	Entries  []entry   `json:"entries,omitempty"`
	Commit   int       `json:"commit,omitempty"`
	Round    int       `json:"round,omitempty"`  // confirms the reads that arrived before this round
	Rewind   bool      `json:"rewind,omitempty"` // the leader must continue after Index
	End      *position `json:"end,omitempty"`    // the leader's last entry whose term is at most Head's
	Snapshot *snapshot `json:"snapshot,omitempty"`

	// Shard moves.
	Shard    int       `json:"shard,omitempty"`
	Epoch    int       `json:"epoch,omitempty"`
	Target   string    `json:"target,omitempty"` // the leader that receives the stream
	Contents *contents `json:"contents,omitempty"`
}

// Message types, with their senders and receivers.
const (
	msgFence    = "fence"    // coordinator to replica: reject earlier terms
	msgFenced   = "fenced"   // replica to coordinator
	msgRoutes   = "routes"   // coordinator to replica: a heartbeat, which also appoints leaders
	msgHealth   = "health"   // leader to coordinator
	msgFailover = "failover" // replica to coordinator: an operator asks for a new leader

	msgAppend   = "append"   // leader to follower
	msgSnapshot = "snapshot" // leader to follower
	msgAck      = "ack"      // follower to leader
	msgAlign    = "align"    // follower to leader: where do our logs diverge?
	msgTruncate = "truncate" // leader to follower

	msgMove      = "move"      // replica to coordinator: an operator asks for a move
	msgStream    = "stream"    // coordinator to source leader
	msgInstall   = "install"   // source leader to target leader
	msgInstalled = "installed" // target leader to coordinator
	msgOpen      = "open"      // coordinator to target leader
	msgOpened    = "opened"    // target leader to coordinator
	msgDrop      = "drop"      // coordinator to source leader
	msgDropped   = "dropped"   // source leader to coordinator
)

// routes is the coordinator's view of the cluster. Replicas use the owners only
// for redirects: a group's own log decides whether it serves a shard.
type routes struct {
	Groups []leadership    `json:"groups"`
	Owners [shardCount]int `json:"owners"`
}

// A leadership has no leader while its term's election is in progress.
type leadership struct {
	Term   int    `json:"term"`
	Leader string `json:"leader"`
}
