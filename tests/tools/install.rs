//! `cargo install` gives a binary that works away from the source tree.
use std::fs;
use std::path::{Path, PathBuf};

use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::support::peers::checkout;
use crate::support::process::Start;
use crate::support::random::is_long;
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary};
use crate::support::wait::{TIMEOUT, eventually};

/// Commits the files of the working tree to the new repository `$1`, which holds nothing else.
const COMMIT: &str = r#"
git init --quiet "$1"
tar --create --exclude-vcs --exclude-caches-all --exclude-from=.gitignore --anchored \
    --exclude=./target --exclude=./data --exclude=./topics . | tar --extract --directory "$1"
git -C "$1" add --all
git -C "$1" -c user.name=tests -c user.email= -c commit.gpgsign=false commit --quiet --no-verify -m Source
# The build script that stamps the commit would run again, and all crates compile after it.
touch --date=@0 "$1/.git/HEAD"
"#;

/// Gives the build directory `$2` what is compiled in `$1`, without the packages whose names match `$3`.
/// Cargo rewrites its small files in place, so they are copied; the compiler replaces its outputs, so they
/// are linked.
const REUSE_BUILD: &str = r#"
mkdir -p "$2"
cd "$1"
find build -path "build/$3" -prune -o -type f \
    \( -name '*.rlib' -o -name '*.rmeta' -o -name '*.so' -o -name '*.a' -o -size +1M \) \
    -exec cp -al --parents -t "$2" {} +
find build -mindepth 1 -maxdepth 1 ! -name "$3" -exec cp -a --no-clobber --parents -t "$2" {} +
"#;

/// `demo` and `run` of this binary work in an empty directory.
pub fn assert_runs_anywhere(binary: &Path) {
    let home = tempfile::tempdir().unwrap();
    let command = |arguments: &[&str]| {
        Start::new("env", "env")
            .arg("--unset=FAILPOINTS")
            .running(Start::new("tidemark", binary))
            .args(arguments.iter().copied())
            .env("TIDEMARK_CONSOLE", "off")
            .directory(home.path())
    };
    ends_with(&command(&["demo"]), 0, "No reader lost a record.").unwrap();

    fs::create_dir(home.path().join("topics")).unwrap();
    let manifest = "{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: orders}, spec: {}}";
    fs::write(home.path().join("topics/orders.yaml"), manifest).unwrap();
    let mut run = Tidemark::engine_by(command(&["run"]), home.path(), &[]);
    eventually("the Topic to be ready", TIMEOUT, || {
        ends_with(&command(&["status"]), 0, "Applied")
    });
    let fetched = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let mut client = Client::connect(run.bootstrap(), "installed").await.unwrap();
        let record = ClientRecord::new(SystemClock::new().wall_ms(), "hello");
        client.produce("orders", 0, &[record]).await.unwrap();
        client.fetch("orders", 0, 0, 0).await.unwrap()
    });
    assert_eq!(fetched[0].value.as_deref(), Some(&b"hello"[..]));
    assert_eq!(run.http("PUT", "/v1/failpoints/any", None).status, 404);
    assert!(run.stop().success());
}

fn sh(script: &str) -> Start {
    Start::new("sh", "sh").args(["-ec", script, "sh"])
}

/// Without the variables that Cargo sets for a test: build scripts that watch them would run again.
fn cargo() -> Start {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let of_this_test = names.filter(|name| {
        let prefixes = ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_CRATE_", "OUT_DIR"];
        prefixes.iter().any(|prefix| name.starts_with(prefix))
    });
    Start::new("env", "env")
        .args(of_this_test.map(|name| format!("--unset={name}")))
        .running(Start::new("cargo", env!("CARGO")))
}

/// What Cargo keeps in its home of the repository with this name; removed when dropped.
struct GitCache(String);

impl Drop for GitCache {
    fn drop(&mut self) {
        let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
        let home = home.unwrap_or_else(|| std::env::home_dir().unwrap().join(".cargo"));
        for folder in ["git/db", "git/checkouts"] {
            for entry in fs::read_dir(home.join(folder)).into_iter().flatten().flatten() {
                if entry.file_name().to_string_lossy().starts_with(&self.0) {
                    fs::remove_dir_all(entry.path()).unwrap();
                }
            }
        }
    }
}

/// Cargo takes a checkout from git for other crates than those of the tests, and would compile them for
/// minutes. So only a long run does that; the others have it choose the package and resolve its dependencies.
#[test]
fn cargo_installs_from_git_and_from_a_path() {
    let home = TempDir::new("install");
    let name = format!("tidemark-{:016x}", fastrand::u64(..));
    let repository = home.join(&name);
    sh(COMMIT).arg(&repository).directory(checkout()).run();

    // Beside the build of the tests, since a link does not cross file systems.
    let target = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let compiled_anew = if is_long() { "*tidemark*" } else { "" };
    sh(REUSE_BUILD)
        .arg(Path::new(binary()).parent().unwrap())
        .arg(target.path().join("debug"))
        .arg(compiled_anew)
        .run();
    let command = |from: [&str; 2], root: &str| {
        cargo()
            .args(["install", "--debug", "--locked"])
            .args(from)
            .arg("--root")
            .arg(home.join(root))
            .env("CARGO_TARGET_DIR", target.path())
            .directory(&repository)
    };
    let install = |from: [&str; 2], root: &str| {
        let printed = ends_with(&command(from, root), 0, "executable `tidemark`").unwrap();
        println!("{printed}");
        let bin = home.join(root).join("bin");
        assert_eq!(fs::read_dir(&bin).unwrap().count(), 1, "one binary");
        bin.join("tidemark")
    };
    let cache = GitCache(name);
    let url = format!("file://{}", repository.display());
    let mut binaries = vec![install(["--path", "."], "from-path")];
    if is_long() {
        binaries.push(install(["--git", &url], "from-git"));
    } else {
        let dry_run = command(["--git", &url], "from-git")
            .args(["-Zunstable-options", "--dry-run"])
            .env("RUSTC_BOOTSTRAP", "1");
        ends_with(&dry_run, 0, "from-git/bin/tidemark").unwrap();
    }

    // Nothing is left of what they were built from.
    drop((cache, target));
    fs::remove_dir_all(&repository).unwrap();
    for binary in binaries {
        assert_runs_anywhere(&binary);
    }
}
