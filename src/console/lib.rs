//! The console: pages that show segments, readers and what a change would delete.
//!
//! It is read-only: topics are changed in Git, and it reaches a storage only through
//! [`InspectStorage`](tidemark_core::storage::inspect::InspectStorage). The [`sandbox`] acts on its own engine.
//!
//! | part | what it does |
//! |---|---|
//! | [`serve`], [`access`], `live`, `assets` | HTTP: routes, who may read, notifications, static files |
//! | `load` | fetches what a page shows, and no more |
//! | [`manifests`], [`topic_states`] | a directory of manifests, and which of them are not applied |
//! | `pages` | pure: observations in, HTML out |
//! | `address`, `precision`, `stops`, `timeline`, `topic_view`, `what_if` | pure: links, bounds, coordinates, the what-if question |
//!
//! Every figure is in the page as text. `assets/console.js` only adds live updates, sliders and keys.
pub mod access;
mod address;
mod assets;
mod live;
mod load;
pub mod manifests;
pub mod network;
mod pages;
mod precision;
pub mod sandbox;
pub mod serve;
mod stops;
mod timeline;
pub mod topic_states;
mod topic_view;
mod what_if;
