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
      - uses: actions/checkout@v4
        with:
          # The part `upgrades` builds an earlier commit.
          fetch-depth: 0
      - uses: ./.github/actions/interop
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask nightly ${{ matrix.part }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.part }}
          path: target/interop/scenarios/**/*.log
