# Tier 2: every promise of the README, with real clients.
name: interop
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  interop:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: Swatinem/rust-cache@v2
      - uses: ./.github/actions/interop
      # Some scenarios have a network namespace of their own, which needs root.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask interop
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: target/interop/scenarios/**/*.log
