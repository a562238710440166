# Builds, signs and publishes a release when a tag vVERSION is pushed. Every address comes from the repository that runs it.
# It needs the secrets COSIGN_KEY and COSIGN_PASSWORD; see .github/CONTRIBUTING.md.
#
# The build scripts of dependencies and the binary itself could leave anything behind on their runner. So the jobs that run them
# get no secret and may write nothing, and the job that signs runs nothing that was built.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: sigstore/cosign-installer@v4.0.0
        with:
          cosign-release: v3.0.4

      - name: Check the tag and the key
        id: check
        env:
          COSIGN_KEY: ${{ secrets.COSIGN_KEY }}
          COSIGN_PASSWORD: ${{ secrets.COSIGN_PASSWORD }}
        run: |
          source deploy/image/common.sh
          [ "$GITHUB_REF_NAME" = "v$version" ] || fail "the tag is $GITHUB_REF_NAME, but Cargo.toml has the version $version"
          [ -n "$COSIGN_KEY" ] || fail "the secret COSIGN_KEY is not set: give it the text of cosign.key"
          cosign public-key --key env://COSIGN_KEY >/dev/null

  linux:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Build the binaries
        env:
          CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER: aarch64-linux-gnu-gcc
        run: |
          sudo apt-get update
          sudo apt-get install --yes gcc-aarch64-linux-gnu libc6-dev-arm64-cross
          rustup target add aarch64-unknown-linux-gnu
          source deploy/image/common.sh
          mkdir "$RUNNER_TEMP/binaries"
          for machine in x86_64 aarch64; do
            binary=$(static_binary dist "$machine-unknown-linux-gnu")
            cp "$binary" "$RUNNER_TEMP/binaries/linux-$machine"
          done
          "$RUNNER_TEMP/binaries/linux-x86_64" demo

      - uses: actions/upload-artifact@v4
        with:
          name: binaries-linux
          path: ${{ runner.temp }}/binaries

  macos:
    needs: check
    runs-on: macos-15
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Build the binary
        run: |
          cargo build --profile dist --locked --bin tidemark
          mkdir "$RUNNER_TEMP/binaries"
          cp target/dist/tidemark "$RUNNER_TEMP/binaries/macos-aarch64"
          "$RUNNER_TEMP/binaries/macos-aarch64" demo

      - uses: actions/upload-artifact@v4
        with:
          name: binaries-macos
          path: ${{ runner.temp }}/binaries

  pack:
    needs: [linux, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: binaries-*
          merge-multiple: true
          path: ${{ runner.temp }}/binaries

      - name: Pack
        run: |
          export REPOSITORY_URL=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          cd "$RUNNER_TEMP/binaries"
          # An artifact does not keep the permissions of its files.
          chmod +x ./*
          "$GITHUB_WORKSPACE/deploy/release/build" --binary linux-x86_64 --binary linux-aarch64 --binary macos-aarch64 "$RUNNER_TEMP/dist"

      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: ${{ runner.temp }}/dist

  publish:
    needs: pack
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: sigstore/cosign-installer@v4.0.0
        with:
          cosign-release: v3.0.4
      - name: Install skopeo
        run: |
          sudo apt-get update
          sudo apt-get install --yes skopeo
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist

      - name: Sign
        id: sign
        env:
          COSIGN_KEY: ${{ secrets.COSIGN_KEY }}
          COSIGN_PASSWORD: ${{ secrets.COSIGN_PASSWORD }}
        run: |
          cosign public-key --key env://COSIGN_KEY >"$RUNNER_TEMP/cosign.pub"
          cosign sign-blob --yes --key env://COSIGN_KEY --use-signing-config=false --tlog-upload=false \
            --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS >/dev/null

      - name: Verify and publish
        id: publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          version=${GITHUB_REF_NAME#v}
          cosign verify-blob --key "$RUNNER_TEMP/cosign.pub" --insecure-ignore-tlog --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS
          (cd dist && sha256sum --check --quiet SHA256SUMS)
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          skopeo copy --all --preserve-digests "oci:dist/oci:$version" "docker://$image"
          changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Tidemark $version" \
            --notes "The image is \`$image\`. The [changelog]($changelog) has the changes and the steps of an upgrade." \
            dist/tidemark* dist/SHA256SUMS* "$RUNNER_TEMP/cosign.pub"
