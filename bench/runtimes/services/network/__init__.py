"""The simulated network behind the socket and asyncio APIs."""
