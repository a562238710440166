//! `kubectl tidemark console`: it forwards a port to the pod and opens a browser.
use crate::support::node::Node;
use crate::support::tidemark::binary;

/// The browser is `echo`, and kubectl fetches the address that it was given.
pub fn the_plugin_opens_it(node: &Node) {
    let binary = binary();
    let pages = node.shell(&format!(
        r#"mkdir -p $HOME/bin; PATH=$HOME/bin:$PATH; ln -sf {binary} $HOME/bin/kubectl-tidemark
        exec 3< <(BROWSER=echo exec kubectl tidemark console -n tidemark)
        trap "kill $!" EXIT
        url=$(grep -m1 ^http <&3)
        for page in /?q=clicks /topics/clicks/what-if?retention.ms=1d; do
            kubectl --kubeconfig /dev/null --server "$url" get --raw "$page"
        done"#
    ));
    assert!(
        pages.contains("href=\"/topics/clicks") && pages.contains("retention.ms: 1d"),
        "{pages}"
    );
}
