package host

import (
	"fmt"
	"path"
	"regexp"
	"runtime"
	"strings"
)

// A dump has a paragraph for each goroutine:
//
//	goroutine 7 [chan receive, 2 minutes]:
//	6.5840/kvraft.(*KVServer).Get(0xc000010000, 0xc000020000)
//		/home/me/src/kvraft/server.go:57 +0x1d
var (
	headerPattern    = regexp.MustCompile(`^goroutine (\d+) .*?\[([^,\]]+)`)
	framePattern     = regexp.MustCompile(`(?m)^(?:.*/)?([^/\n]+)\(.*\)\n\t(.*:\d+)`)
	frameworkPattern = regexp.MustCompile(`^(splitbrain|labrpc|labgob|tester1)/`)
)

func currentGoroutine() string {
	var start [32]byte
	runtime.Stack(start[:], false)
	return strings.Fields(string(start[:]))[1]
}

// solutionStacks returns a goroutine's frames in the solution's code, and the innermost such frame of each other one.
func solutionStacks(goroutine string) (stack, others []string) {
	stack, others = []string{}, []string{}
	for _, paragraph := range strings.Split(dumpGoroutines(), "\n\n") {
		header, frames := headerPattern.FindStringSubmatch(paragraph), solutionFrames(paragraph)
		if header == nil || len(frames) == 0 {
			continue
		}
		frames[0] += fmt.Sprintf(" [%s]", header[2])
		if header[1] == goroutine {
			stack = frames
		} else {
			others = append(others, frames[0])
		}
	}
	return stack, others
}

// solutionFrames returns lines such as "kvraft/server.go:57 in kvraft.(*KVServer).Get".
func solutionFrames(paragraph string) (frames []string) {
	_, thisFile, _, _ := runtime.Caller(0)
	root := path.Join(thisFile, "../../..") + "/"
	for _, frame := range framePattern.FindAllStringSubmatch(paragraph, -1) {
		function, location := frame[1], strings.TrimPrefix(frame[2], root)
		if location != frame[2] && !frameworkPattern.MatchString(location) {
			frames = append(frames, location+" in "+function)
		}
	}
	return frames
}

func dumpGoroutines() string {
	for size := 1 << 16; ; size *= 4 {
		buffer := make([]byte, size)
		if length := runtime.Stack(buffer, true); length < size {
			return string(buffer[:length])
		}
	}
}
