package host

import (
	"bytes"
	"encoding/gob"
	"net"
	"net/rpc"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"@@root@@labrpc"
)

const (
	dialTimeout  = 100 * time.Millisecond
	callTimeout  = 1500 * time.Millisecond
	failurePause = 50 * time.Millisecond // labrpc also takes time to report an unreachable server.
	maxIdle      = 8
	maxSilence   = 500 * time.Millisecond // A peer that takes longer to reply counts as unreachable.

	callsPerProcess = 1000000 // A call's Seq starts with the caller's Number.

	raftInterval  = 5 * time.Millisecond  // Between calls to one Raft peer.
	clerkInterval = 20 * time.Millisecond // Between all other calls of this process.
)

var (
	ends         sync.Map // By endpoint.
	silentSince  sync.Map // By endpoint: the time of the first call since its last reply.
	callCount    uint64
	clerkLimiter rateLimiter
)

// End returns an end that calls a server over TCP. As in labrpc, a failed call may or may not be executed, and no call
// is executed twice.
func End(endpoint string) *labrpc.ClientEnd {
	end, exists := ends.Load(endpoint)
	if !exists {
		server := &remote{endpoint: endpoint, idle: make(chan *connection, maxIdle)}
		end, _ = ends.LoadOrStore(endpoint, labrpc.SplitbrainEnd(server.call))
	}
	return end.(*labrpc.ClientEnd)
}

// Ends returns an end for each server of a group.
func Ends(group int) (result []*labrpc.ClientEnd) {
	endpoints := Groups[group]
	if isClerk() {
		endpoints = Rotated(endpoints)
	}
	for _, endpoint := range endpoints {
		result = append(result, End(endpoint))
	}
	return result
}

type remote struct {
	endpoint    string
	idle        chan *connection
	raftLimiter stormLimiter
}

func (r *remote) call(method string, args []byte) (reply []byte, ok bool) {
	if !strings.HasPrefix(method, "Raft.") {
		time.Sleep(clerkLimiter.delay(clerkInterval))
		return r.callNow(method, args)
	}
	noteRaftActivity()
	r.raftLimiter.run(raftInterval, args, func() bool {
		reply, ok = r.callNow(method, args)
		return ok
	})
	return reply, ok
}

func (r *remote) callNow(method string, args []byte) (reply []byte, ok bool) {
	disk.save()
	start := time.Now()
	silentSince.LoadOrStore(r.endpoint, start)
	number := atomic.AddUint64(&callCount, 1)
	reply, ok = r.exchange(method, number, args, callTimeout)
	if !ok {
		r.closeIdle() // If the server has restarted, each of them would fail another call.
		time.Sleep(failurePause - time.Since(start))
	}
	return reply, ok
}

func (r *remote) exchange(method string, number uint64, args []byte, timeout time.Duration) (reply []byte, ok bool) {
	link := r.connect()
	if link == nil {
		return nil, false
	}
	link.SetDeadline(time.Now().Add(timeout))
	if link.send(rpc.Request{ServiceMethod: method, Seq: uint64(Number)*callsPerProcess + number%callsPerProcess}, args) {
		if isClerk() && method != keepWaitingMethod {
			r.awaitHandler(link, number)
		}
		reply, ok = link.receive(&rpc.Response{})
	}
	if ok {
		silentSince.Delete(r.endpoint)
	}
	if !ok || !r.putIdle(link) {
		link.Close()
	}
	return reply, ok
}

// awaitHandler restarts the timeout for as long as the server's watchdog asks for that.
func (r *remote) awaitHandler(link *connection, number uint64) {
	start := time.Now()
	for link.isSilentUntil(start.Add(checkInterval)) && r.shouldKeepWaiting(number) {
		start = time.Now()
	}
	link.SetReadDeadline(start.Add(callTimeout))
}

func (r *remote) shouldKeepWaiting(number uint64) (keepWaiting bool) {
	if atomic.LoadUint64(&callCount) != number {
		return false // The clerk has a timeout of its own, and no longer depends on this call.
	}
	reply, ok := r.exchange(keepWaitingMethod, number, nil, callTimeout-checkInterval)
	return ok && gob.NewDecoder(bytes.NewReader(reply)).Decode(&keepWaiting) == nil && keepWaiting
}

// reachesMajority returns false if too many servers of this group have stopped replying.
func reachesMajority() bool {
	reachable := 0
	for _, endpoint := range Groups[Group] {
		if since, isSilent := silentSince.Load(endpoint); !isSilent || time.Since(since.(time.Time)) < maxSilence {
			reachable++
		}
	}
	return reachable > len(Groups[Group])/2
}

// connect returns nil if the server is unreachable.
func (r *remote) connect() *connection {
	if link := r.takeIdle(); link != nil {
		return link
	}
	dialer := net.Dialer{Timeout: dialTimeout, KeepAlive: -1}
	socket, err := dialer.Dial("tcp", r.endpoint)
	if err != nil {
		return nil
	}
	return newConnection(socket)
}

func (r *remote) takeIdle() *connection {
	select {
	case link := <-r.idle:
		return link
	default:
		return nil
	}
}

func (r *remote) putIdle(link *connection) bool {
	select {
	case r.idle <- link:
		return true
	default:
		return false
	}
}

func (r *remote) closeIdle() {
	for link := r.takeIdle(); link != nil; link = r.takeIdle() {
		link.Close()
	}
}
