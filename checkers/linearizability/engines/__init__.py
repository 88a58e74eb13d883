"""The engines that decide linearizability, and the choice among them."""
