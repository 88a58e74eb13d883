package host

import (
	"log"
	"net"
	"reflect"
	"time"
)

// The labs promise progress only once the configuration is stable, so a rest follows each series of changes.
// Otherwise, correct servers might never catch up after a fault.
const (
	changeInterval   = time.Second
	changesPerSeries = 10
	restLength       = 20 * time.Second
)

// Admin reconfigures a sharded store. A group's ID is its index in Groups.
type Admin struct {
	Owners func() []int // Returns the group of each shard in the latest configuration.
	Join   func(gid int)
	Leave  func(gid int)
	Move   func(shard, gid int)
}

// JoinAll adds each group that has no shards. It exits if that has no effect, because no migration would be tested.
func (admin Admin) JoinAll() {
	for gid := 1; gid < len(Groups); gid++ {
		if !admin.hasShards(gid) {
			admin.join(gid)
		}
		if !admin.hasShards(gid) {
			log.Fatalf("group %d has joined, but Query assigns it no shard: %v", gid, admin.Owners())
		}
	}
}

// RotateGroups lets each group in turn leave and join again, so that every shard moves.
func (admin Admin) RotateGroups() {
	leaving := 0
	admin.repeatChange(func() {
		for gid := 1; gid < len(Groups); gid++ {
			if !admin.hasShards(gid) {
				admin.join(gid)
				return
			}
		}
		leaving = nextGroup(leaving)
		log.Printf("group %d leaves", leaving)
		admin.Leave(leaving)
	})
}

// MoveShards moves one shard at a time. It suits a master that need not detect duplicates, where a repeated Leave could
// remove the last group.
func (admin Admin) MoveShards() {
	const initials = "xyzk" // A key's first letter determines its shard. Splitbrain uses x, y, z, k3, k4 and so on.
	turn := 0
	admin.repeatChange(func() {
		owners := admin.Owners()
		shard := int(initials[turn%len(initials)]) % len(owners)
		target := nextGroup(owners[shard])
		log.Printf("shard %d moves to group %d", shard, target)
		admin.Move(shard, target)
		turn++
	})
}

func (admin Admin) join(gid int) {
	log.Printf("group %d joins", gid)
	admin.Join(gid)
}

func (admin Admin) hasShards(gid int) bool {
	for _, owner := range admin.Owners() {
		if owner == gid {
			return true
		}
	}
	return false
}

func nextGroup(gid int) int { return gid%(len(Groups)-1) + 1 }

// repeatChange exits if the first change moves no shard. Only that one is checked: under faults, a late duplicate of an
// earlier request may undo a change.
func (admin Admin) repeatChange(change func()) {
	before := admin.Owners()
	change()
	if reflect.DeepEqual(before, admin.Owners()) {
		log.Fatalf("this change moved no shard: Query still returns %v", before)
	}

	// The open port tells Splitbrain that the store is configured, and clerks may start.
	listener, err := net.Listen("tcp", Endpoint)
	must(err)
	defer listener.Close()
	for {
		for i := 0; i < changesPerSeries; i++ {
			time.Sleep(changeInterval)
			change()
		}
		time.Sleep(restLength)
	}
}
