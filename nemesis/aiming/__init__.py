"""Faults that begin at a point of a traced server's work: the kinds of sites, and the choice among them."""
