"""The messages of asyncio services. Their kernel is in bench/runtimes/services/; seeds depend on this module's name."""
