"""A liveness bound that is shorter than the server's slow restart."""

from dataclasses import replace

from servers import plain

system = replace(plain, fault_model=replace(plain.fault_model, liveness="500ms"))
