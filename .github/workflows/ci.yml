name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 45 || 180 }}
    # The script installs Debian packages, and its tests build networks as root.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of the last release take its code from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*'
      - name: The gate
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: bash .ci/run
      - name: Everything
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: bash .ci/run all
