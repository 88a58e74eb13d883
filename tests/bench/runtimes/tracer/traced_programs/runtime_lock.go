// println holds a lock of the runtime between the calls for its arguments. Without sync.Pool, procUnpin is not linked.
package main

import "time"

func main() {
	for round := 0; round < 20; round++ {
		println("round", round)
		time.Sleep(time.Second)
	}
}
