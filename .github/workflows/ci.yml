# Runs .ci/run on each push. Each night, it also runs the heavy tests that are not due, and the whole campaign.
name: ci

on:
  push:
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "17 1 * * *"

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.ref != 'refs/heads/main' }}

jobs:
  test:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '[".ci/run"]'
          || '[".ci/run --all", ".ci/campaign --all --only \"*Test\"", ".ci/campaign --all --only \"*IT\""]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.command == '.ci/run' && 90 || 360 }}
    # The tests need Debian's packages, and root with the right to make namespaces and start a Docker daemon.
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /tmp
    env:
      # The runner mounts its own daemon's socket, whose containers the tests could not reach.
      DOCKER_HOST: unix:///nonexistent
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 } # the released commits are built from the history
      - uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: "25", cache: maven }
      - uses: actions/setup-python@v6 # the version of .python-version
      - uses: mamba-org/setup-micromamba@v2 # .ci/lint installs actionlint with it
        with: { init-shell: none }
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -qq
      - run: ${{ matrix.command }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ strategy.job-index }}
          path: |
            target/campaign
            **/target/*-reports
