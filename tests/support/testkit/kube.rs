//! A real Kubernetes API: kube-apiserver with RBAC on top of etcd. No controller manager and no node, which
//! most tests of an operator do not need; the `node` tier has a whole one.
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::peers;
use super::ports::free_port;
use super::process::{ProcessGuard, Start};
use super::temp::TempDir;
use super::wait::{TIMEOUT, eventually, start_peer};

/// The bearer token of the cluster's administrator (group `system:masters`).
pub const ADMIN_TOKEN: &str = "tidemark-tests-admin";

/// kubectl and Helm end before their garbage matters, and collecting it is a third of their time.
pub(crate) const COMMAND_GOGC: &str = "800";

#[derive(Debug)]
pub struct KubeApi {
    api: Option<ProcessGuard>,
    etcd: Option<ProcessGuard>,
    etcd_port: u16,
    etcd_peer_port: u16,
    port: u16,
    kubeconfig: PathBuf,
    /// The peer that is the API server.
    server: &'static str,
    extra: Vec<String>,
    home: TempDir,
}

impl KubeApi {
    /// Ready to be asked when this returns.
    #[track_caller]
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// With flags added to kube-apiserver's.
    #[track_caller]
    pub fn start_with(extra: &[&str]) -> Self {
        Self::start_server("kube-apiserver", extra)
    }

    /// The oldest Kubernetes that Tidemark supports.
    #[track_caller]
    pub fn start_oldest() -> Self {
        Self::start_server("kube-apiserver-oldest", &[])
    }

    #[track_caller]
    fn start_server(server: &'static str, extra: &[&str]) -> Self {
        start_peer("Kubernetes", || {
            let mut api = Self::prepare(server, extra);
            api.start_etcd();
            api.try_start_api()?;
            Ok(api)
        })
    }

    #[track_caller]
    fn prepare(server: &'static str, extra: &[&str]) -> Self {
        let home = TempDir::new("kube");
        std::fs::write(
            home.join("tokens.csv"),
            format!("{ADMIN_TOKEN},admin,admin,system:masters\n"),
        )
        .expect("a file in our own folder");
        write_keys(home.path());
        let api = Self {
            api: None,
            etcd: None,
            etcd_port: free_port(),
            etcd_peer_port: free_port(),
            port: free_port(),
            kubeconfig: home.join("admin.kubeconfig"),
            server,
            extra: extra.iter().map(|flag| (*flag).to_owned()).collect(),
            home,
        };
        std::fs::write(&api.kubeconfig, api.kubeconfig_for(ADMIN_TOKEN)).expect("a file in our own folder");
        api
    }

    #[track_caller]
    pub fn start_etcd(&mut self) {
        assert!(self.etcd.is_none(), "etcd already runs");
        let (client, peer) = (
            self.etcd_url(),
            format!("http://127.0.0.1:{}", self.etcd_peer_port),
        );
        let data = self.home.join("etcd");
        let start = Start::new("etcd", peers::executable("etcd"))
            .args([
                "--unsafe-no-fsync",
                "--logger=zap",
                "--log-level=warn",
                "--name=tests",
            ])
            .arg("--data-dir")
            .arg(data)
            .arg(format!("--listen-client-urls={client}"))
            .arg(format!("--advertise-client-urls={client}"))
            .arg(format!("--listen-peer-urls={peer}"))
            .arg(format!("--initial-advertise-peer-urls={peer}"))
            .arg(format!("--initial-cluster=tests={peer}"));
        self.etcd = Some(start.spawn(self.home.path()));
    }

    /// Starts the stopped or killed API server on the same port and waits until it is ready.
    #[track_caller]
    pub fn start_api(&mut self) {
        start_peer("kube-apiserver", || self.try_start_api());
    }

