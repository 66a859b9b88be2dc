# Each job is one command that also runs on your machine.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: ${{ matrix.name }}
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: format, command: cargo fmt --all --check }
          - { name: clippy, command: cargo clippy --locked --workspace --all-targets -- -D warnings }
          - { name: docs, command: RUSTDOCFLAGS="-D warnings" cargo doc --locked --workspace --no-deps }
          - { name: layers, command: cargo xtask layers }
          - { name: test, command: cargo test --locked }
          - { name: simulation, command: cargo test --locked --test seeds -- --ignored }
          - { name: features, command: cargo xtask features }
          - { name: macos, command: cargo xtask macos }
          - { name: deny, command: cargo xtask deny }
    steps:
      - uses: actions/checkout@v4
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.name }}
      - run: ${{ matrix.command }}

  minimum-rust:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: echo "RUSTUP_TOOLCHAIN=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)" >> "$GITHUB_ENV"
      - run: rustup toolchain install --profile minimal "$RUSTUP_TOOLCHAIN"
      - run: cargo check --locked --workspace --all-targets

  quick-interop:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: Swatinem/rust-cache@v2
      - uses: ./.github/actions/interop
      - run: cargo xtask interop --quick
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: target/interop/scenarios/**/*.log
