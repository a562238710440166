//! The forms that only Linux has.
mod files;
mod process;
mod sandbox;
mod sockets;

pub use files::{
    TELLS_EACH_DESCRIPTOR, TO_TRAVERSE, for_each_entry, open_without_links, page_cache_id, rename_new,
    start_writeback, stat_without_links,
};
pub use process::{WANTED_OPEN_FILES, boot_id_and_uptime, memory_limit, memory_use, open_descriptors};
pub use sandbox::{CAN_CONFINE, confine_thread};
pub use sockets::{send, send_file, set_delivery_timeout};
