"""Runs external programs, such as databases, as servers: in real time, on remote hosts, or in the simulator."""