    #[track_caller]
    fn try_start_api(&mut self) -> Result<(), String> {
        assert!(self.api.is_none(), "kube-apiserver already runs");
        let key = self.home.join("service-account.key");
        let start = Start::new("kube-apiserver", peers::executable(self.server))
            .env("GOGC", "200")
            .arg(format!("--etcd-servers={}", self.etcd_url()))
            .arg(format!("--service-account-key-file={}", key.display()))
            .arg(format!("--service-account-signing-key-file={}", key.display()))
            .arg("--service-account-issuer=https://kubernetes.default.svc")
            .arg(format!("--cert-dir={}", self.home.join("certificates").display()))
            .arg(format!(
                "--token-auth-file={}",
                self.home.join("tokens.csv").display()
            ))
            .args([
                "--bind-address=127.0.0.1",
                "--authorization-mode=RBAC",
                "--allow-privileged=true",
            ])
            .args([
                "--service-cluster-ip-range=10.0.0.0/24",
                "--disable-admission-plugins=ServiceAccount",
            ])
            // Faster to stop, and no reconciling of a Service that nothing here uses.
            .args(["--endpoint-reconciler-type=none", "--shutdown-delay-duration=0s"])
            // Else a stop waits a minute for open watches.
            .arg("--shutdown-watch-termination-grace-period=2s")
            .arg(format!("--secure-port={}", self.port))
            .args(self.extra.iter());
        let mut process = start.spawn(self.home.path());
        let kubectl = self.kubectl(["get", "--raw=/readyz"]);
        process.until_ready(TIMEOUT, |_| {
            let output = kubectl.output();
            if output.status.success() {
                Ok(())
            } else {
                Err(String::from_utf8_lossy(&output.stderr).into_owned())
            }
        })?;
        self.api = Some(process);
        Ok(())
    }

    /// SIGTERM; its address refuses connections until [`KubeApi::start_api`].
    #[track_caller]
    pub fn stop_api(&mut self) {
        if let Some(mut process) = self.api.take() {
            process.stop();
        }
    }

    pub fn kill_api(&mut self) {
        if let Some(mut process) = self.api.take() {
            process.kill();
        }
    }

    #[track_caller]
    pub fn stop_etcd(&mut self) {
        if let Some(mut process) = self.etcd.take() {
            process.stop();
        }
    }

