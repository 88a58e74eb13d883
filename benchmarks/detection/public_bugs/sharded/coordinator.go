package main

// metadata is the coordinator's durable state. Every change is saved before it is announced.
type metadata struct {
	Routes routes           `json:"routes"`
	Moves  [shardCount]move `json:"moves"` // each shard's latest move
}

// A coordinator appoints the leaders of the replica groups, and assigns shards to groups.
type coordinator struct {
	config
	*transport
	metadata
	journal   *journal[metadata]
	saves     int
	monitors  []monitor       // by group
	moveTicks [shardCount]int // ticks since the last attempt of each move
}

func newCoordinator(cfg config) *coordinator {
	journal, records := readJournal[metadata]("metadata")
	c := &coordinator{config: cfg, transport: newTransport(cfg.self), journal: journal}
	c.monitors = make([]monitor, len(cfg.groups))
	if len(records) > 0 {
		c.metadata = records[len(records)-1]
	} else {
		c.Routes.Groups = make([]leadership, len(cfg.groups))
		for shard := range c.Routes.Owners {
			c.Routes.Owners[shard] = initialOwner(shard, len(cfg.groups))
		}
	}
	c.journal.replace(c.metadata)
	c.recoverMoves()
	for group, current := range c.Routes.Groups {
		if current.Leader == "" {
			c.startElection(group)
		}
	}
	return c
}

func (c *coordinator) save() {
	if c.saves++; c.saves%c.snapshotEvery == 0 {
		c.journal.replace(c.metadata)
	} else {
		c.journal.append(c.metadata)
	}
}

func (c *coordinator) onTick() {
	for group := range c.groups {
		c.monitorGroup(group)
	}
	for shard := range c.Moves {
		c.retryMove(shard)
	}
	c.announceRoutes()
}

func (c *coordinator) announceRoutes() {
	for _, members := range c.groups {
		for _, server := range members {
			c.send(server, message{Type: msgRoutes, Routes: &c.Routes})
		}
	}
}

func (c *coordinator) onMessage(m message) {
	switch m.Type {
	case msgFenced, msgHealth, msgFailover:
		c.onGroupMessage(c.groupOf(m.From), m)
	case msgMove:
		c.startMove(m.Shard)
	case msgInstalled, msgOpened, msgDropped:
		c.onMoveReport(m)
	}
}

func (c *coordinator) onRequest(q request) {
	switch q.Op {
	case "STATUS":
		q.respond("COORDINATOR")
	case "MOVE":
		c.startMove(q.Shard)
		q.respond(respOK)
	default:
		q.respond(respRedirect)
	}
}

func (c *coordinator) flush() {}
