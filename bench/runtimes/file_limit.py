"""Recognises the errors that come from the limit of open files."""

import errno

OUT_OF_FILES = "too few file descriptors: raise the limit, for example with `ulimit -n 4096`, and try again"


def out_of_files(error: BaseException) -> bool:
    """Return whether the process or machine ran out of file descriptors, which is not the tested system's fault."""
    return isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE)
