// A goroutine never waits, because one channel of its `select` is closed. Another one must get its turn all the same.
package main

import (
	"fmt"
	"time"
)

func main() {
	closed, done := make(chan bool), make(chan bool)
	time.AfterFunc(time.Millisecond, func() { close(done) })
	close(closed)
	for turns := 0; ; turns++ {
		select {
		case <-closed:
		case <-done:
			fmt.Println("done after", turns)
			return
		}
	}
}
