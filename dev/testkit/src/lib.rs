//! Harness for black-box tests and benchmarks: the real server as a process, its HTTP API, and real browser
//! tabs.
//!
//! It starts, drives and stops processes from outside. It holds no product code and leaves assertions to the
//! tests. Dropping a handle kills the whole process group behind it.

mod address;
pub mod api;
mod bidi;
pub mod booted;
pub mod browser;
mod cdp;
mod chromium;
mod connection;
pub mod console;
mod firefox;
pub mod kernels;
pub mod machine;
pub mod native_worker;
pub mod package_mirror;
pub mod page;
pub mod pebble;
pub mod ports;
pub mod postgres;
pub mod process;
pub mod process_stat;
mod qt;
mod requests;
pub mod secrets;
pub mod server;
mod small_disk;
mod webdriver;
mod webkit;
pub mod worker_tab;

pub use api::ApiClient;
pub use booted::BootedMachine;
pub use browser::Browser;
pub use devenv::{BrowserKind, artifacts};
pub use package_mirror::PackageMirror;
pub use page::Page;
pub use secrets::Secrets;
pub use server::{Ended, ServerProcess, ServerSetup};
pub use small_disk::SmallDisk;
pub use worker_tab::WorkerTab;
