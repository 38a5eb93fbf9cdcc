name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write
  packages: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --init  # It reaps the processes of the tests.
    steps:
      - name: Install git, GitHub's client and skopeo
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates bzip2 gh skopeo
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: tools/install_toolchain.sh
      - name: Test
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && ./test
      - name: Build the packages and the notes
        run: .ci/release "$GITHUB_REF_NAME"
      - name: Publish the image in this repository's registry
        shell: bash
        env:
          TOKEN: ${{ github.token }}
          REGISTRY: ghcr.io
        run: |
          images=(build/release-files/*.oci.tar)
          skopeo login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<<"$TOKEN"
          skopeo copy "oci-archive:${images[0]}" "docker://$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
      - name: Attach the files to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --notes-file build/release-notes.md build/release-files/*
