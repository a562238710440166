//! A release of the binary under test, made and verified as its page says.
use serde_json::Value;

use crate::install::assert_runs_anywhere;
use crate::support::documentation::steps;
use crate::support::process::Start;
use crate::support::shell::{Shell, ends_with};
use crate::support::{peers, schemas};

/// The binary under test, an ELF file whose header says AArch64 (183 at offset 18), and the header of a Mach-O
/// file for Apple silicon. The last two are packed, and never run.
const BINARIES: &str = r"
strip -o amd64 $(command -v tidemark)
cp /sbin/ldconfig arm64
printf '\267' | dd of=arm64 bs=1 seek=18 conv=notrunc
printf '\317\372\355\376\014\0\0\001' >macos";

const REPOSITORY: &str = "https://example.org/tidemark";
const TAG: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// What a runner of GitHub has. Nothing is sent: the image is noted in `pushed`, and the files go to `published`.
const RUNNER: &str = r#"
export GITHUB_SERVER_URL=https://example.org GITHUB_REPOSITORY=Shop/Tidemark RUNNER_TEMP=$PWD/temp COSIGN_PASSWORD=
mkdir -p temp published
skopeo() { echo "$*" >>pushed; }
gh() { for file; do [ ! -f "$file" ] || ln "$file" published; done; }"#;

#[test]
fn a_release_is_complete_and_signed() {
    let shell = Shell::new("release")
        .with_programs(&peers::folder("publishing").join("env/bin"))
        .with_programs(&peers::folder("helm"))
        .replacing("VERSION", env!("CARGO_PKG_VERSION"))
        .replacing(
            "release/build",
            "release/build --with-libraries --binary amd64 --binary arm64 --binary macos",
        );
    std::os::unix::fs::symlink(peers::source("deploy"), shell.join("deploy")).unwrap();
    shell.run(BINARIES);
    let [verify, install] = steps("how-to/install.md#from-a-release");
    let [build] = steps("../.github/CONTRIBUTING.md#publish-a-release");
    shell
        .start(&build)
        .env("COSIGN_PASSWORD", "")
        .env("REPOSITORY_URL", REPOSITORY)
        .env("SOURCE_DATE_EPOCH", "1700000000")
        .run();
    shell.run(&verify);
    let installed = shell.run(&format!("export HOME=$PWD/home\n{install}"));
    assert!(installed.contains(env!("CARGO_PKG_VERSION")), "{installed}");

    the_krew_manifest_leads_to_the_plugin(&shell);
    the_archive_has_a_binary_that_runs_anywhere(&shell);
    the_image_has_both_architectures(&shell);
    the_sbom_has_what_is_linked(&shell);
    assert!(
        shell
            .run("helm template dist/tidemark-VERSION.tgz")
            .contains("name: topics.tidemark.dev")
    );

    the_workflow_publishes_it(&shell);

    shell.run("sed -i 1d dist/SHA256SUMS");
    ends_with(&shell.start(&verify), 1, "signature").unwrap();
    ends_with(&step(&shell, "publish", TAG), 1, "signature").unwrap();
    ends_with(
        &shell.start("deploy/release/build dist"),
        1,
        "dist exists already",
    )
    .unwrap();
    let failed = shell.start("deploy/release/build --binary cosign.pub failed");
    ends_with(&failed, 1, "cosign.pub is no Linux binary").unwrap();
    assert!(!shell.run("ls").contains("failed"));
}

fn jobs_of_the_workflow() -> serde_json::Map<String, Value> {
    let workflow = std::fs::read_to_string(peers::source(".github/workflows/release.yml")).unwrap();
    let mut workflow: Value = serde_saphyr::from_str(&workflow).unwrap();
    assert_eq!(workflow["permissions"], serde_json::json!({"contents": "read"}));
    serde_json::from_value(workflow["jobs"].take()).unwrap()
}

#[test]
fn no_job_that_runs_built_code_has_a_secret_or_may_write() {
    let (mut builders, mut trusted) = (Vec::new(), Vec::new());
    for (name, job) in jobs_of_the_workflow() {
        let text = job.to_string();
        let runs_built_code = ["cargo ", "static_binary", "release/build"];
        if runs_built_code.iter().any(|command| text.contains(command)) {
            builders.push(name.clone());
        }
        if text.contains("secrets.") || job.get("permissions").is_some() {
            trusted.push(name);
        }
    }
    builders.sort();
    trusted.sort();
    assert_eq!(builders, ["linux", "macos", "pack"]);
    assert_eq!(trusted, ["check", "publish"]);
}

/// A step of the workflow, run for a tag.
fn step(shell: &Shell, id: &str, tag: &str) -> Start {
    let jobs = jobs_of_the_workflow();
    let mut steps = jobs.values().flat_map(|job| job["steps"].as_array().unwrap());
    let step = steps.find(|step| step["id"] == id).unwrap();
    shell
        .start(&format!("{RUNNER}\n{}", step["run"].as_str().unwrap()))
        .env("GITHUB_REF_NAME", tag)
        .env("COSIGN_KEY", shell.read("cosign.key"))
}

