//! Random values of any type that can be deserialized. The type itself names its fields and variants, so a new one is
//! drawn without an edit here. A tagged, untagged or flattened type hides them, and fails until it is built by hand.
use std::any::type_name;
use std::collections::BTreeMap;

use serde::de::value::{Error, StrDeserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};
use serde_json::{Value, json};
use tidemark_protocol::creator::Creator;

use crate::support::random::Random;

/// Texts that a format could take for something else.
const TEXTS: [&str; 14] = [
    "orders",
    "",
    "0",
    "-1",
    "1e3",
    "null",
    "no",
    "~",
    " a: b #c ",
    "two\nlines\n",
    "\"'\\/",
    "é\u{1f30a}",
    "User:ANONYMOUS",
    "7d",
];

type Names = &'static [&'static str];

#[derive(Debug)]
pub struct Generator {
    pub random: Random,
    /// Whether no option, list or map stays empty.
    is_full: bool,
    /// The struct and field that is being drawn.
    place: (&'static str, &'static str),
    /// By enum, the variants that have not been drawn yet. They come first.
    undrawn: BTreeMap<&'static str, Vec<&'static str>>,
}

impl Generator {
    pub fn new() -> Self {
        Self {
            random: Random::seeded(0),
            is_full: true,
            place: ("", ""),
            undrawn: BTreeMap::new(),
        }
    }

    pub fn begin_round(&mut self, seed: u64) {
        (self.random, self.is_full) = (Random::seeded(seed), seed % 2 == 1);
    }

    pub fn any<T: DeserializeOwned>(&mut self) -> T {
        self.place = ("", "");
        T::deserialize(&mut *self)
            .unwrap_or_else(|error| panic!("{} at {:?}: {error}", type_name::<T>(), self.place))
    }

    pub fn assert_every_variant_was_drawn(&self) {
        assert!(self.undrawn.values().all(Vec::is_empty), "{:?}", self.undrawn);
    }

    fn is_filled(&mut self) -> bool {
        self.is_full || self.random.one_in(2)
    }

    fn some_items(&mut self) -> Items<'_> {
        let count = usize::from(self.is_filled()) * (1 + self.random.index(2));
        self.items(count)
    }

    fn items(&mut self, count: usize) -> Items<'_> {
        Items {
            places: vec![self.place; count],
            is_struct: false,
            generator: self,
        }
    }

    fn text(&mut self) -> &'static str {
        self.random.pick(match self.place {
            ("Condition", "status") => &["True", "False", "Unknown"],
            ("Condition", "reason") => &["Applied", "SlowReader"],
            (_, "since" | "until" | "blockedUntil" | "lastTransitionTime" | "lastAppliedTime") => {
                &["2026-01-02T03:04:05Z"]
            }
            // Base64.
            ("ClassicMemberSnapshot", "protocols" | "assignment") => &["", "AP8=", "AAEC"],
            _ => &TEXTS,
        })
    }

    /// The value of a field whose type does not say what it takes.
    fn free_form(&mut self, visitor: &str) -> Option<Value> {
        let choices = match self.place {
            (_, "madeBy" | "creator") => {
                let address = |text: &str| Creator::Address(text.parse().unwrap());
                let all = [
                    address("192.0.2.1"),
                    address("2001:db8::"),
                    Creator::Principal("User:a".to_owned()),
                ];
                Vec::from(all.map(|creator| match creator {
                    Creator::Address(_) | Creator::Principal(_) => json!(creator),
                }))
            }
            ("PendingDeletion", "readers") => {
                vec![json!(self.any::<tidemark_core::contract::ReadersPolicy>())]
            }
            ("PendingDeletion", "remembered") => {
                vec![json!(self.any::<tidemark_core::remembered::Remembered>())]
            }
            _ if visitor.contains("serde_json::value") => {
                vec![json!(self.text()), json!(-1), json!(0.5), json!(true)]
            }
            _ => return None,
        };
        Some(choices[self.random.index(choices.len())].clone())
    }
}

macro_rules! integers {
    ($($method:ident $visit:ident $type:ty,)+) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let least = if self.place.0 == "Condition" { 0 } else { <$type>::MIN };
            let choices = [1, 100, <$type>::MAX, least, 0];
            visitor.$visit(self.random.pick(&choices[..if self.is_full { 3 } else { 5 }]))
        }
    )+};
}

impl<'de> Deserializer<'de> for &mut Generator {
    type Error = Error;

    integers! {
        deserialize_i8 visit_i8 i8, deserialize_i16 visit_i16 i16,
        deserialize_i32 visit_i32 i32, deserialize_i64 visit_i64 i64,
        deserialize_u8 visit_u8 u8, deserialize_u16 visit_u16 u16,
        deserialize_u32 visit_u32 u32, deserialize_u64 visit_u64 u64,
    }

    serde::forward_to_deserialize_any! { f32 f64 char byte_buf unit unit_struct tuple_struct identifier ignored_any }

    /// So that a UUID asks for bytes.
    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let value = self.free_form(type_name::<V>());
        let value = value.ok_or_else(|| Error::custom("this type has to be built by hand"))?;
        value.deserialize_any(visitor).map_err(Error::custom)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.is_filled())
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str(self.text())
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str(self.text())
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bytes(&self.random.bytes(16))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.is_filled() {
            true => visitor.visit_some(self),
            false => visitor.visit_none(),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.place {
            // Read from earlier releases, and never written.
            (_, "readLast") => visitor.visit_seq(self.items(0)),
            _ => visitor.visit_seq(self.some_items()),
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.items(count))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(self.some_items())
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_map(Items {
            generator: self,
            places: fields.iter().map(|field| (name, *field)).collect(),
            is_struct: true,
        })
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let undrawn = self
            .undrawn
            .entry(type_name::<V::Value>())
            .or_insert_with(|| variants.to_vec());
        self.place = (name, undrawn.pop().unwrap_or_else(|| self.random.pick(variants)));
        visitor.visit_enum(self)
    }
}

/// What is left of a list, a map or a struct.
struct Items<'a> {
    generator: &'a mut Generator,
    places: Vec<(&'static str, &'static str)>,
    is_struct: bool,
}

impl<'de> SeqAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        self.next_key_seed(seed)
    }
}

impl<'de> MapAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        let Some(place) = self.places.pop() else {
            return Ok(None);
        };
        self.generator.place = place;
        match self.is_struct {
            true => seed.deserialize(StrDeserializer::new(place.1)).map(Some),
            false => seed.deserialize(&mut *self.generator).map(Some),
        }
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(&mut *self.generator)
    }
}

impl<'de> EnumAccess<'de> for &mut Generator {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((
            seed.deserialize(StrDeserializer::<Error>::new(self.place.1))?,
            self,
        ))
    }
}

impl<'de> VariantAccess<'de> for &mut Generator {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(count, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Error> {
        let variant = self.place.1;
        self.deserialize_struct(variant, fields, visitor)
    }
}
