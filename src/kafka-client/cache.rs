//! State that the callers of a client share for as long as the client lives.
use std::any::Any;
use std::sync::OnceLock;

/// One value, of a type that the client does not know.
#[derive(Debug, Default)]
pub struct Cache(OnceLock<Box<dyn Any + Send + Sync>>);

impl Cache {
    /// The value, which the first call creates. `None` if that call named another type.
    pub fn get_or_default<T: Any + Default + Send + Sync>(&self) -> Option<&T> {
        self.0.get_or_init(|| Box::<T>::default()).downcast_ref()
    }
}
