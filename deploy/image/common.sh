# Shared by deploy/image/build and deploy/release/build.
root=$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$root/Cargo.toml" | head -1)
repository=${REPOSITORY_URL:-}
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$root" log -1 --format=%ct 2>/dev/null || echo 946684800)}
umask 022

fail() { echo "error: $*" >&2; exit 1; }
usage() { sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"; }
digest() { sha256sum "$1" | cut -d' ' -f1; }

# pack FOLDER NAME…: a tar stream with fixed owner, order and times, so that the same files give the same bytes.
pack() { tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c -C "$@"; }

# architecture BINARY: in the words of OCI and krew.
architecture() {
  case $(LC_ALL=C readelf -h "$1" 2>/dev/null) in
    *X86-64*) echo amd64 ;;
    *AArch64*) echo arm64 ;;
    *) fail "$1 is no Linux binary for amd64 or arm64" ;;
  esac
}

# is_for_macos BINARY: whether it begins with the magic number of a 64-bit Mach-O file and the CPU type of Apple silicon.
is_for_macos() { [ "$(od -An -tx1 -N8 "$1" | tr -d ' ')" = cffaedfe0c000001 ]; }

# static_binary PROFILE [TARGET]: builds it and prints its path.
static_binary() {
  local target=${2:-$(rustc -vV | sed -n 's/^host: //p')}
  # Naming the target keeps the flag away from build scripts and procedural macros, which cannot be static.
  # Packed relocations: 0.8 MiB less in a binary that moves itself at start.
  RUSTFLAGS="-C target-feature=+crt-static -C link-arg=-Wl,-z,pack-relative-relocs ${RUSTFLAGS:-}" \
    cargo build --profile "$1" --locked --quiet --manifest-path "$root/Cargo.toml" --bin tidemark --target "$target" || exit
  echo "${CARGO_TARGET_DIR:-$root/target}/$target/${1/#dev/debug}/tidemark"
}
