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
        # These two are pinned and need the store's damage tests, so they get pull requests of their own.
        exclude-patterns: [fjall, lsm-tree]
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule:
      interval: monthly
