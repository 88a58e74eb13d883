package host

import (
	"sync"
	"time"
)

const maxBurst = 20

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
