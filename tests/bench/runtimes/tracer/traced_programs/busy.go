// Rests for a second. Then a goroutine works without waiting, and the program prints the longest delay of another one.
package main

import (
	"fmt"
	"time"
)

func main() {
	time.Sleep(time.Second)
	go func() {
		for start := time.Now(); time.Since(start) < 300*time.Millisecond; {
		}
	}()
	var longest time.Duration
	for i := 0; i < 5; i++ {
		start := time.Now()
		time.Sleep(time.Millisecond)
		if waited := time.Since(start); waited > longest {
			longest = waited
		}
	}
	fmt.Println(longest.Milliseconds())
}
