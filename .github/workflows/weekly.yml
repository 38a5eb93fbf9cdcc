name: Weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  deep:
    strategy:
      fail-fast: false
      matrix:
        stage: [asan, tsan, upgrades, fuzz, slow, scenarios, libraries]
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: debian:12
      # The tests need io_uring and network namespaces, and an init that reaps their processes.
      options: --init --privileged
    steps:
      - name: Install git, so that the checkout has its history
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates bzip2
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: tools/install_toolchain.sh
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && .ci/run --only packages && .ci/run --only npm
      - run: .ci/run --all --only ${{ matrix.stage }}
