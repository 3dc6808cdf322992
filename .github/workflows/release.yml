# Publishes a release when its tag is pushed: make publish VERSION=1.0.0
#
# On GitHub the release stays a draft until each file was installed on its platform. Gitea and Forgejo have no
# such machines, so they publish after the first job. If the secret RELEASE_KEY has a private GnuPG key without
# a passphrase, the checksums are signed.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write # also needed to download a draft

env:
  TAG: ${{ github.ref_name }}

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: make test
      - name: Build and sign
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          key=
          if [ -n "$RELEASE_KEY" ]; then
            printenv RELEASE_KEY | gpg --batch --import
            key=$(gpg --list-secret-keys --with-colons | awk -F: '$1 == "fpr" { print $10; exit }')
          fi
          make release VERSION="$TAG" SIGN="$key"
      - name: Upload
        working-directory: release
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}
          DRAFT: ${{ github.server_url == 'https://github.com' }}
        run: go run . upload -version "$TAG" -draft="$DRAFT"

  install:
    if: github.server_url == 'https://github.com'
    needs: build
    timeout-minutes: 15
    strategy:
      fail-fast: false
      matrix:
        include:
          - {platform: linux_amd64, runner: ubuntu-24.04}
          - {platform: linux_arm64, runner: ubuntu-24.04-arm}
          - {platform: darwin_amd64, runner: macos-15-intel}
          - {platform: darwin_arm64, runner: macos-15}
          - {platform: windows_amd64, runner: windows-2025}
          - {platform: windows_arm64, runner: windows-11-arm}
    runs-on: ${{ github.server_url == 'https://github.com' && matrix.runner || 'ubuntu-latest' }}
    steps:
      - uses: actions/checkout@v4
      - shell: bash
        env:
          GH_TOKEN: ${{ secrets.GITHUB_TOKEN }}
          PLATFORM: ${{ matrix.platform }}
        run: |
          gh release download "$TAG" --dir dist --pattern "*_$PLATFORM.*"
          cd dist
          ../release/scripts/try.sh "${TAG#v}" "$PLATFORM"

  publish:
    if: github.server_url == 'https://github.com'
    needs: install
    runs-on: ubuntu-latest
    steps:
      - env:
          GH_TOKEN: ${{ secrets.GITHUB_TOKEN }}
        run: gh release edit "$TAG" --repo "$GITHUB_REPOSITORY" --draft=false
