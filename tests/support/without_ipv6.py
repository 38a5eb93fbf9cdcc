"""Runs a program as on a kernel that was booted with ipv6.disable=1: without_ipv6.py PROGRAM [ARGUMENT...]"""

import errno
import os
import socket
import sys

from without_uring import ALLOW, FAIL, JUMP_IF_EQUAL, LOAD_WORD, RETURN, install_filter

SOCKET_CALL = 41 if os.uname().machine == "x86_64" else 198  # Newer architectures share one table of system calls.
FIRST_ARGUMENT = 16  # Its offset in struct seccomp_data

if __name__ == "__main__":
    install_filter([(LOAD_WORD, 0, 0, 0),
                    (JUMP_IF_EQUAL, 0, 3, SOCKET_CALL),
                    (LOAD_WORD, 0, 0, FIRST_ARGUMENT),
                    (JUMP_IF_EQUAL, 0, 1, socket.AF_INET6),
                    (RETURN, 0, 0, FAIL | errno.EAFNOSUPPORT),
                    (RETURN, 0, 0, ALLOW)])
    os.execvp(sys.argv[1], sys.argv[1:])
