package tester

import "@@root@@tester1/sockrpc"

// SplitbrainDiscardAnnotations gives Annotate a closed connection, whose errors it ignores. The course's tests do not use it.
func SplitbrainDiscardAnnotations() { rpcc = sockrpc.SplitbrainClosedClnt() }
