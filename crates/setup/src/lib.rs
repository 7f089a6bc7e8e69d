//! Helpers for setting up a server and inviting devices: secrets, their file and their words, QR codes, and the kinds
//! of network. No page depends on this crate.

pub mod env_file;
pub mod mnemonic;
pub mod network;
pub mod qr;
pub mod secrets;
