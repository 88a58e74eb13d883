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

	callInterval = 20 * time.Millisecond
	maxBurst     = 20
)

var (
	ends      sync.Map // By endpoint.
	callCount uint64
	limiter   rateLimiter
)

// End returns an end that calls a server over TCP. As in labrpc, a failed call may or may not be executed, and no call
// is executed twice.
func End(endpoint string) *labrpc.ClientEnd {
	end, exists := ends.Load(endpoint)
	if !exists {
		server := &remote{endpoint, make(chan *connection, maxIdle)}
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
	endpoint string
	idle     chan *connection
}

func (r *remote) call(method string, args []byte) (reply []byte, ok bool) {
	if !strings.HasPrefix(method, "Raft.") {
		time.Sleep(limiter.delay())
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

// rateLimiter slows down a clerk that retries without a pause, which is expensive to simulate. It is a token bucket
// without a queue: no call waits longer than callInterval, so a clerk's own timeout cannot starve it.
type rateLimiter struct {
	mu        sync.Mutex
	nextToken time.Time
}

func (l *rateLimiter) delay() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	wait := time.Until(l.nextToken)
	if wait > callInterval {
		wait = callInterval
	} else if wait < -maxBurst*callInterval {
		wait = -maxBurst * callInterval
	}
	l.nextToken = time.Now().Add(wait + callInterval)
	return wait
}
