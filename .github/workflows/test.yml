name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The test of upgrades runs an earlier commit.
      - uses: actions/setup-node@v5
        with: { node-version: 22 }
      - if: github.ref_type == 'tag'
        run: |
          image=barnabas:${GITHUB_REF_NAME#v}
          docker build -t "$image" . && kind create cluster --wait 2m && kind load docker-image "$image"
      - run: .ci/run ${{ github.ref_type == 'tag' && '--long' || '' }}

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 22 }
      - run: npm run release
      - uses: actions/upload-artifact@v4
        with: { name: release, path: dist/release, compression-level: 0, retention-days: 3 }

  # Installs and tests the same files that a release publishes.
  smoke:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    defaults:
      run: { shell: bash }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 22 }
      - uses: actions/download-artifact@v5
        with: { name: release, path: dist/release }
      - if: runner.os != 'Windows'
        run: |
          BARNABAS_RELEASE_URL="file://$PWD/dist/release" BARNABAS_INSTALL_DIR=dist sh dist/release/install.sh
          node tests/system/package/release/smoke.mjs dist/barnabas
      - if: runner.os == 'Windows'
        run: |
          unzip dist/release/barnabas-windows-x64.zip -d dist
          node tests/system/package/release/smoke.mjs dist/barnabas.exe
