#!/bin/sh
# Downloads Barnabas for this system, verifies its checksum, and installs it.
#   BARNABAS_INSTALL_DIR   where to put the executable; default ~/.local/bin
#   BARNABAS_RELEASE_URL   where the files of the release are; may be a file:// address
set -eu

fail() {
  echo "Cannot install Barnabas: $1" >&2
  exit 1
}

# All work is in a function, so that an incomplete download of this script does nothing.
main() {
  url=${BARNABAS_RELEASE_URL:-@RELEASE_URL@}
  directory=${BARNABAS_INSTALL_DIR:-$HOME/.local/bin}
  case "$(uname -sm)" in
    "Linux x86_64") target=linux-x64 ;;
    "Linux aarch64") target=linux-arm64 ;;
    "Darwin arm64") target=darwin-arm64 ;;
    "Darwin x86_64") target=darwin-x64 ;;
    *) fail "this script does not support $(uname -sm). Use the npm package, or on Windows $url/barnabas-windows-x64.zip" ;;
  esac
  archive=barnabas-$target.tar.gz
  command -v curl >/dev/null || fail "curl is missing. Install it first"

  # In the same file system as the destination, so that a rename can replace an executable that is running.
  scratch=$(mkdir -p "$directory" && mktemp -d "$directory/.barnabas.XXXXXX") ||
    fail "$directory is not writable. Set BARNABAS_INSTALL_DIR to another directory"
  trap 'rm -rf "$scratch"' EXIT
  trap 'exit 1' HUP INT TERM
  for file in SHA256SUMS "$archive"; do
    curl -fsSL "$url/$file" -o "$scratch/$file" || fail "the download of $url/$file failed. Check the network, or set BARNABAS_RELEASE_URL"
  done

  sum=$(if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi <"$scratch/$archive")
  grep -qxF "${sum%% *}  $archive" "$scratch/SHA256SUMS" ||
    fail "the checksum of $archive does not match SHA256SUMS. The download is damaged or was changed. Try again"

  tar -xzf "$scratch/$archive" -C "$scratch" barnabas
  version=$("$scratch/barnabas" --version) || fail "the executable does not run here. On Linux it needs glibc. Use the image or the npm package"
  mv -f "$scratch/barnabas" "$directory/"
  echo "Installed $version as $directory/barnabas"
  case ":$PATH:" in
    *":$directory:"*) ;;
    *) echo "Add it to your PATH: export PATH=\"$directory:\$PATH\"" ;;
  esac
}

main
