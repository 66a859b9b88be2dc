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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: Swatinem/rust-cache@d1527c8f67ef9af357290475d4af4b0fab8f12e0 # v2.9.3
      - uses: ./.github/actions/interop
      # Some scenarios have a network namespace of their own, which needs root.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask interop
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        if: failure()
        with:
          name: logs
          path: target/interop/scenarios/**/*.log
