# Makes the files of a release and keeps them with the run. A person publishes them.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # Programs from a newer system may not run on Debian 12 and Ubuntu 22.04.
    container:
      image: rust:1.95.0-bookworm
      options: --init
      # The checkout belongs to a user outside the container.
      env:
        GIT_CONFIG_COUNT: "1"
        GIT_CONFIG_KEY_0: safe.directory
        GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: cargo xtask release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/dist
          if-no-files-found: error

  macos:
    strategy:
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: cargo xtask client
      - uses: actions/upload-artifact@v4
        with:
          name: client-${{ matrix.runner }}
          path: target/client
          if-no-files-found: error
