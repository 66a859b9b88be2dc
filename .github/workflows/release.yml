# A tag `vVERSION` makes a draft of a release and pushes the image. Started by hand, it publishes nothing.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  dependencies:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: cargo xtask deny

  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - name: The tag is the version
        if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(cargo pkgid --package orana-cli | sed 's/.*[#@]//')"
      - uses: ./.github/actions/interop
      - name: Build, install and run the files
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask nightly packages
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: linux
          path: target/dist/orana*

  macos:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    strategy:
      matrix:
        include:
          - { platform: macos-arm64, runner: macos-15 }
          - { platform: macos-x86_64, runner: macos-15-intel }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: cargo xtask dist --target ${{ matrix.platform }}
      - name: The server starts, and knows its own user
        working-directory: ${{ runner.temp }}
        timeout-minutes: 5
        run: |
          tar -xzf "$GITHUB_WORKSPACE"/target/dist/*.tar.gz --strip-components=1
          bin/orana server &
          server=$!
          until bin/orana status --check writable; do sleep 1; done
          echo pool=20 | bin/orana config put shop.properties --file - --yes
          bin/orana backup create backup
          kill "$server"
          wait "$server"
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.platform }}
          path: target/dist/orana*

  # The images contain the programs that the job `linux` has tested.
  image:
    needs: [dependencies, linux, macos]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      packages: write
      id-token: write
      attestations: write
      artifact-metadata: write
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: linux
      - uses: docker/setup-qemu-action@99012661954931238ded8c8b007157a8430204e1 # v4.4.0
      - name: Build and start one image for each architecture
        run: |
          for pair in x86_64:amd64 arm64:arm64; do
            name=${pair#*:}
            mkdir "$name"
            tar -xzf orana-*-linux-"${pair%:*}".tar.gz --strip-components=1 -C "$name"
            docker build --platform "linux/$name" -f "$name/deploy/Containerfile" -t "orana:$name" "$name"
            docker run --detach --platform "linux/$name" --name "$name" --env MODE=standalone "orana:$name"
            timeout 120 sh -c "until docker exec $name orana status --check writable; do sleep 1; done"
            docker exec "$name" curl -fsS http://localhost:8848/nacos/actuator/health
          done
      - uses: docker/login-action@8aa5831fb8d48d8f76594c7ddde61ae58019f550 # v4.8.0
        if: github.ref_type == 'tag'
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Push both under one name
        id: push
        if: github.ref_type == 'tag'
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          for name in amd64 arm64; do
            docker tag "orana:$name" "$image-$name"
            docker push "$image-$name"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(docker buildx imagetools inspect "$image" --format '{{json .Manifest}}' | jq -er .digest)
          printf 'name=%s\ndigest=%s\n' "${image%:*}" "$digest" >>"$GITHUB_OUTPUT"
      - name: Sign the provenance of the image
        if: github.ref_type == 'tag'
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ steps.push.outputs.name }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true

  draft:
    needs: image
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      id-token: write
      attestations: write
      artifact-metadata: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          path: release
          merge-multiple: true
      # The lock file also has the crates of the tests. THIRD-PARTY-LICENSES.txt in each archive has the exact list.
      - uses: anchore/sbom-action@dfcb83b97731532d72be422cbc51ee64adb6fd56 # v0.24.4
        with:
          file: Cargo.lock
          format: cyclonedx-json
          output-file: release/orana.cdx.json
          upload-release-assets: false
      - run: sha256sum orana* >SHA256SUMS
        working-directory: release
      - name: Sign the provenance of the files
        if: github.ref_type == 'tag'
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-checksums: release/SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." release/*
        if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
