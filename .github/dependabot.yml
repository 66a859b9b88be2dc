version: 2
updates:
  # The peers in tests/interop stay at the releases that the tests are about.
  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    groups:
      compatible:
        update-types: [minor, patch]
    ignore:
      # Pinned; see Cargo.toml.
      - dependency-name: fjall
      - dependency-name: lsm-tree
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule:
      interval: monthly
