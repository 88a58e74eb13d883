"""Random small inputs, each kind with a slow and simple way to judge it that shares no code with the product."""
