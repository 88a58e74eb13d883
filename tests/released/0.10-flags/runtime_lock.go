// Responds with increasing ids. println holds a lock of the runtime between the calls for its arguments.
// The packages `net` and `os` are avoided, because they link procUnpin, which reveals the lock count.
package main

import (
	"strconv"
	"syscall"
	"time"
)

func main() {
	listener, _ := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	syscall.Bind(listener, &syscall.SockaddrInet4{Port: 7000})
	syscall.Listen(listener, 16)
	for id := 1; ; id++ {
		connection, _, _ := syscall.Accept(listener)
		if size, _ := syscall.Read(connection, make([]byte, 1000)); size > 0 {
			println("id", id)
			time.Sleep(time.Millisecond)
			syscall.Write(connection, []byte(strconv.Itoa(id)))
		}
		syscall.Close(connection)
	}
}
