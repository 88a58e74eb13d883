package host

import (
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

	raftInterval  = 5 * time.Millisecond  // Between calls to one Raft peer.
	clerkInterval = 20 * time.Millisecond // Between all other calls of this process.
)

var (
	ends         sync.Map // By endpoint.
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
	raftLimiter rateLimiter
}

func (r *remote) call(method string, args []byte) (reply []byte, ok bool) {
	if strings.HasPrefix(method, "Raft.") {
		noteRaftActivity()
		time.Sleep(r.raftLimiter.delay(raftInterval))
	} else {
		time.Sleep(clerkLimiter.delay(clerkInterval))
	}
	disk.save()
	start := time.Now()
	if link := r.connect(); link != nil {
		link.SetDeadline(time.Now().Add(callTimeout))
		if link.send(rpc.Request{ServiceMethod: method, Seq: atomic.AddUint64(&callCount, 1)}, args) {
			reply, ok = link.receive(&rpc.Response{})
		}
		if !ok || !r.putIdle(link) {
			link.Close()
		}
	}
	if !ok {
		r.closeIdle() // If the server has restarted, each of them would fail another call.
		time.Sleep(failurePause - time.Since(start))
	}
	return reply, ok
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
