//! A proxy that makes one real broker look like another service: older requests, hidden topics, other keys.
//!
//! What it imitates comes from the services' documentation. It shows that the client copes with such
//! behaviour, not that the service has it.
mod link;
mod pair;

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsResponse, DescribeClusterResponse, DescribeConfigsRequest, DescribeConfigsResponse,
    DescribeLogDirsResponse, FetchResponse, FindCoordinatorRequest, MetadataRequest, MetadataResponse,
    OffsetFetchRequest, RequestHeader, ResponseHeader,
};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};
use tidemark_protocol::error_code::ErrorCode;

use self::pair::Pair;
use super::ports::free_port;

/// As a version: the service does not have this request.
pub const ABSENT: i16 = -1;

/// How a service differs from the broker behind the proxy.
#[derive(Debug, Clone, Default)]
pub struct Quirks {
    /// The newest version of a request, or [`ABSENT`]. A newer request ends the connection.
    pub max_versions: Vec<(ApiKey, i16)>,
    /// `__consumer_offsets` is not listed, and has this error when it is requested by name.
    pub hidden_offsets_topic: Option<ErrorCode>,
    /// `DescribeLogDirs` is denied.
    pub denies_sizes: bool,
    /// Requests that get no response.
    pub ignored: Vec<ApiKey>,
    /// Keys of settings, each with the name that the service gives it.
    pub renamed_keys: Vec<(&'static str, &'static str)>,
    /// Settings that every topic and broker has, with their values.
    pub added_keys: Vec<(&'static str, &'static str)>,
    /// So many fetches bring no records, as slow reads from remote storage do.
    pub empty_fetches: usize,
}

impl Quirks {
    pub fn confluent_cloud() -> Self {
        Self {
            hidden_offsets_topic: Some(ErrorCode::UnknownTopicOrPartition),
            denies_sizes: true,
            added_keys: vec![("confluent.value.schema.validation", "false")],
            ..Self::default()
        }
    }

    /// For a broker with tiered storage.
    pub fn confluent_platform() -> Self {
        Self {
            renamed_keys: vec![("remote.storage.enable", "confluent.tier.enable")],
            ..Self::default()
        }
    }

    pub fn msk_serverless() -> Self {
        let max_versions = vec![
            (ApiKey::DescribeLogDirs, ABSENT),
            (ApiKey::DescribeCluster, 0),
            (ApiKey::ListGroups, 4),
            (ApiKey::OffsetFetch, 7),
            (ApiKey::ListOffsets, 6),
            (ApiKey::FindCoordinator, 3),
            (ApiKey::Metadata, 11),
        ];
        Self {
            max_versions,
            ..Self::default()
        }
    }

    /// As it was until 2025.
    pub fn redpanda() -> Self {
        let max_versions = vec![
            (ApiKey::DescribeCluster, 0),
            (ApiKey::ListGroups, 4),
            (ApiKey::OffsetFetch, 7),
            (ApiKey::ListOffsets, 4),
            (ApiKey::FindCoordinator, 3),
            (ApiKey::DescribeLogDirs, 2),
            (ApiKey::Metadata, 8),
        ];
        Self {
            max_versions,
            added_keys: vec![("redpanda.remote.write", "false")],
            ..Self::default()
        }
    }

    pub fn warpstream() -> Self {
        let mut quirks = Self::event_hubs();
        quirks.max_versions.push((ApiKey::DeleteRecords, ABSENT));
        quirks
    }

    pub fn event_hubs() -> Self {
        let absent = [ApiKey::DescribeLogDirs, ApiKey::IncrementalAlterConfigs];
        Self {
            max_versions: absent.map(|api| (api, ABSENT)).to_vec(),
            ..Self::default()
        }
    }

    fn max_version(&self, key: i16) -> i16 {
        let found = self.max_versions.iter().find(|(api, _)| *api as i16 == key);
        found.map_or(i16::MAX, |(_, version)| *version)
    }
}

/// The proxy, on 127.0.0.1. It advertises itself for the broker, and ends when it is dropped.
pub struct StandIn {
    bootstrap: String,
    shared: Arc<Proxied>,
}

struct Proxied {
    broker: String,
    quirks: Mutex<Quirks>,
    advertised_port: Mutex<u16>,
    pair: OnceLock<Pair>,
    /// How often its connections were dropped.
    drops: AtomicUsize,
    is_silent: AtomicBool,
    has_ended: AtomicBool,
}

