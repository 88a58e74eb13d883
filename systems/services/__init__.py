"""The messages of asyncio services. Their kernel is in bench/worlds/services/; seeds depend on this module's name."""
