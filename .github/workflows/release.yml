# Publishes a tag such as v1.0.0 after all tests have passed. Needs the secret NPM_TOKEN.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
jobs:
  manifest:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - run: |
          fail() { echo "::error::$1" && exit 1; }
          version=${GITHUB_REF_NAME#v} url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          [ "$(jq -r .version package.json)" = "$version" ] || fail "Set version in package.json to $version"
          [ "$(jq -r .repository.url package.json)" = "$url" ] || fail "Set repository.url in package.json to $url"
          grep -qxF "## $version" CHANGELOG.md || fail "Add $version to CHANGELOG.md"

  test:
    needs: manifest
    uses: ./.github/workflows/test.yml

  # Each processor builds its own image, because Bun compiles ahead of time only for the machine on which it runs.
  images:
    needs: test
    strategy:
      matrix:
        include:
          - { os: ubuntu-24.04, arch: amd64 }
          - { os: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@v5
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-${{ matrix.arch }}"
          docker build --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" -t "$image" .
          docker cp "$(docker create "$image"):/usr/local/bin/barnabas" "$RUNNER_TEMP/barnabas"
          node tests/system/package/release/smoke.mjs "$RUNNER_TEMP/barnabas"
          docker login ghcr.io -u "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"

  publish:
    needs: images
    runs-on: ubuntu-24.04
    permissions: { contents: write, packages: write }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with: { name: release, path: dist/release }
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          version=${GITHUB_REF_NAME#v} image=ghcr.io/${GITHUB_REPOSITORY,,}
          docker login ghcr.io -u "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          # Testcontainers needs the tag that starts with 8: see docs/develop/testcontainers.md.
          docker buildx imagetools create -t "$image:$version" -t "$image:8.$version" -t "$image:latest" "$image:$version-amd64" "$image:$version-arm64"
          awk -v version="$version" '/^## / { found = $2 == version; next } found' CHANGELOG.md >dist/notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Barnabas $version" --notes-file dist/notes.md dist/release/*

  npm:
    needs: publish
    runs-on: ubuntu-24.04
    permissions: { id-token: write }
    steps:
      - uses: actions/download-artifact@v5
        with: { name: release }
      - env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          registry=$(npm config get registry)
          npm config set "${registry#https:}:_authToken" "$NPM_TOKEN"
          npm publish --provenance --access public "./barnabas-${GITHUB_REF_NAME#v}.tgz"
