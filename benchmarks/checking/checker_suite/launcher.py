"""Runs `launcher.py CPU_LIMIT COMMAND...`, and prints the exit code, wall seconds, CPU seconds and peak megabytes.

Linux counts a parent's memory towards its child's peak, so the parent must be small. This one has about 8 MB.
"""

import os
import resource
import sys
import time

if __name__ == "__main__":
    limit, *command = sys.argv[1:]
    resource.setrlimit(resource.RLIMIT_CPU, (int(limit), int(limit)))
    silence = [(os.POSIX_SPAWN_OPEN, stream, os.devnull, os.O_WRONLY, 0) for stream in (1, 2)]
    start = time.perf_counter()
    _, status, usage = os.wait4(os.posix_spawnp(command[0], command, os.environ, file_actions=silence), 0)
    wall = time.perf_counter() - start
    code = os.waitstatus_to_exitcode(status)
    sys.stdout.write(f"{code} {wall} {usage.ru_utime + usage.ru_stime} {usage.ru_maxrss / 1024}\n")
