// Prints the nanoseconds that two polls like the scheduler's take, and then those of another poll.
package main

import (
	"fmt"
	"syscall"
	"time"
	"unsafe"
)

func timePoll(size, sixthArgument uintptr) int64 {
	var events [128]syscall.EpollEvent
	epoll, _ := syscall.EpollCreate1(0)
	time.Sleep(time.Millisecond) // starts a new turn
	start := time.Now()
	syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events)), size, 0, 0, sixthArgument)
	return time.Since(start).Nanoseconds()
}

func main() {
	fmt.Println(timePoll(128, 0), timePoll(128, 8), timePoll(127, 0))
}
