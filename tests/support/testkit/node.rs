//! A whole Kubernetes node: etcd, API server, controller manager, scheduler, containerd, kubelet and
//! kube-proxy, with pods, volumes and Services. Needs root.
//!
//! All of it runs in namespaces of its own (processes, mounts, network) whose first process is `node.sh`:
//! the end of that process is the end of every process, mount and interface, however the test ends. Only the
//! empty control groups are left then, and removed here.
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::kube::COMMAND_GOGC;
use super::peers;
use super::process::{ProcessGuard, Start};
use super::random::is_long;
use super::temp::TempDir;
use super::wait::{eventually, start_peer};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/node.sh");

/// How long anything on the node may take on a loaded machine.
pub const NODE_TIMEOUT: Duration = Duration::from_secs(180);

/// Where a connection is made from.
#[derive(Debug, Clone, Copy)]
pub enum Place {
    /// The network of the one container that runs this program.
    Container(&'static str),
    /// A machine that is no node and no pod.
    Outside,
}

#[derive(Debug)]
pub struct Node {
    process: ProcessGuard,
    /// The first process of the namespaces, as this process sees it.
    first: u32,
    path: String,
    home: TempDir,
}

impl Node {
    /// With the images that `images` puts as archives into the folder it is given. The node is Ready when
    /// this returns.
    #[track_caller]
    pub fn start(images: impl FnOnce(&Path)) -> Self {
        assert!(
            rustix::process::geteuid().is_root(),
            "a whole node needs root: its namespaces, mounts and containers are the kernel's"
        );
        let archives = TempDir::new("images");
        images(archives.path());
        start_peer("the node", || Self::try_start(archives.path()))
    }

    #[track_caller]
    fn try_start(archives: &Path) -> Result<Self, String> {
        let home = TempDir::new("node");
        Start::new("cp", "cp")
            .args(["--recursive", "--link"])
            .arg(archives)
            .arg(home.join("images"))
            .run();
        let mut path = [
            "etcd",
            "kube-apiserver",
            "kubectl",
            "helm",
            "kube-controller-manager",
            "kube-scheduler",
            "kubelet",
            "kube-proxy",
            "go-clients",
        ]
        .map(|peer| peers::folder(peer).display().to_string())
        .join(":");
        path.push_str(":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
        let mut process = Start::new("node", "unshare")
            .args([
                "--net",
                "--mount",
                "--pid",
                "--fork",
                "--kill-child",
                "--mount-proc",
            ])
            .args(["bash", SCRIPT])
            .arg(home.path())
            .env("PATH", &path)
            .spawn(home.path());
        process.until_ready(NODE_TIMEOUT, |_| {
            home.join("up").exists().then_some(()).ok_or("not yet".to_owned())
        })?;
        let children = format!("/proc/{0}/task/{0}/children", process.pid());
        let first = std::fs::read_to_string(children).expect("our own child");
        let mut node = Self {
            first: first.trim().parse().expect("unshare has one child"),
            process,
            path,
            home,
        };
        let ready = node.kubectl(["wait", "--for=condition=Ready", "node/node", "--timeout=30s"]);
        node.process.until_ready(NODE_TIMEOUT, |_| {
            let output = ready.output();
            let error = String::from_utf8_lossy(&output.stderr).into_owned();
            output.status.success().then_some(()).ok_or(error)
        })?;
        Ok(node)
    }

    /// The folder that is the machine's disk for a PersistentVolume.
    pub fn volume(&self) -> PathBuf {
        self.home.join("volume")
    }

    /// Makes that folder a file system of this size, before a pod uses it. The mount ends with the node.
    #[track_caller]
    pub fn limit_volume(&self, megabytes: u32) {
        self.inside("mount", &["--mount"])
            .args([
                "mount",
                "-t",
                "tmpfs",
                "-o",
                &format!("size={megabytes}m"),
                "tmpfs",
            ])
            .arg(self.volume())
            .run();
    }

    /// A command in some of the node's namespaces, which `nsenter` has options for.
    fn inside(&self, name: &str, namespaces: &[&str]) -> Start {
        Start::new(name, "nsenter")
            .args(["--target", &self.first.to_string()])
            .args(namespaces.iter().copied())
            .arg("--")
            .env("PATH", &self.path)
    }

    /// A command in the node's network, as its administrator, in the root of the source tree.
    pub fn command(&self, program: &str) -> Start {
        self.inside(program, &["--net"])
            .arg(program)
            .env("KUBECONFIG", self.home.join("kubeconfig"))
            .env("HOME", self.home.path())
            .env("GOGC", COMMAND_GOGC)
            .directory(peers::checkout())
    }

    pub fn kubectl<'a>(&self, args: impl IntoIterator<Item = &'a str>) -> Start {
        self.command("kubectl").args(args)
    }

