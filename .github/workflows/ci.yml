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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: Swatinem/rust-cache@d1527c8f67ef9af357290475d4af4b0fab8f12e0 # v2.9.3
        with:
          key: ${{ matrix.name }}
      - run: ${{ matrix.command }}

  # Only the SDK supports Windows. Its tests use Unix interfaces, so this job checks the library alone.
  windows:
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: cargo clippy --locked --package orana --features full,axum,opentelemetry,reqwest,tonic -- -D warnings

  minimum-rust:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: echo "RUSTUP_TOOLCHAIN=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)" >> "$GITHUB_ENV"
      - run: rustup toolchain install --profile minimal "$RUSTUP_TOOLCHAIN"
      - run: cargo check --locked --workspace --all-targets

  quick-interop:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: Swatinem/rust-cache@d1527c8f67ef9af357290475d4af4b0fab8f12e0 # v2.9.3
      - uses: ./.github/actions/interop
      - run: cargo xtask interop --quick
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        if: failure()
        with:
          name: logs
          path: target/interop/scenarios/**/*.log
