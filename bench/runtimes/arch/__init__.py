"""The code that depends on the processor: supported machines, system call numbers and instruction decoding."""
