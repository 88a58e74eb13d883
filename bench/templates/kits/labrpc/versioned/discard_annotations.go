package host

import tester "@@root@@tester1"

// A solution may call tester.Annotate, which would panic without the tester's process.
func init() { tester.SplitbrainDiscardAnnotations() }
