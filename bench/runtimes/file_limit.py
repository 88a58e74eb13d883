"""Recognises the errors that come from the limit of open files."""

import errno

OUT_OF_FILES = "too few file descriptors: raise the limit, for example with `ulimit -n 4096`, and try again"


def out_of_files(error: BaseException) -> bool:
    """Whether that is because this process, or the machine, may open no further files: no failure of the system."""
    return isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE)
