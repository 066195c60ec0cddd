"""Installs one package from conda-forge, with its dependencies: conda.py SPECIFICATION FOLDER"""

import asyncio
import os
import sys

from rattler import VirtualPackage, install, solve


async def main(specification, folder):
    records = await solve(["conda-forge"], [specification], virtual_packages=VirtualPackage.detect())
    await install(records, folder, show_progress=False)


asyncio.run(main(*sys.argv[1:]))
# The library's threads may still run, and would crash an interpreter that shuts down.
os._exit(0)