    /// A line as a person types it.
    #[track_caller]
    pub fn shell(&self, line: &str) -> String {
        let timeout = NODE_TIMEOUT.as_secs() * 2;
        let printed = self
            .command("timeout")
            .args([&timeout.to_string(), "bash", "-euc", line])
            .run();
        println!("$ {line}\n{printed}");
        printed
    }

    #[track_caller]
    pub fn apply(&self, manifest: &str) -> String {
        self.kubectl(["apply", "-f", "-"]).run_with(manifest.as_bytes())
    }

    /// Waits until `kubectl ARGS` answers something that `accept` takes; answers it.
    #[track_caller]
    pub fn eventually(&self, what: &str, args: &[&str], accept: impl Fn(&str) -> bool) -> String {
        let kubectl = self.kubectl(args.iter().copied());
        eventually(what, NODE_TIMEOUT, || {
            let output = kubectl.output();
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            if output.status.success() && accept(&text) {
                return Ok(text);
            }
            Err(format!("{text}{}", String::from_utf8_lossy(&output.stderr)))
        })
    }

    /// NetworkPolicies are enforced until this process is stopped. The network of the pods itself does not;
    /// most clusters' does.
    pub fn enforce_policies(&self) -> ProcessGuard {
        // Not among the node's processes: a process that enters those stands between this process and its
        // signals.
        self.inside("policies", &["--mount", "--net"])
            .arg(peers::executable("policies"))
            .arg(self.home.join("kubeconfig"))
            .args(["node", "10.0.0.0/24"])
            .spawn(self.home.path())
    }

    /// Whether a connection comes about, in more time than one takes on a loaded machine.
    pub fn connects(&self, from: Place, address: &str, port: u16) -> bool {
        let seconds = if is_long() { 20 } else { 5 };
        let connect = format!("timeout {seconds} bash -c '</dev/tcp/{address}/{port}'");
        let line = match from {
            Place::Container(program) => {
                format!("nsenter --target $(pgrep -x {program}) --net -- {connect}")
            }
            Place::Outside => format!("ip netns exec outside {connect}"),
        };
        let connecting = self.inside("connect", &["--mount", "--pid", "--net"]);
        connecting.args(["bash", "-euc", &line]).output().status.success()
    }

    /// SIGKILL to the one process on the node that has this command line.
    #[track_caller]
    pub fn kill_process(&self, command_line: &str) {
        self.inside("pkill", &["--mount", "--pid"])
            .args(["pkill", "-KILL", "-x", "-f", command_line])
            .run();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let shown = self
                .command("bash")
                .args(["-c", "kubectl get pods,pvc,events -A; kubectl -n tidemark describe pods | tail -n 40; for c in engine operator; do kubectl -n tidemark logs tidemark-0 -c $c; done; tail -n 5 $HOME/log/*.log; grep -a -A 20 -E '^(panic|fatal error)' $HOME/log/kubelet.log"])
                .output();
            eprintln!("{}", String::from_utf8_lossy(&shown.stdout));
        }
        self.process.kill();
        // The first process is gone only when every other of its namespace is.
        let first = format!("/proc/{}/stat", self.first);
        let deadline = std::time::Instant::now() + Duration::from_secs(30);
        while std::fs::read_to_string(&first).is_ok_and(|stat| !stat.contains(") Z "))
            && std::time::Instant::now() < deadline
        {
            std::thread::sleep(Duration::from_millis(20));
        }
        remove_control_groups(self.home.path());
    }
}

/// Removes the control groups of this node's containers only: control groups have no namespace here, and
/// other nodes run beside it.
fn remove_control_groups(home: &Path) {
    let list = |folder: &Path| std::fs::read_dir(folder).into_iter().flatten().flatten();
    let containers = home.join("containerd/io.containerd.runtime.v2.task/k8s.io");
    let unified = PathBuf::from("/sys/fs/cgroup");
    for hierarchy in list(&unified).map(|entry| entry.path()).chain([unified.clone()]) {
        let pods = hierarchy.join("k8s.io");
        for container in list(&containers) {
            drop(std::fs::remove_dir(pods.join(container.file_name())));
        }
        // The kernel refuses while another node has a group in it.
        drop(std::fs::remove_dir(pods));
    }
}