impl StandIn {
    /// `broker` is the plaintext address of a cluster of one.
    pub fn start(broker: &str, quirks: Quirks) -> Self {
        let port = free_port();
        let listener = TcpListener::bind(("127.0.0.1", port)).expect("a free port");
        let shared = Arc::new(Proxied {
            broker: broker.to_owned(),
            quirks: Mutex::new(quirks),
            advertised_port: Mutex::new(port),
            pair: OnceLock::new(),
            drops: AtomicUsize::new(0),
            is_silent: AtomicBool::new(false),
            has_ended: AtomicBool::new(false),
        });
        let served = Arc::clone(&shared);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if served.has_ended.load(Ordering::SeqCst) {
                    return;
                }
                let served = Arc::clone(&served);
                std::thread::spawn(move || served.serve(client));
            }
        });
        Self {
            bootstrap: format!("127.0.0.1:{port}"),
            shared,
        }
    }

    /// The same broker, a `round_trip` away.
    pub fn start_far(broker: &str, round_trip: Duration) -> Self {
        let mut far = Self::start(broker, Quirks::default());
        let port = link::open(far.bootstrap.clone(), round_trip);
        *far.shared.advertised_port.lock().unwrap() = port;
        far.bootstrap = format!("127.0.0.1:{port}");
        far
    }

    /// Two brokers in front of the one, which divide the groups by another hash than Java's, as Redpanda does. The
    /// `quirks` must keep `FindCoordinator` and `OffsetFetch` to one group a request.
    pub fn start_pair(broker: &str, quirks: &Quirks) -> [Self; 2] {
        let both = [(); 2].map(|()| Self::start(broker, quirks.clone()));
        let ports = both
            .each_ref()
            .map(|one| *one.shared.advertised_port.lock().unwrap());
        for (own, one) in (0..).zip(&both) {
            one.shared.pair.get_or_init(|| Pair { own, ports });
        }
        both
    }

    /// `host:port` for clients.
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// Names `other` as the broker from now on, as a load balancer does.
    pub fn advertise(&self, other: &Self) {
        let port = *other.shared.advertised_port.lock().unwrap();
        *self.shared.advertised_port.lock().unwrap() = port;
    }

    /// Forgets its connections as a load balancer forgets idle ones: each ends only when it is used again.
    pub fn drop_connections(&self) {
        self.shared.drops.fetch_add(1, Ordering::SeqCst);
    }

    /// Keeps its connections and accepts new ones, but responds to nothing more.
    pub fn fall_silent(&self) {
        self.shared.is_silent.store(true, Ordering::SeqCst);
    }
}

impl Drop for StandIn {
    fn drop(&mut self) {
        self.shared.has_ended.store(true, Ordering::SeqCst);
        // Wakes the thread that accepts.
        let _woken = TcpStream::connect(&self.bootstrap);
    }
}

/// What of a request matters for its response.
#[derive(Default)]
struct Requested {
    all_topics: bool,
    keys: Option<Vec<StrBytes>>,
    group: StrBytes,
}

impl Requested {
    /// Returns the frame for the broker, which would not know the service's keys and is asked for all.
    fn read(&mut self, api: ApiKey, version: i16, frame: Bytes) -> Bytes {
        let header = api.request_header_version(version);
        match api {
            ApiKey::Metadata => edited::<RequestHeader, MetadataRequest>(frame, header, version, |request| {
                self.all_topics = request.topics.is_none();
            }),
            ApiKey::DescribeConfigs => {
                edited::<RequestHeader, DescribeConfigsRequest>(frame, header, version, |request| {
                    for resource in &mut request.resources {
                        self.keys = resource.configuration_keys.take();
                    }
                })
            }
            ApiKey::FindCoordinator => {
                edited::<RequestHeader, FindCoordinatorRequest>(frame, header, version, |request| {
                    self.group = request.key.clone();
                })
            }
            ApiKey::OffsetFetch => {
                edited::<RequestHeader, OffsetFetchRequest>(frame, header, version, |request| {
                    self.group = request.group_id.0.clone();
                })
            }
            _ => frame,
        }
    }
}

impl Proxied {
    fn serve(&self, mut client: TcpStream) -> io::Result<()> {
        let mut broker = TcpStream::connect(&self.broker)?;
        client.set_nodelay(true)?;
        broker.set_nodelay(true)?;
        let drops = self.drops.load(Ordering::SeqCst);
        loop {
            let mut request = read_frame(&mut client)?;
            if drops != self.drops.load(Ordering::SeqCst) {
                return Ok(());
            }
            let key = i16::from_be_bytes([request[0], request[1]]);
            let version = i16::from_be_bytes([request[2], request[3]]);
            if self.has_ended.load(Ordering::SeqCst) || version > self.quirks.lock().unwrap().max_version(key)
            {
                return Ok(());
            }
            let api = ApiKey::try_from(key).ok();
            let is_ignored = api.is_some_and(|api| self.quirks.lock().unwrap().ignored.contains(&api));
            if is_ignored || self.is_silent.load(Ordering::SeqCst) {
                continue;
            }
            let mut requested = Requested::default();
            if let Some(api) = api {
                request = requested.read(api, version, request);
            }
            write_frame(&mut broker, &request)?;
            let mut response = read_frame(&mut broker)?;
            if let Some(api) = api {
                response = self.disguise(api, version, &requested, response);
                if let Some(pair) = self.pair.get() {
                    response = pair.disguise(api, version, &requested.group, response);
                }
            }
            write_frame(&mut client, &response)?;
        }
    }