fn the_workflow_publishes_it(shell: &Shell) {
    ends_with(&step(shell, "check", "v0.0.1"), 1, "the tag is v0.0.1").unwrap();
    let without_a_key = step(shell, "check", TAG).env("COSIGN_KEY", "");
    ends_with(&without_a_key, 1, "COSIGN_KEY is not set").unwrap();
    step(shell, "check", TAG).run();
    shell.run("rm dist/SHA256SUMS.sigstore.json");
    step(shell, "sign", TAG).run();
    step(shell, "publish", TAG).run();
    let image = format!("docker://ghcr.io/shop/tidemark:{}", env!("CARGO_PKG_VERSION"));
    assert!(shell.read("pushed").contains(&image));
    // Every file is published but the layout, which has gone to the registry.
    assert_eq!(
        shell
            .run("diff -rq dist published || true")
            .lines()
            .collect::<Vec<_>>(),
        ["Only in published: cosign.pub", "Only in dist: oci"]
    );
    let [verify, _] = steps("how-to/install.md#from-a-release");
    shell.run(&verify.replace("dist", "published"));
}

fn the_krew_manifest_leads_to_the_plugin(shell: &Shell) {
    let manifest: Value = serde_saphyr::from_str(&shell.read("dist/tidemark.yaml")).unwrap();
    let platforms = &manifest["spec"]["platforms"];
    assert_eq!(platforms[1]["selector"]["matchLabels"]["arch"], "arm64");
    let on_a_mac = serde_json::json!({"os": "darwin", "arch": "arm64"});
    assert_eq!(platforms[2]["selector"]["matchLabels"], on_a_mac);
    shell.run(&format!(
        "echo '{}  dist/tidemark-VERSION-darwin-arm64.tar.gz' | sha256sum --check
         tar -xzOf dist/tidemark-VERSION-darwin-arm64.tar.gz tidemark | cmp - macos",
        platforms[2]["sha256"].as_str().unwrap()
    ));
    let [uri, sum, bin] = ["uri", "sha256", "bin"].map(|field| platforms[0][field].as_str().unwrap());
    assert_eq!(manifest["spec"]["homepage"], REPOSITORY);
    assert!(
        uri.starts_with(&format!("{REPOSITORY}/releases/download/v")),
        "{uri}"
    );
    let archive = uri.rsplit('/').next().unwrap();
    let help = shell.run(&format!(
        "echo '{sum}  dist/{archive}' | sha256sum --check
         mkdir unpacked && cd unpacked && tar -xzf ../dist/{archive}
         ls LICENSE deploy/systemd/tidemark.service man/tidemark-plan.1 completions/tidemark.{{bash,zsh,fish}}
         ln -s {bin} kubectl-tidemark
         ./kubectl-tidemark --help"
    ));
    assert!(help.contains("Usage: kubectl tidemark"), "{help}");
}

fn the_archive_has_a_binary_that_runs_anywhere(shell: &Shell) {
    let unpacked = tempfile::tempdir().unwrap();
    shell.run(&format!(
        "tar -xzf dist/tidemark-VERSION-linux-amd64.tar.gz -C '{}'",
        unpacked.path().display()
    ));
    assert_runs_anywhere(&unpacked.path().join("tidemark"));
}

fn the_image_has_both_architectures(shell: &Shell) {
    for architecture in ["amd64", "arm64"] {
        let image = shell.run(&format!(
            "skopeo --override-arch {architecture} inspect oci:dist/oci:VERSION"
        ));
        let image: Value = serde_json::from_str(&image).unwrap();
        assert_eq!(image["Architecture"], architecture);
        assert_eq!(image["Labels"]["org.opencontainers.image.source"], REPOSITORY);
        assert_eq!(
            image["Labels"]["org.opencontainers.image.created"],
            "2023-11-14T22:13:20Z"
        );
    }
    // A copy verifies every digest.
    shell.run("skopeo --insecure-policy copy --all oci:dist/oci:VERSION dir:copy");
    shell.run(&format!(
        "export SOURCE_DATE_EPOCH=1700000000 REPOSITORY_URL={REPOSITORY}
         deploy/image/build --with-libraries --binary amd64 again.tar
         cmp again.tar dist/tidemark-VERSION-image-amd64.tar"
    ));
    ends_with(
        &shell.start("deploy/image/build --binary amd64 again.tar"),
        1,
        "not static",
    )
    .unwrap();
}

fn the_sbom_has_what_is_linked(shell: &Shell) {
    let sbom: Value = serde_json::from_str(&shell.run("cat dist/*.cdx.json")).unwrap();
    schemas::validate("bom-1.6.SNAPSHOT.schema.json", &sbom);
    let components = sbom["components"].as_array().unwrap();
    let has = |name: &str| components.iter().any(|component| component["name"] == name);
    assert!(has("redb") && has("rustls-webpki") && !has("proptest") && !has("fail"));
    assert_eq!(sbom["metadata"]["component"]["name"], "tidemark");
    assert!(components.iter().all(|component| component["hashes"].is_array()));
}
