use std::os::unix::fs::symlink;

use super::*;

const ORDERS: &str = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec: {}\n";

fn error(scan: &Scan, file: &str) -> String {
    scan.errors
        .get(file)
        .map_or_else(String::new, |errors| errors[0].to_string())
}

#[test]
fn folders_are_read_and_what_is_no_manifest_passes_by() {
    let folder = tempfile::tempdir().expect("a directory");
    let path = |name: &str| folder.path().join(name);
    fs::create_dir_all(path("team/web")).expect("creates");
    fs::create_dir(path(".git")).expect("creates");
    for name in [
        "a.yaml",
        "team/web/b.json",
        ".hidden.yaml",
        ".git/c.yaml",
        "notes.txt",
    ] {
        fs::write(path(name), ORDERS).expect("writes");
    }
    symlink(folder.path(), path("team/loop")).expect("links");
    let scan = scan(folder.path(), "default").expect("reads");
    let files: Vec<&String> = scan.declared.values().flat_map(BTreeMap::keys).collect();
    assert_eq!(files, ["a.yaml", "team/web/b.json"]);
    assert!(scan.errors.is_empty() && scan.unreadable.is_empty(), "{scan:?}");
    assert!(super::scan(Path::new("/does/not/exist"), "default").is_err());
}

/// As a ConfigMap is mounted: every file is a link through `..data`, which is replaced as a whole.
#[test]
fn a_mounted_config_map_is_read() {
    let folder = tempfile::tempdir().expect("a directory");
    let path = |name: &str| folder.path().join(name);
    fs::create_dir_all(path("..2026_12_17/team")).expect("creates");
    fs::write(path("..2026_12_17/a.yaml"), ORDERS).expect("writes");
    fs::write(
        path("..2026_12_17/team/b.yaml"),
        ORDERS.replace("orders", "clicks"),
    )
    .expect("writes");
    symlink("..2026_12_17", path("..data")).expect("links");
    symlink("..data/a.yaml", path("a.yaml")).expect("links");
    symlink("..data/team", path("team")).expect("links");
    let scan = scan(folder.path(), "default").expect("reads");
    assert_eq!(scan.declared.len(), 2, "{scan:?}");
    assert!(scan.unreadable.is_empty(), "{scan:?}");
}

#[test]
fn only_regular_files_are_opened_and_the_others_are_read_all_the_same() {
    let folder = tempfile::tempdir().expect("a directory");
    let path = |name: &str| folder.path().join(name);
    let mode = rustix::fs::Mode::from(0o600);
    rustix::fs::mknodat(
        rustix::fs::CWD,
        path("pipe.yaml"),
        rustix::fs::FileType::Fifo,
        mode,
        0,
    )
    .expect("a pipe");
    symlink("/dev/zero", path("endless.yaml")).expect("links");
    symlink("nowhere", path("lost.yaml")).expect("links");
    fs::write(path("large.yaml"), vec![b'#'; 5 << 20]).expect("writes");
    fs::write(path("wide.yaml"), [b'a', 0, b':', 0]).expect("writes");
    fs::write(path("comment.yaml"), "# nothing\n").expect("writes");
    fs::write(path("z.yaml"), ORDERS).expect("writes");
    let scan = scan(folder.path(), "default").expect("reads");
    assert_eq!(scan.declared.len(), 1);
    for (file, fragment) in [
        ("pipe.yaml", "cannot be read: it is a pipe, not a regular file"),
        ("endless.yaml", "cannot be read: it is not a regular file"),
        ("lost.yaml", "cannot be read: No such file"),
        ("large.yaml", "cannot be read: it is larger than 4 MiB; split it"),
        (
            "wide.yaml",
            "line 1: has zero bytes: it is damaged, or UTF-16 without a byte order mark",
        ),
        (
            "comment.yaml",
            "declares nothing; to remove the Topics that it declared, remove the file",
        ),
    ] {
        assert!(
            error(&scan, file).starts_with(fragment),
            "{file}: {:?}",
            error(&scan, file)
        );
        assert!(scan.unreadable.contains(file), "{file}");
    }
}
