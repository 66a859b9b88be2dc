name: interop
description: Installs the languages of the real clients, and what `cargo xtask doctor` asks for
runs:
  using: composite
  steps:
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-python@v5
      with:
        python-version-file: .python-version
    - uses: actions/setup-node@v4
      with:
        node-version: 26
    - uses: actions/setup-go@v5
      with:
        go-version: stable
        cache: false
    - uses: mamba-org/setup-micromamba@v2
    - uses: taiki-e/install-action@nextest
    - run: cargo xtask doctor --install
      shell: bash
