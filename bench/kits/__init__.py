"""Course kits: the files that `splitbrain new` adds to a lab solution, so that Splitbrain can run it."""
