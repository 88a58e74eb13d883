from typing import NoReturn

def serve() -> NoReturn:
    """Answer the requests on standard input until it ends, then end this process. Only on Linux on x86-64."""
