// Goroutines that count in three correct ways. Without time.Sleep, the tracer has to suspend them in a system call.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

func main() {
	var mutex sync.Mutex
	var locked, counted int64
	sums := make(chan float64)
	for worker := 0; worker < 3; worker++ {
		go func() {
			sum := 0.0
			for round := 0; round < 20; round++ {
				mutex.Lock()
				locked++
				mutex.Unlock()
				atomic.AddInt64(&counted, 1)
				sum += 0.5
				<-time.After(time.Millisecond)
			}
			sums <- sum
		}()
	}
	sum := <-sums + <-sums + <-sums
	fmt.Println(locked, counted, sum)
}
