"""Runs a command on a terminal, and answers its prompts. Prints its output without the answers."""

import os
import pty
import re
import sys
import time
from itertools import cycle
from pathlib import Path

passwords = [file.read_bytes().strip() for file in Path.home().glob("password")]
keys = (Path.home() / "unseal-keys").read_bytes().split()
next_keys = cycle(keys)

child, terminal = pty.fork()
if child == 0:
    os.execvp(sys.argv[1], sys.argv[1:])

pending = b""
has_echoed = False
while True:
    try:
        chunk = os.read(terminal, 4096)
    except OSError:
        chunk = b""
    pending += chunk
    prompt = re.search(rb"(\[sudo\] password [^:\n]+|will be hidden\)): ", pending)
    if prompt or not chunk or pending.endswith(b"\n"):
        for secret in passwords + keys:
            has_echoed |= secret in pending
            pending = pending.replace(secret, b"[secret]")
        print(pending.decode(errors="replace"), end="", flush=True)
        pending = b""
    if not chunk:
        break
    if prompt:
        # A program may turn the echo off only after its prompt.
        time.sleep(1)
        os.write(terminal, (passwords[0] if b"sudo" in prompt[0] else next(next_keys)) + b"\r")

code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
sys.exit("The terminal has shown a secret." if has_echoed else code)