    pub fn etcd_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.etcd_port)
    }

    pub fn url(&self) -> String {
        format!("https://127.0.0.1:{}", self.port)
    }

    /// The folder of all its files, with the logs `etcd.log` and `kube-apiserver.log`.
    pub fn home(&self) -> &Path {
        self.home.path()
    }

    /// The certificate that clients must trust.
    pub fn certificate_authority(&self) -> PathBuf {
        self.home.join("certificates/apiserver.crt")
    }

    /// The administrator's kubeconfig file.
    pub fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    /// The text of a kubeconfig for the bearer of another token, such as one from `kubectl create token`.
    pub fn kubeconfig_for(&self, token: &str) -> String {
        self.kubeconfig_at(&self.url(), token)
    }

    /// The same through another address, such as a proxy that injects faults.
    pub fn kubeconfig_at(&self, url: &str, token: &str) -> String {
        let authority = self.certificate_authority();
        format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: tests\n\
             clusters: [{{name: tests, cluster: {{server: '{url}', certificate-authority: '{}'}}}}]\n\
             users: [{{name: user, user: {{token: '{token}'}}}}]\n\
             contexts: [{{name: tests, context: {{cluster: tests, user: user, namespace: default}}}}]\n",
            authority.display()
        )
    }

    /// A kubeconfig file for a service account of the cluster, made with a token that lasts an hour.
    #[track_caller]
    pub fn kubeconfig_of_service_account(&self, namespace: &str, name: &str) -> PathBuf {
        let token = self
            .kubectl(["create", "token", "-n", namespace, name, "--duration=1h"])
            .run();
        let file = self.home.join(format!("{namespace}.{name}.kubeconfig"));
        std::fs::write(&file, self.kubeconfig_for(token.trim())).expect("a file in our own folder");
        file
    }

    /// kubectl as the administrator; `.run()`, `.run_with(stdin)` or `.output()` it.
    #[track_caller]
    pub fn kubectl<'a>(&self, args: impl IntoIterator<Item = &'a str>) -> Start {
        Start::new("kubectl", peers::executable("kubectl"))
            .env("KUBECONFIG", &self.kubeconfig)
            .env("HOME", self.home.path())
            .env("GOGC", COMMAND_GOGC)
            .args(args)
    }

    /// A line as a person types it in the root of the source tree; answers what it printed.
    #[track_caller]
    pub fn shell(&self, line: &str) -> String {
        let path = std::env::var("PATH").unwrap_or_default();
        Start::new("bash", "bash")
            .env("KUBECONFIG", &self.kubeconfig)
            .env("HOME", self.home.path())
            .env("GOGC", COMMAND_GOGC)
            .env("PATH", format!("{}:{path}", peers::folder("kubectl").display()))
            .directory(peers::checkout())
            .args(["-euc", line])
            .run()
    }

    /// Waits until every CRD is served. `kubectl wait` alone fails on one that has no conditions yet.
    pub fn until_crds_are_served(&self) {
        let wait = self.kubectl(["wait", "--for=condition=Established", "crd", "--all"]);
        crate::wait::until("the CRDs to be served", crate::wait::TIMEOUT, || {
            wait.output().status.success() && self.are_crds_discovered()
        });
    }

    /// Whether clients can find every CRD's resource, which they can only a moment after it is established.
    fn are_crds_discovered(&self) -> bool {
        let defined = self.kubectl(["get", "crd", "-o", "jsonpath={.items[*].metadata.name}"]);
        let (defined, discovered) = (
            defined.output(),
            self.kubectl(["api-resources", "-o", "name"]).output(),
        );
        let discovered = String::from_utf8_lossy(&discovered.stdout);
        String::from_utf8_lossy(&defined.stdout)
            .split_whitespace()
            .all(|name| discovered.lines().any(|line| line == name))
    }

    /// `kubectl apply -f -`.
    #[track_caller]
    pub fn apply(&self, manifest: &str) -> String {
        // The patch is the same without the OpenAPI document, which takes longer to fetch than all the rest.
        self.kubectl(["apply", "--openapi-patch=false", "-f", "-"])
            .run_with(manifest.as_bytes())
    }

    /// Waits until `kubectl ARGS` answers something that `accept` takes; answers it.
    #[track_caller]
    pub fn eventually<'a>(
        &self,
        what: &str,
        timeout: Duration,
        args: impl IntoIterator<Item = &'a str>,
        accept: impl Fn(&str) -> bool,
    ) -> String {
        let kubectl = self.kubectl(args);
        eventually(what, timeout, || {
            let output = kubectl.output();
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            if output.status.success() && accept(&text) {
                return Ok(text);
            }
            Err(format!("{text}{}", String::from_utf8_lossy(&output.stderr)))
        })
    }
}

/// Elliptic keys, where kube-apiserver would spend a second on those of RSA.
#[track_caller]
fn write_keys(home: &Path) {
    Start::new("openssl", "openssl")
        .args(["ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out"])
        .arg(home.join("service-account.key"))
        .run();
    let names = ["127.0.0.1", "localhost", "kubernetes"].map(str::to_owned);
    let serving = rcgen::generate_simple_self_signed(names).expect("valid names");
    let folder = home.join("certificates");
    std::fs::create_dir(&folder).expect("a folder in our own");
    for (file, pem) in [
        ("apiserver.crt", serving.cert.pem()),
        ("apiserver.key", serving.signing_key.serialize_pem()),
    ] {
        std::fs::write(folder.join(file), pem).expect("a file in our own folder");
    }
}

impl Drop for KubeApi {
    fn drop(&mut self) {
        // The API server first: without etcd it would only complain into its log.
        self.kill_api();
        self.etcd = None;
    }
}
