package host

import (
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxBurst = 20

	retryInterval = 50 * time.Millisecond // Between all retries to one overloaded peer.
	maxRetryDelay = 7 * time.Second       // labrpc's longest delay.

	// A call is a retry if an identical one has returned this recently.
	afterReply   = 2 * time.Millisecond
	afterFailure = 50 * time.Millisecond
)

// rateLimiter slows down a caller that retries without a pause, which is expensive to simulate. It is a token bucket
// without a queue: no call waits longer than the interval, so a caller's own timeout cannot starve it.
type rateLimiter struct {
	mu        sync.Mutex
	nextToken time.Time
}

func (l *rateLimiter) delay(interval time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	wait := time.Until(l.nextToken)
	if wait > interval {
		wait = interval
	} else if wait < -maxBurst*interval {
		wait = -maxBurst * interval
	}
	l.nextToken = time.Now().Add(wait + interval)
	return wait
}

// stormLimiter also slows down a retry storm. If each heartbeat starts a loop that repeats a rejected call forever,
// there are soon hundreds of loops, and a rateLimiter lets each of them call once per interval. Here they take turns.
// Only retries wait longer, so heartbeats and new entries are not held up, and neither is a single loop.
type stormLimiter struct {
	rateLimiter
	retryUntil sync.Map // By the checksum of a call's arguments.
	waiting    int32    // The number of delayed retries.
}

// run delays a call, and then makes it.
func (l *stormLimiter) run(interval time.Duration, args []byte, call func() (ok bool)) {
	delay := l.delay(interval)
	if delay <= 0 && atomic.LoadInt32(&l.waiting) == 0 {
		call()
		return
	}
	checksum := crc32.ChecksumIEEE(args)
	if until, isKnown := l.retryUntil.Load(checksum); isKnown && time.Now().Before(until.(time.Time)) {
		l.awaitTurn(delay)
	} else {
		time.Sleep(delay)
	}
	window := afterFailure
	if call() {
		window = afterReply
	}
	l.retryUntil.Store(checksum, time.Now().Add(window))
}

func (l *stormLimiter) awaitTurn(delay time.Duration) {
	if ahead := atomic.AddInt32(&l.waiting, 1) - 1; ahead > 0 {
		delay = time.Duration(ahead) * retryInterval
	}
	if delay > maxRetryDelay {
		delay = maxRetryDelay
	}
	time.Sleep(delay)
	atomic.AddInt32(&l.waiting, -1)
}
