"""The numbers of the system calls that the tracer logs or suspends threads at, and that seccomp filters name."""

from typing import Final

from .host import AARCH64, X86_64, Architecture, host_architecture

_X86_64_TABLE: Final = """
    0=read 1=write 2=open 3=close 7=poll 9=mmap 11=munmap 12=brk 15=rt_sigreturn 18=pwrite64 19=readv 20=writev
    23=select 24=sched_yield 25=mremap 26=msync 34=pause 35=nanosleep 36=getitimer 37=alarm 38=setitimer 39=getpid
    40=sendfile 41=socket 42=connect 43=accept 44=sendto 45=recvfrom 46=sendmsg 47=recvmsg 48=shutdown 49=bind
    50=listen 51=getsockname 52=getpeername 54=setsockopt 55=getsockopt 61=wait4 62=kill 65=semop 66=semctl 73=flock
    74=fsync 75=fdatasync 77=ftruncate 82=rename 87=unlink 96=gettimeofday 98=getrusage 99=sysinfo 100=times
    128=rt_sigtimedwait 129=rt_sigqueueinfo 130=rt_sigsuspend 162=sync 170=sethostname 200=tkill 201=time 202=futex
    203=sched_setaffinity 204=sched_getaffinity 206=io_setup 207=io_destroy 208=io_getevents 209=io_submit
    218=set_tid_address 219=restart_syscall 220=semtimedop 222=timer_create 223=timer_settime 224=timer_gettime
    225=timer_getoverrun 226=timer_delete 228=clock_gettime 230=clock_nanosleep 231=exit_group 232=epoll_wait
    234=tgkill 240=mq_open 247=waitid 257=openat 263=unlinkat 264=renameat 270=pselect6 271=ppoll 272=unshare
    275=splice 276=tee 277=sync_file_range 281=epoll_pwait 282=signalfd 283=timerfd_create 286=timerfd_settime
    287=timerfd_gettime 288=accept4 289=signalfd4 296=pwritev 297=rt_tgsigqueueinfo 299=recvmmsg 306=syncfs
    307=sendmmsg 309=getcpu 316=renameat2 317=seccomp 318=getrandom 328=pwritev2 333=io_pgetevents
    424=pidfd_send_signal 441=epoll_pwait2 449=futex_waitv
"""
_AARCH64_TABLE: Final = """
    0=io_setup 1=io_destroy 2=io_submit 4=io_getevents 22=epoll_pwait 32=flock 35=unlinkat 38=renameat 46=ftruncate
    56=openat 57=close 63=read 64=write 65=readv 66=writev 68=pwrite64 70=pwritev 71=sendfile 72=pselect6 73=ppoll
    74=signalfd4 76=splice 77=tee 81=sync 82=fsync 83=fdatasync 84=sync_file_range 85=timerfd_create 86=timerfd_settime
    87=timerfd_gettime 94=exit_group 95=waitid 96=set_tid_address 97=unshare 98=futex 101=nanosleep 102=getitimer
    103=setitimer 107=timer_create 108=timer_gettime 109=timer_getoverrun 110=timer_settime 111=timer_delete
    113=clock_gettime 115=clock_nanosleep 122=sched_setaffinity 123=sched_getaffinity 124=sched_yield
    128=restart_syscall 129=kill 130=tkill 131=tgkill 133=rt_sigsuspend 137=rt_sigtimedwait 138=rt_sigqueueinfo
    139=rt_sigreturn 153=times 161=sethostname 165=getrusage 168=getcpu 169=gettimeofday 172=getpid 179=sysinfo
    180=mq_open 191=semctl 192=semtimedop 193=semop 198=socket 200=bind 201=listen 202=accept 203=connect
    204=getsockname 205=getpeername 206=sendto 207=recvfrom 208=setsockopt 209=getsockopt 210=shutdown 211=sendmsg
    212=recvmsg 214=brk 215=munmap 216=mremap 222=mmap 227=msync 240=rt_tgsigqueueinfo 242=accept4 243=recvmmsg
    260=wait4 267=syncfs 269=sendmmsg 276=renameat2 277=seccomp 278=getrandom 287=pwritev2 292=io_pgetevents
    424=pidfd_send_signal 441=epoll_pwait2 449=futex_waitv
"""
_TABLES: Final = {X86_64: _X86_64_TABLE, AARCH64: _AARCH64_TABLE}


def syscall_names(architecture: Architecture | None) -> dict[int, str]:
    """Return the names by number. An unsupported architecture has none."""
    entries = _TABLES[architecture].split() if architecture else []
    return {int(number): name for number, name in (entry.split("=") for entry in entries)}


SYSCALL_NAMES: Final = syscall_names(host_architecture())
SYSCALL_NUMBERS: Final = {name: number for number, name in SYSCALL_NAMES.items()}
