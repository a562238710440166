//! Well-formed bodies of a shape, for tests.
#![allow(clippy::unwrap_used, reason = "only tests use it")]
use fastrand::Rng;

use super::{Kind, Schema, SchemaField};

/// Writes a body of this shape, with every array and string present.
pub fn sample(schema: Schema, version: i16, flexible: bool, random: &mut Rng, out: &mut Vec<u8>) {
    for field in schema {
        if field.is_in(version) {
            write_field(field, version, flexible, random, out);
        }
    }
    if flexible {
        let tags = random.usize(..3);
        out.push(u8::try_from(tags).unwrap());
        for tag in 0..tags {
            let size = random.usize(..5);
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

fn write_field(field: &SchemaField, version: i16, flexible: bool, random: &mut Rng, out: &mut Vec<u8>) {
    match field.kind {
        Kind::Fixed(size) => out.extend((0..size).map(|_| random.u8(..))),
        Kind::Text | Kind::Blob => {
            let length = random.usize(..12);
            let plain = if matches!(field.kind, Kind::Blob) { 4 } else { 2 };
            write_length(length, plain, flexible, out);
            out.extend(std::iter::repeat_n(b'x', length));
        }
        Kind::Structures(schema) => {
            let count = random.usize(..4);
            write_length(count, 4, flexible, out);
            (0..count).for_each(|_| sample(schema, version, flexible, random, out));
        }
        Kind::Values(value) => {
            let count = random.usize(..4);
            write_length(count, 4, flexible, out);
            (0..count).for_each(|_| write_field(value, version, flexible, random, out));
        }
        Kind::Structure(schema) => sample(schema, version, flexible, random, out),
        Kind::Optional(schema) => match random.usize(..2) {
            0 => out.push(0xff),
            _ => {
                out.push(1);
                sample(schema, version, flexible, random, out);
            }
        },
    }
}
