//! A range of IP addresses in CIDR notation (RFC 4632).
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// A range such as `10.0.0.0/8`, or one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cidr(IpNet);

impl Cidr {
    /// Whether the address is in the range. An IPv4-mapped address counts as IPv4.
    pub fn contains(self, peer: IpAddr) -> bool {
        self.0.contains(&peer.to_canonical())
    }
}

impl FromStr for Cidr {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            Ok(range) if range.prefix_len() == 0 => Err("the prefix length must be at least 1"),
            Ok(range) => Ok(Self(range)),
            Err(_) => Err("an IP address or a range, such as 10.0.0.0/8"),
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
