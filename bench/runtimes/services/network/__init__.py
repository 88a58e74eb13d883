"""The simulated network, as asyncio and sockets know it."""
