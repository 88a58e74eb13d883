"""`splitbrain.Recorder`, which checks the calls of threads and asyncio tasks in an ordinary unit test."""
