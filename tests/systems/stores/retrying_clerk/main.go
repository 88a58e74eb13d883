package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
)

func main() {
	if os.Args[1] == "server" {
		Serve(os.Args[2])
		return
	}
	clerk := Clerk{Server: os.Args[2], ID: os.Args[3]}
	requests := bufio.NewScanner(os.Stdin)
	requests.Buffer(nil, 1<<20) // Some runs write large values.
	for requests.Scan() {
		words := strings.Fields(requests.Text())
		if words[0] == "get" {
			fmt.Println("@response", clerk.Do("get", words[1], ""))
		} else {
			clerk.Do(words[0], words[1], words[2])
			fmt.Println("@response OK")
		}
	}
}
