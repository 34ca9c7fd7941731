"""Usage: FILE SECONDS COMMAND... Runs a command, and writes its seconds, CPU time and peak memory to FILE.

Kills the command after SECONDS, or when the input of this script ends.

A process starts with the peak memory of the one that forked it. So the benchmark cannot ask for
that of its own children, and this script stays small.
"""

import os
import select
import signal
import sys
import threading
import time


def kill_later(pid: int, seconds: float) -> None:
    select.select([sys.stdin], [], [], seconds)
    os.kill(pid, signal.SIGKILL)


if __name__ == "__main__":
    file, seconds_max, *command = sys.argv[1:]
    begun = time.monotonic()
    pid = os.spawnvp(os.P_NOWAIT, command[0], command)
    threading.Thread(target=kill_later, args=(pid, float(seconds_max)), daemon=True).start()
    _, _, used = os.wait4(pid, 0)
    seconds, cpu_seconds = time.monotonic() - begun, used.ru_utime + used.ru_stime
    with open(file, "w") as output:
        print(seconds, cpu_seconds, 1024 * used.ru_maxrss, file=output)
