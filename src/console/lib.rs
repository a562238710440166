//! The console: pages that show segments, readers and what a change would delete.
//!
//! It is read-only: topics are changed in Git, and it reaches a storage only through
//! [`InspectStorage`](tidemark_core::storage::inspect::InspectStorage). The [`sandbox`] acts on its own engine.
//!
//! | part | what it does |
//! |---|---|
//! | [`serve`], `handlers`, [`access`], `live`, `assets` | HTTP: routes, their answers, who may read, notifications, static files |
//! | `load`, `kept` | fetch the survey that the commands print, and keep it for an outage |
//! | [`manifests`], [`statuses`] | a directory of manifests, and the Topics that are not ready |
//! | `pages` | pure: observations in, HTML out |
//! | `address`, `precision`, `stops`, `storage_view`, `timeline`, `topic_view`, `what_if` | pure: links, bounds, what pages are made from, coordinates, the what-if question |
//!
//! Every figure is in the page as text. `assets/console.js` only adds live updates, sliders and keys.
pub mod access;
mod address;
mod assets;
mod content;
mod handlers;
mod kept;
mod live;
mod load;
pub mod manifests;
pub mod network;
mod pages;
mod precision;
pub mod sandbox;
pub mod serve;
pub mod statuses;
mod stops;
mod storage_view;
mod timeline;
mod topic_view;
mod what_if;
