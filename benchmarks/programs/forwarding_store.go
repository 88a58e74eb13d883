// A correct key-value store: the first server keeps each key in a file, and the others forward requests to it.
// Usage: forwarding_store ADDRESS:PORT ALL,SERVERS
package main

import (
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"
	"syscall"
)

var lock sync.Mutex

func serve(response http.ResponseWriter, request *http.Request) {
	value, err := io.ReadAll(request.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	lock.Lock()
	defer lock.Unlock()
	file := path.Base(request.URL.Path) + ".value"
	if request.Method == http.MethodPut {
		must(os.WriteFile("next", value, 0o600))
		syscall.Sync()
		must(os.Rename("next", file))
		syscall.Sync()
	} else if stored, err := os.ReadFile(file); err == nil {
		response.Write(stored)
	} else {
		http.NotFound(response, request)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	syscall.Sync() // A killed server may have left a rename that is visible, but not durable.
	own, first := os.Args[1], strings.Split(os.Args[2], ",")[0]
	var handler http.Handler = http.HandlerFunc(serve)
	if own != first {
		handler = httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: first})
	}
	must(http.ListenAndServe(own, handler))
}
