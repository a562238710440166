//! The sockets that Kafka clients connect to.
use std::sync::Arc;

use tidemark_broker::listener::KafkaListener;
use tokio::net::TcpListener;

use crate::clients::credential_store::CredentialStore;
use crate::clients::kafka_broker::KafkaBroker;
use crate::config::EngineConfig;
use crate::config::listener_config::ListenerConfig;
use crate::error::EngineError;

/// All listeners, at least one, before they accept connections.
#[derive(Debug)]
pub(crate) struct BoundListeners {
    /// Each with the port that it got.
    pub configs: Arc<[ListenerConfig]>,
    sockets: Vec<TcpListener>,
}

impl BoundListeners {
    pub async fn bind(config: &EngineConfig) -> Result<Self, EngineError> {
        let (mut configs, mut sockets) = (config.effective_listeners(), Vec::new());
        for listener in &mut configs {
            let address = listener.address;
            let failed = |cause| EngineError::Listen { address, cause };
            let socket = TcpListener::bind(address).await.map_err(failed)?;
            listener.address = socket.local_addr().map_err(failed)?;
            sockets.push(socket);
        }
        Ok(Self {
            configs: configs.into(),
            sockets,
        })
    }

    /// Reports each listener, and gives it a clone of `broker` that advertises its address.
    pub fn attach(
        self,
        broker: &KafkaBroker,
        credentials: &CredentialStore,
    ) -> Vec<KafkaListener<KafkaBroker>> {
        let listeners = self.configs.iter().zip(self.sockets).map(|(listener, socket)| {
            report(listener, broker);
            KafkaListener {
                socket,
                security: credentials.security_of(listener),
                service: Arc::new(KafkaBroker {
                    advertised: listener.advertised(),
                    ..broker.clone()
                }),
            }
        });
        listeners.collect()
    }
}

fn report(config: &ListenerConfig, broker: &KafkaBroker) {
    let (listener, protocol, address) = (&config.name, config.protocol.name(), config.address);
    tracing::info!(%address, listener, protocol, cluster = broker.identity.cluster_id,
        topics = broker.topics.catalog.snapshot().iter().count(), "serving Kafka clients");
    let is_exposed = broker.config.authentication.is_exposed(config);
    broker.metrics.listener(listener, protocol, is_exposed);
    if is_exposed {
        tracing::warn!(%address, listener, protocol,
            "listener is exposed: other machines can connect without authentication; \
             see `tidemark explain Unauthenticated`");
    }
}
