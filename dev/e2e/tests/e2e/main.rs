//! End-to-end tests: the real server binary, real browser tabs and the real client.
//!
//! One test binary, so that it is linked once. Every test starts and stops what it needs.

#![allow(clippy::unwrap_used, reason = "the helpers of tests, too")]

mod abuse;
mod accessibility;
mod asleep;
mod bad_frames;
mod bad_jobs;
mod battery;
mod bench;
mod browser;
mod cable;
mod canary;
mod cancelled;
mod client_file;
mod client_page;
mod clients;
mod cluster;
mod command_line;
mod compilers;
mod contract_client;
mod controls;
mod crash;
mod dashboard;
mod described;
mod doctor;
mod editor;
mod endurance;
mod error_pages;
mod examples;
mod first_use;
mod gallery;
mod hostile_server;
mod hostile_text;
mod instances;
mod invites;
mod keyboard;
mod languages;
mod layers;
mod liars;
mod map;
mod nodes;
mod odd_devices;
mod optimised;
mod outputs;
mod pi;
mod pictures;
mod plain_pages;
mod politeness;
mod programs;
mod projects;
mod python_packages;
mod quiet;
mod refusals;
mod restart;
mod scripts;
mod secrets;
mod sessions;
mod settings;
mod spinning;
mod translated;
mod trusted_types;
mod tutorial;
mod views;
mod webcrypto;
