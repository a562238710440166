//! The kubectl plugin takes a proxy where kubectl does.
use std::io::{BufRead as _, BufReader, Write as _, copy};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc;

use crate::running::apply;
use crate::support::kube::KubeApi;
use crate::support::process::Start;
use crate::support::tidemark::binary;

/// An HTTP proxy that leads to `server` only. Returns its URL, and the request line of each tunnel.
fn start_proxy(server: String) -> (String, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (sender, requests) = mpsc::channel();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map(Result::unwrap);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            sender.send(head[0].clone()).unwrap();
            let server = TcpStream::connect(&server).unwrap();
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
            for (from, to) in [(&client, &server), (&server, &client)] {
                let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
                std::thread::spawn(move || copy(&mut from, &mut to));
            }
        }
    });
    (url, requests)
}

pub fn the_plugin_follows_https_proxy_no_proxy_and_the_kubeconfig(kube: &KubeApi) {
    apply(kube, "orders", "{}");
    let server = kube.url().replace("https://", "");
    let (proxy, requests) = start_proxy(server.clone());
    let plugin = kube.home().join("kubectl-tidemark");
    std::os::unix::fs::symlink(binary(), &plugin).unwrap();

    // The name is one of the certificate, and only the proxy knows the host.
    let direct = std::fs::read_to_string(kube.kubeconfig()).unwrap();
    let edited = |cluster: serde_json::Value| {
        let mut config: serde_json::Value = serde_saphyr::from_str(&direct).unwrap();
        let fields = config["clusters"][0]["cluster"].as_object_mut().unwrap();
        fields.extend(cluster.as_object().unwrap().clone());
        config.to_string()
    };
    let hidden =
        edited(serde_json::json!({"server": "https://api.invalid", "tls-server-name": "kubernetes"}));
    let with_own = edited(serde_json::json!({"proxy-url": proxy}));
    for (kubeconfig, no_proxy, tunnel) in [
        (&direct, "*", None),
        (&direct, "", None),
        (&hidden, "localhost,.example.com", Some("api.invalid:443")),
        (&with_own, "*", Some(server.as_str())),
    ] {
        let file = kube.home().join("proxied.kubeconfig");
        std::fs::write(&file, kubeconfig).unwrap();
        let start = Start::new("plugin", &plugin).env("KUBECONFIG", &file);
        let start = start.env("HTTPS_PROXY", &proxy).env("NO_PROXY", no_proxy);
        let listed = start.args(["status", "-A"]).run();
        assert!(listed.contains("orders"), "{listed}");
        let expected = tunnel.map(|to| format!("CONNECT {to} HTTP/1.1"));
        assert_eq!(requests.try_iter().last(), expected, "NO_PROXY={no_proxy}");
    }
}
