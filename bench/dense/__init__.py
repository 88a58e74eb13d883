"""Dense walks: fast simulations of Python nodes with a fault at almost every step. Start at simulation.py."""