    fn disguise(&self, api: ApiKey, version: i16, requested: &Requested, frame: Bytes) -> Bytes {
        let mut quirks = self.quirks.lock().unwrap();
        let port = i32::from(*self.advertised_port.lock().unwrap());
        let header = api.response_header_version(version);
        match api {
            ApiKey::ApiVersions if version <= 3 => {
                edited::<ResponseHeader, ApiVersionsResponse>(frame, header, version, |response| {
                    response.api_keys.retain_mut(|api| {
                        api.max_version = api.max_version.min(quirks.max_version(api.api_key));
                        api.max_version >= api.min_version
                    });
                })
            }
            ApiKey::DescribeCluster => {
                edited::<ResponseHeader, DescribeClusterResponse>(frame, header, version, |response| {
                    for broker in &mut response.brokers {
                        broker.port = port;
                    }
                })
            }
            ApiKey::Metadata => {
                edited::<ResponseHeader, MetadataResponse>(frame, header, version, |response| {
                    for broker in &mut response.brokers {
                        broker.port = port;
                    }
                    if let Some(error) = quirks.hidden_offsets_topic {
                        hide_offsets_topic(response, error, requested.all_topics);
                    }
                })
            }
            ApiKey::DescribeLogDirs if quirks.denies_sizes => {
                edited::<ResponseHeader, DescribeLogDirsResponse>(frame, header, version, |response| {
                    response.results.clear();
                    if version >= 3 {
                        response.error_code = ErrorCode::ClusterAuthorizationFailed.code();
                    }
                })
            }
            ApiKey::DescribeConfigs => {
                edited::<ResponseHeader, DescribeConfigsResponse>(frame, header, version, |response| {
                    for result in response
                        .results
                        .iter_mut()
                        .filter(|result| result.error_code == 0)
                    {
                        change_keys(&mut result.configs, &quirks);
                        result.configs.retain(|config| {
                            requested
                                .keys
                                .as_ref()
                                .is_none_or(|keys| keys.contains(&config.name))
                        });
                    }
                })
            }
            ApiKey::Fetch if quirks.empty_fetches > 0 => {
                quirks.empty_fetches -= 1;
                edited::<ResponseHeader, FetchResponse>(frame, header, version, |response| {
                    for partition in response
                        .responses
                        .iter_mut()
                        .flat_map(|topic| &mut topic.partitions)
                    {
                        partition.records = Some(Bytes::new());
                    }
                })
            }
            _ => frame,
        }
    }
}

fn hide_offsets_topic(response: &mut MetadataResponse, error: ErrorCode, lists_all: bool) {
    response.topics.retain_mut(|topic| {
        let is_hidden = topic
            .name
            .as_ref()
            .is_some_and(|name| name.as_str() == "__consumer_offsets");
        if is_hidden {
            topic.error_code = error.code();
            topic.partitions.clear();
        }
        !(is_hidden && lists_all)
    });
}

fn change_keys(configs: &mut Vec<DescribeConfigsResourceResult>, quirks: &Quirks) {
    const DEFAULT: i8 = 5;
    for config in configs.iter_mut() {
        if let Some((_, new)) = quirks
            .renamed_keys
            .iter()
            .find(|(old, _)| config.name.as_str() == *old)
        {
            config.name = StrBytes::from_static_str(new);
            config.synonyms.clear();
        }
    }
    configs.extend(quirks.added_keys.iter().map(|(name, value)| {
        DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_static_str(name))
            .with_value(Some(StrBytes::from_static_str(value)))
            .with_config_source(DEFAULT)
    }));
}

/// A frame whose message was decoded, changed and encoded again.
fn edited<H: Decodable, M: Decodable + Encodable>(
    frame: Bytes,
    header_version: i16,
    version: i16,
    edit: impl FnOnce(&mut M),
) -> Bytes {
    let mut body = frame.clone();
    H::decode(&mut body, header_version).expect("a header");
    let mut changed = BytesMut::from(&frame[..frame.len() - body.len()]);
    let mut message = M::decode(&mut body, version).expect("a message");
    edit(&mut message);
    message
        .encode(&mut changed, version)
        .expect("a message of this version");
    changed.freeze()
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}

fn write_frame(stream: &mut TcpStream, frame: &[u8]) -> io::Result<()> {
    let length = u32::try_from(frame.len()).expect("a frame");
    stream.write_all(&[&length.to_be_bytes()[..], frame].concat())
}
