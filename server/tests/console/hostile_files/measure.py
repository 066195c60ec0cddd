"""Runs a command, and prints its exit code, seconds of processor time and kilobytes of memory."""
import os, signal, sys, time

# A command that reads without end must not take the machine down.
MOST_PAGES, MOST_SECONDS = 100_000, 30

to_stderr = [(os.POSIX_SPAWN_DUP2, 2, 1)]
child = os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ, file_actions=to_stderr)
deadline = time.monotonic() + MOST_SECONDS
while True:
    ended, status, usage = os.wait4(child, os.WNOHANG)
    if ended:
        break
    with open(f"/proc/{child}/statm") as file:
        pages = int(file.read().split()[1])
    if pages > MOST_PAGES or time.monotonic() > deadline:
        os.kill(child, signal.SIGKILL)
    time.sleep(0.005)
print(os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime, usage.ru_maxrss)
