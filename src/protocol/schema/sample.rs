//! Well-formed bodies of a shape, for tests.
use super::{Kind, Schema, SchemaField};

/// A small generator of bodies; the same seed gives the same bytes.
#[derive(Debug)]
pub struct Random(pub u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let mixed = (self.0 ^ (self.0 >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        mixed ^ (mixed >> 29)
    }

    fn below(&mut self, bound: u64) -> usize {
        usize::try_from(self.next() % bound).unwrap()
    }
}

/// Writes a body of this shape, with every array and string present.
pub fn sample(schema: Schema, version: i16, flexible: bool, random: &mut Random, out: &mut Vec<u8>) {
    for field in schema {
        if field.is_in(version) {
            write_field(field, version, flexible, random, out);
        }
    }
    if flexible {
        let tags = random.below(3);
        out.push(u8::try_from(tags).unwrap());
        for tag in 0..tags {
            let size = random.below(5);
            out.extend([100 + u8::try_from(tag).unwrap(), u8::try_from(size).unwrap()]);
            out.extend(std::iter::repeat_n(0xab, size));
        }
    }
}

fn write_length(length: usize, plain_bytes: usize, flexible: bool, out: &mut Vec<u8>) {
    if flexible {
        out.push(u8::try_from(length + 1).unwrap());
    } else {
        out.extend(&u32::try_from(length).unwrap().to_be_bytes()[4 - plain_bytes..]);
    }
}

fn write_field(field: &SchemaField, version: i16, flexible: bool, random: &mut Random, out: &mut Vec<u8>) {
    match field.kind {
        Kind::Fixed(size) => out.extend((0..size).map(|_| u8::try_from(random.below(256)).unwrap())),
        Kind::Topic(since) if version >= since => {
            out.extend([0; 15].into_iter().chain([random.below(5) as u8]))
        }
        Kind::Text | Kind::Blob | Kind::Topic(_) => {
            let length = random.below(12);
            let plain = if matches!(field.kind, Kind::Blob) { 4 } else { 2 };
            write_length(length, plain, flexible, out);
            out.extend(std::iter::repeat_n(b'x', length));
        }
        Kind::Structures(schema) => {
            let count = random.below(4);
            write_length(count, 4, flexible, out);
            (0..count).for_each(|_| sample(schema, version, flexible, random, out));
        }
        Kind::Values(value) => {
            let count = random.below(4);
            write_length(count, 4, flexible, out);
            (0..count).for_each(|_| write_field(value, version, flexible, random, out));
        }
        Kind::Structure(schema) => sample(schema, version, flexible, random, out),
        Kind::Optional(schema) => match random.below(2) {
            0 => out.push(0xff),
            _ => {
                out.push(1);
                sample(schema, version, flexible, random, out);
            }
        },
    }
}
