# Tier 3: each part is a job.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  nightly:
    name: ${{ matrix.part }}
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        part: [disks, namespaces, releases, upstream, suites, kills, endurance, packages, upgrades, crates, simulation, chaos, fuzz]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The part `upgrades` builds an earlier commit.
          fetch-depth: 0
      - uses: ./.github/actions/interop
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask nightly ${{ matrix.part }}
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        if: failure()
        with:
          name: logs-${{ matrix.part }}
          path: target/interop/scenarios/**/*.log
