package main

import "log"

const (
	stepTimeoutTicks = 4
	openBackoffTicks = 2
)

// The stages of a move. A move is never rolled back: each stage is retried until it succeeds.
const (
	stageDone       = ""
	stageStreaming  = "streaming"   // the source freezes the shard, and the target installs it
	stageOpening    = "opening"     // the target starts to serve it
	stageOpenFailed = "open-failed" // the target did not confirm that in time
	stageDropping   = "dropping"    // the target owns the shard, and the source deletes its copy
)

// A move is the coordinator's durable record of a shard's migration.
type move struct {
	Epoch  int    `json:"epoch"`
	Source int    `json:"source"`
	Target int    `json:"target"`
	Stage  string `json:"stage"`
}

// startMove moves the shard to the next group, unless it is already moving.
func (c *coordinator) startMove(shard int) {
	if previous := c.Moves[shard]; previous.Stage == stageDone {
		owner := c.Routes.Owners[shard]
		c.Moves[shard] = move{Epoch: previous.Epoch + 1, Source: owner, Target: (owner + 1) % len(c.groups)}
		c.enterStage(shard, stageStreaming)
	}
}

// recoverMoves resumes the moves that a restart interrupted.
func (c *coordinator) recoverMoves() {
	for shard, m := range c.Moves {
		if bug.failedOpenRestoredAsOpen && m.Stage == stageOpenFailed {
			c.enterStage(shard, stageDropping)
		} else {
			c.attemptStage(shard)
		}
	}
}

func (c *coordinator) enterStage(shard int, stage string) {
	m := &c.Moves[shard]
	m.Stage = stage
	if stage == stageDropping {
		c.Routes.Owners[shard] = m.Target
	}
	c.save()
	log.Printf("shard %d: move %d from group %d to group %d: stage %q", shard, m.Epoch, m.Source, m.Target, stage)
	c.attemptStage(shard)
	if stage == stageDropping {
		c.announceRoutes()
	}
}

// attemptStage sends the stage's request, if the groups that it needs have leaders.
func (c *coordinator) attemptStage(shard int) {
	c.moveTicks[shard] = 0
	m := c.Moves[shard]
	source, target := c.Routes.Groups[m.Source].Leader, c.Routes.Groups[m.Target].Leader
	switch {
	case m.Stage == stageStreaming && source != "" && target != "":
		c.send(source, message{Type: msgStream, Shard: shard, Epoch: m.Epoch, Target: target})
	case m.Stage == stageOpening && target != "":
		c.send(target, message{Type: msgOpen, Shard: shard, Epoch: m.Epoch})
	case m.Stage == stageDropping && source != "":
		c.send(source, message{Type: msgDrop, Shard: shard, Epoch: m.Epoch})
	}
}

func (c *coordinator) retryMove(shard int) {
	c.moveTicks[shard]++
	switch stage, ticks := c.Moves[shard].Stage, c.moveTicks[shard]; {
	case stage == stageOpenFailed && ticks >= openBackoffTicks:
		c.enterStage(shard, stageOpening)
	case stage == stageOpening && ticks >= stepTimeoutTicks:
		c.enterStage(shard, stageOpenFailed)
	case ticks >= stepTimeoutTicks:
		c.attemptStage(shard)
	}
}

func (c *coordinator) onMoveReport(report message) {
	m := c.Moves[report.Shard]
	switch {
	case report.Epoch != m.Epoch:
	case report.Type == msgInstalled && m.Stage == stageStreaming:
		c.enterStage(report.Shard, stageOpening)
	case report.Type == msgOpened && (m.Stage == stageOpening || m.Stage == stageOpenFailed):
		c.enterStage(report.Shard, stageDropping)
	case report.Type == msgDropped && m.Stage == stageDropping:
		c.enterStage(report.Shard, stageDone)
	}
}
