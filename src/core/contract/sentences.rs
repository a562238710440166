//! The form of the tables of warnings and of remedies.

/// Defines a typed sentence from rows of `Name { operands } => text;`, and the kind by which the JSON names it.
macro_rules! sentences {
    (
        $(#[$doc:meta])+ $name:ident, $(#[$kind_doc:meta])+ $kind:ident:
        $($variant:ident $({ $($operand:ident: $type:ty),+ })? => $text:expr;)+
    ) => {
        $(#[$doc])+
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum $name {
            $($variant $({ $($operand: $type),+ })?,)+
            /// The sentence of a single command or controller, by which nothing decides.
            Other(String),
        }

        $(#[$kind_doc])+
        #[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
        pub enum $kind {
            $($variant,)+
            #[serde(other)]
            Other,
        }

        impl $name {
            pub fn kind(&self) -> $kind {
                match self {
                    $(Self::$variant { .. } => $kind::$variant,)+
                    Self::Other(_) => $kind::Other,
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                match self.clone() {
                    $(Self::$variant $({ $($operand),+ })? => std::fmt::Display::fmt(&$text, formatter),)+
                    Self::Other(sentence) => formatter.write_str(&sentence),
                }
            }
        }

        impl From<String> for $name {
            fn from(sentence: String) -> Self {
                Self::Other(sentence)
            }
        }
    };
}

pub(super) use sentences;
