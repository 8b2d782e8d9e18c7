# Builds a release, publishes it for a tag, and tries it on real machines with llama.cpp's real release archives.
name: release

on:
  workflow_dispatch:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: "25" }
      - run: deploy/release ${TAG:+--tag "$TAG"} "$RUNNER_TEMP/release"
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: ${{ runner.temp }}/release
          if-no-files-found: error

  # It waits for the first runs of the real archives.
  publish:
    if: github.ref_type == 'tag'
    needs: [build, digests, cuda, donor]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with: { name: release }
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --notes "See docs/install.md and docs/upgrade.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}

  digests:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - name: Verify the pinned sizes and digests
        run: |
          grep -v '^#' deploy/src/main/llama-archives.txt | while read -r _ _ bytes sha256 path; do
            curl -fsSL --retry 3 -o archive "https://github.com/ggml-org/llama.cpp/releases/download/$path"
            echo "$path"
            echo "$sha256  archive" | sha256sum --check
            [ "$(wc -c <archive)" = "$bytes" ]
          done

  cuda:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        backend: [cuda12, cuda13]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: "25" }
      - uses: actions/download-artifact@v7
        with: { name: release }
      - name: Install CUDA, and check that it lacks only NVIDIA's driver
        run: |
          mkdir pool && tar -xzf sahkar-*[0-9].tar.gz --strip-components=1 -C pool
          pool/bin/sahkar llama --backend ${{ matrix.backend }}
          release=$PWD/pool/llama/$(cat pool/llama/current)
          # A worker has loaded libggml-base before it loads a backend.
          ldd "$release/cards/libggml-cuda.so" | tee libraries.txt
          if grep 'not found' libraries.txt | grep -vE 'libcuda\.so|libggml-base\.so'; then exit 1; fi

  donor:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        os: [windows-2025, macos-15, ubuntu-24.04-arm, ubuntu-24.04]
    runs-on: ${{ matrix.os }}
    # A hosted Mac's virtual GPU may fail the checks.
    continue-on-error: ${{ startsWith(matrix.os, 'macos') }}
    timeout-minutes: 20
    env:
      SAHKAR: ${{ startsWith(matrix.os, 'windows') && 'pool/bin/sahkar.cmd' || 'pool/bin/sahkar' }}
    steps:
      - uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: "25" }
      - uses: actions/download-artifact@v7
        with: { name: release }
      - name: Found a pool
        run: |
          mkdir pool && tar -xzf sahkar-*[0-9].tar.gz --strip-components=1 -C pool
          "$SAHKAR" coordinator init --listen 127.0.0.1:7311 --data founder >coordinator.log 2>&1 &
          curl -fsSk --retry 60 --retry-delay 2 --retry-all-errors -o installer.json https://127.0.0.1:7311/v1/installer
          token=$("$SAHKAR" identity token --data founder | tr -d '\r')
          for shell in sh powershell; do
            jq -r --arg token "$token" ".$shell | sub(\"[{]token[}]\"; \$token)" installer.json | tr -d '\r\n' >"line.$shell"
          done
      - name: Install and join with the shell line
        if: runner.os != 'Windows'
        run: sh -c "$(cat line.sh) --memory 1G --service"
      - name: Install and join with the PowerShell line
        if: runner.os == 'Windows'
        shell: powershell
        run: Invoke-Expression "$(Get-Content line.powershell) -Memory 1G -Service"
      - name: Serve the bundled model
        run: |
          "$SAHKAR" publish pool/models/sahkar-tiny/sahkar-tiny-Q8_0.gguf --data founder
          "$SAHKAR" status --json --data founder | jq -e '.workers[0].library == "llama.cpp v1.0.0"'
          "$SAHKAR" chat --temperature 0 --data founder "What is a worker?" | tee answer.txt
          grep -q volunteer answer.txt
      - name: Check that the worker has libmtmd, and has not given up a GPU
        run: |
          "$SAHKAR" status --verbose --data founder | tee status.txt
          if grep 'lacks support for' status.txt; then exit 1; fi
          sleep 5 # the worker saves its problems periodically
          tee state.txt <~/.local/share/sahkar/worker/state
          if grep -E 'GPU disabled|The GPU backend .* is not used' state.txt; then exit 1; fi
          if [ "$RUNNER_OS" = macOS ]; then grep -E 'offloading [1-9]' ~/Library/Logs/sahkar-worker.log; fi
      - name: Show the logs
        if: failure()
        run: cat coordinator.log ~/.local/share/sahkar/logs/worker*
