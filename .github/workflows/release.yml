name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container: debian:12
    steps:
      - name: Install git and GitHub's client
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates gh
      - uses: actions/checkout@v4
      - name: Build the packages and the notes
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && .ci/release "$GITHUB_REF_NAME"
      - name: Attach them to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --notes-file build/release-notes.md build/release-files/*
