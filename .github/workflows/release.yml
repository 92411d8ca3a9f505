name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
  # A manual run on a branch builds everything, and publishes nothing.
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    env:
      IMAGE: hermod:${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag is the version in Cargo.toml
        if: github.ref_type == 'tag'
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # All packages get the image's binary, which needs no newer C library than Debian 12 has.
      - name: Build the image
        run: |
          docker build --target program --tag hermod-build .
          docker build --tag "$IMAGE" .
          docker cp "$(docker create hermod-build):/dist" built
      - name: Start the image
        run: |
          docker run --detach --name hermod "$IMAGE"
          docker exec hermod hermod health --ready --wait 60
      - name: Package
        run: |
          mkdir -p out/downloads out/images
          packaging/tarball built/hermod out/downloads
          packaging/debian/build built/hermod out/downloads
          docker save --output "out/images/${{ matrix.architecture }}.tar" "$IMAGE"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.architecture }}
          path: out

  publish:
    needs: build
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Push the image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for architecture in amd64 arm64; do
            docker load --input "images/$architecture.tar"
            docker tag "hermod:$architecture" "$image-$architecture"
            docker push "$image-$architecture"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Create the release
        working-directory: downloads
        run: |
          # GitHub renames assets with special characters, such as the `~` of a Debian prerelease.
          for file in *~*; do [[ ! -e "$file" ]] || mv "$file" "${file//\~/.}"; done
          sha256sum hermod* >SHA256SUMS
          options=(--verify-tag --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md).")
          if [[ "$GITHUB_REF_NAME" == *-* ]]; then options+=(--prerelease); fi
          gh release create "$GITHUB_REF_NAME" "${options[@]}" hermod* SHA256SUMS
