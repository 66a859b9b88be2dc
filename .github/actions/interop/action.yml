name: interop
description: Installs the languages of the real clients, and what `cargo xtask doctor` asks for
runs:
  using: composite
  steps:
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: 17
    - uses: actions/setup-go@v5
      with:
        go-version: stable
        cache: false
    - uses: mamba-org/setup-micromamba@v2
    - uses: taiki-e/install-action@nextest
    - run: cargo xtask doctor --install
      shell: bash
