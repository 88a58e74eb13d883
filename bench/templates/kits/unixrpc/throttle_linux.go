package host

import (
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

const (
	checkInterval = 50 * time.Millisecond
	sampleLength  = 2 * time.Millisecond
	freezeLength  = 150 * time.Millisecond
)

func init() { whileWaiting = throttle }

// throttle slows down a clerk that retries without a pause, which is expensive to simulate. These clerks dial their
// servers themselves, so it pauses the whole process. To the servers, that is just a slow client.
func throttle(done <-chan struct{}) {
	wait := checkInterval
	for {
		select {
		case <-done:
			return
		case <-time.After(wait):
		}
		wait = checkInterval
		// One active sample could be a single attempt.
		if isActive() && isActive() {
			freeze()
			wait = 0
		}
	}
}

// isActive relies on the fact that each call allocates memory, whereas sleeping or waiting for a reply does not.
func isActive() bool {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	time.Sleep(sampleLength)
	runtime.ReadMemStats(&after)
	return after.Mallocs > before.Mallocs
}

// freeze stops all goroutines: the simulator sets GOMAXPROCS to 1, and a raw system call keeps that one processor.
func freeze() {
	length := syscall.NsecToTimespec(int64(freezeLength))
	blockedSignals := ^uint64(0) // The runtime would preempt this goroutine with a signal.
	syscall.RawSyscall6(syscall.SYS_PPOLL, 0, 0, uintptr(unsafe.Pointer(&length)),
		uintptr(unsafe.Pointer(&blockedSignals)), unsafe.Sizeof(blockedSignals), 0)
}
