//! The images of this release and of the next one.
//!
//! Both have the binary that the tests were built with, and its libraries. With `TIDEMARK_NODE_PROFILE`, each
//! has a static binary of its own version instead, built with that profile: `dist` is what is released.
use crate::support::peers;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::binary;
use std::fs::File;
use std::path::Path;

/// The version of the source tree.
pub const THIS: &str = env!("CARGO_PKG_VERSION");

/// The version of the release after it.
pub fn next() -> String {
    let numbers: Vec<u32> = THIS
        .split('.')
        .map(|number| number.parse().expect("a release"))
        .collect();
    format!("{}.{}.0", numbers[0], numbers[1] + 1)
}

fn profile() -> Option<String> {
    std::env::var("TIDEMARK_NODE_PROFILE")
        .ok()
        .filter(|profile| !profile.is_empty())
}

/// The version that the binary in the image of a release reports.
pub fn binary_version(release: &str) -> &str {
    if profile().is_some() { release } else { THIS }
}

/// Whether the binary in the images has failpoints. Only a build with debug assertions does.
pub fn has_failpoints() -> bool {
    profile().is_none_or(|profile| profile == "dev")
}

/// The manifests of the next release: a copy in which only the version differs.
pub fn next_release() -> TempDir {
    let tree = TempDir::new("next-release");
    copy(&["crds", "deploy"], tree.path());
    raise_version(&tree.join("deploy/kustomization.yaml"), "newTag: ");
    raise_version(&tree.join("deploy/helm/tidemark/Chart.yaml"), "appVersion: ");
    tree
}

/// Puts an archive for each release into the folder.
pub fn build(releases: &[&str], folder: &Path) {
    for release in releases {
        let archive = folder.join(format!("{release}.tar"));
        match profile() {
            Some(profile) => build_static(release, &profile, &archive),
            None => pack_binary(release, &archive),
        }
    }
}

fn pack_binary(release: &str, archive: &Path) {
    let work = TempDir::new("image");
    // Debug information is most of the file, which is copied and hashed several times on its way to a pod.
    let stripped = work.join("tidemark");
    Start::new("strip", "strip")
        .args([binary(), "-o"])
        .arg(&stripped)
        .run();
    Start::new("deploy/image/build", peers::source("deploy/image/build"))
        .args(["--with-libraries", "--tag", &format!("tidemark:{release}")])
        .arg("--binary")
        .arg(stripped)
        .arg(archive)
        .run();
}

fn build_static(release: &str, profile: &str, archive: &Path) {
    // A static build shares nothing with that of the tests. Its folders stay, so only the first run is slow.
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("static");
    std::fs::create_dir_all(&target).expect("a folder of the build tree");
    // Tests run side by side, and the binaries of both releases have one path.
    let lock = File::create(target.join("lock")).expect("our own folder");
    lock.lock().expect("a file system with locks");
    let mut tree = peers::source("");
    if release != THIS {
        tree = target.join("next-release");
        write_next_sources(&tree);
    }
    Start::new("deploy/image/build", tree.join("deploy/image/build"))
        .env("CARGO_TARGET_DIR", target)
        .env("CARGO_INCREMENTAL", "0")
        .env("RUSTFLAGS", "-C debuginfo=0")
        .args(["--profile", profile])
        .arg(archive)
        .run();
}

fn write_next_sources(tree: &Path) {
    if tree.exists() {
        std::fs::remove_dir_all(tree).expect("our own folder");
    }
    std::fs::create_dir(tree).expect("our own folder");
    copy(&["Cargo.toml", "Cargo.lock", "README.md"], tree);
    copy(&["src", "tests", "benches", "crds", "deploy", "docs"], tree);
    raise_version(&tree.join("Cargo.toml"), "\nversion = \"");
    Start::new("cargo", "cargo")
        .args(["update", "--workspace", "--offline"])
        .directory(tree)
        .run();
}

fn copy(paths: &[&str], to: &Path) {
    // With their times, by which cargo detects what is built already.
    Start::new("cp", "cp")
        .arg("--archive")
        .args(paths)
        .arg(to)
        .directory(peers::source(""))
        .run();
}

/// Replaces the one version in the file that follows `prefix`.
fn raise_version(file: &Path, prefix: &str) {
    let text = std::fs::read_to_string(file).expect("it was copied");
    let named = format!("{prefix}{THIS}");
    assert_eq!(text.matches(&named).count(), 1, "{}: {named}", file.display());
    let text = text.replace(&named, &format!("{prefix}{}", next()));
    std::fs::write(file, text).expect("our own folder");
}
