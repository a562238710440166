//! A range of IP addresses in CIDR notation (RFC 4632).
use std::net::IpAddr;
use std::str::FromStr;

/// A range such as `10.0.0.0/8`, or one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cidr {
    address: IpAddr,
    prefix: u32,
}

impl Cidr {
    /// Whether the address is in the range. An IPv4-mapped address counts as IPv4.
    pub fn contains(self, peer: IpAddr) -> bool {
        let common = match (self.address, peer.to_canonical()) {
            (IpAddr::V4(ours), IpAddr::V4(peer)) => (ours.to_bits() ^ peer.to_bits()).leading_zeros(),
            (IpAddr::V6(ours), IpAddr::V6(peer)) => (ours.to_bits() ^ peer.to_bits()).leading_zeros(),
            _ => return false,
        };
        common >= self.prefix
    }
}

impl FromStr for Cidr {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (address, prefix) = text
            .split_once('/')
            .map_or((text, None), |(address, prefix)| (address, Some(prefix)));
        let address: IpAddr = address
            .parse()
            .map_err(|_| "an IP address or a range, such as 10.0.0.0/8")?;
        let bits = if address.is_ipv4() { 32 } else { 128 };
        match prefix.map_or(Ok(bits), str::parse) {
            Ok(prefix) if (1..=bits).contains(&prefix) => Ok(Self { address, prefix }),
            _ => Err(format!("the prefix length must be 1 to {bits}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_holds_the_addresses_with_its_prefix() {
        for (range, address, is_inside) in [
            ("10.0.0.0/9", "10.127.255.255", true),
            ("10.0.0.0/9", "10.128.0.0", false),
            ("10.0.0.1", "::ffff:10.0.0.1", true),
            ("10.0.0.1", "10.0.0.0", false),
            ("fd00::/8", "fdff::1", true),
            ("::/1", "10.0.0.1", false),
        ] {
            assert_eq!(
                range.parse::<Cidr>().unwrap().contains(address.parse().unwrap()),
                is_inside,
                "{range} {address}"
            );
        }
        for invalid in ["", "proxy", "10.0.0.0/", "10.0.0.0/33", "0.0.0.0/0"] {
            assert!(invalid.parse::<Cidr>().is_err(), "{invalid}");
        }
    }
}
