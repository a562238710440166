//! What an account can do that has the role of the kubectl plugin and no other.
use std::path::Path;

use crate::support::documentation::script;
use crate::support::node::{NODE_TIMEOUT, Node};
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::binary;
use crate::support::wait::eventually;

pub fn plans_and_cannot_control(node: &Node) {
    let folder = TempDir::new("plugin");
    let (own, binaries) = (
        folder.path().display(),
        Path::new(binary()).parent().unwrap().display(),
    );
    node.shell(&script("--clusterrole=tidemark-plugin"));
    node.shell(&format!(
        "cp $KUBECONFIG {own}/config
         kubectl --kubeconfig {own}/config config set-credentials admin --token $(kubectl -n tidemark create token ci)"
    ));
    let as_ci = |script: &str| {
        let script = format!("export PATH={own}:{binaries}:$PATH KUBECONFIG={own}/config\n{script}");
        node.command("bash").args(["-ec", &script])
    };
    as_ci(&script("/usr/local/bin/kubectl-tidemark").replace("/usr/local/bin", &own.to_string())).run();
    let plan = as_ci(&script("kubectl tidemark plan -n tidemark"));
    eventually("a plan", NODE_TIMEOUT, || ends_with(&plan, 0, "3 unchanged"));

    let _forward = as_ci("exec kubectl -n tidemark port-forward tidemark-0 9097").spawn(folder.path());
    eventually("the forwarded port", NODE_TIMEOUT, || {
        ends_with(&as_ci("tidemark probe ready"), 0, "")
    });
    ends_with(&as_ci("tidemark confirm state"), 1, "token").unwrap();
    let in_the_pod = script("/tidemark confirm state");
    ends_with(&as_ci(&in_the_pod), 1, "forbidden").unwrap();
    assert!(node.shell(&in_the_pod).starts_with("confirmed"));
}
