//! Python packages: the list of available ones, and the resolution of a job's wheels.

pub(crate) mod wheels;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use sha2::{Digest, Sha256};
use shared::api::{PackageList, PackageView};
use shared::ids::Digest32;
use shared::job::Package;
use store::blobs::{BlobError, FileDraft};

use crate::api::extract::ApiClient;
use crate::api::packages::wheels::{Sent, Wheel, normalised};
use crate::app::App;
use crate::http::problem::ApiError;

/// Bytes of a wheel that are read at a time.
const BUFFER_BYTES: usize = 1 << 16;
/// Maximum packages named in an error.
const MAX_MISSING: usize = 20;

/// `GET /api/packages`
pub(crate) async fn list(
    State(app): State<App>,
    _: ApiClient,
) -> Result<Json<PackageList>, ApiError> {
    let wheels = read(&app).await?;
    let packages = wheels.into_iter().map(|(name, wheel)| PackageView {
        name,
        version: wheel.version,
    });
    Ok(Json(PackageList {
        packages: packages.collect(),
    }))
}

async fn read(app: &App) -> Result<BTreeMap<String, Wheel>, ApiError> {
    let directory = app.wheels.clone();
    let wheels = tokio::task::spawn_blocking(move || wheels::read_directory(&directory)).await;
    wheels.map_err(|_| ApiError::Internal)
}

/// A job's wheels by file name: the uploaded ones, and the server's own with their dependencies.
pub(super) async fn find(
    app: &App,
    client: &ApiClient,
    packages: &[Package],
) -> Result<BTreeMap<String, Digest32>, ApiError> {
    let mut found = BTreeMap::new();
    let (mut names, mut sent) = (Vec::new(), Vec::new());
    for package in packages {
        match package {
            Package::Named(name) => names.push(normalised(name)),
            Package::Stored(hash) => {
                if found.insert(format!("{hash}.whl"), *hash).is_none() {
                    sent.push(sent_wheel(app, client, *hash).await?);
                }
            }
        }
    }
    if names.is_empty() && sent.iter().all(|wheel| wheel.needs.is_empty()) {
        return Ok(found);
    }
    let wheels = read(app).await?;
    for (name, wheel) in with_needs(names, &sent, &wheels)? {
        found.insert(format!("{name}.whl"), keep(app, client, &wheel.path).await?);
    }
    Ok(found)
}

async fn sent_wheel(app: &App, client: &ApiClient, hash: Digest32) -> Result<Sent, ApiError> {
    let (storage, account) = (Arc::clone(&app.storage), client.account(app).await?);
    let read = move || Ok(wheels::sent(storage.open_file(hash)?));
    let wheel = app.storage.in_turn(&account, read).await?;
    wheel.map_err(|fault| ApiError::BadRequest(format!("packages: the file {hash} {fault}.")))
}

/// The wheels with these names, and with those that they and the ones that were sent need.
fn with_needs<'w>(
    names: Vec<String>,
    sent: &[Sent],
    wheels: &'w BTreeMap<String, Wheel>,
) -> Result<BTreeMap<String, &'w Wheel>, ApiError> {
    // What is needed under a condition may not be needed here.
    let needs_of = |name: &str, needs: &[(String, bool)]| -> Vec<(String, Option<String>)> {
        let needs = needs
            .iter()
            .filter(|(need, is_conditional)| !is_conditional || wheels.contains_key(need));
        let needs = needs.map(|(need, _)| (need.clone(), Some(name.to_owned())));
        needs.collect()
    };
    let mut found = BTreeMap::new();
    let mut missing = BTreeSet::new();
    let mut open: Vec<(String, Option<String>)> = names.into_iter().map(|it| (it, None)).collect();
    open.extend(sent.iter().flat_map(|it| needs_of(&it.name, &it.needs)));
    let sent: BTreeSet<&str> = sent.iter().map(|it| &*it.name).collect();
    while missing.len() < MAX_MISSING
        && let Some((name, needed_by)) = open.pop()
    {
        if sent.contains(&*name) {
            continue;
        }
        let Some(wheel) = wheels.get(&name) else {
            missing.insert(needed_by.map_or_else(
                || format!("'{name}'"),
                |by| format!("'{name}', which '{by}' needs"),
            ));
            continue;
        };
        if found.insert(name.clone(), wheel).is_none() {
            open.extend(needs_of(&name, &wheel.needs));
        }
    }
    if missing.is_empty() {
        return Ok(found);
    }
    let missing: Vec<String> = missing.into_iter().collect();
    let known: Vec<&str> = wheels.keys().map(String::as_str).collect();
    Err(ApiError::BadRequest(format!(
        "This server has no package {}; it has {}. Upload a wheel (--package FILE.whl, or POST /api/files and name \
         its hash), or ask the operator to put it in the 'wheels' directory of DATA_DIR.",
        missing.join(", "),
        if known.is_empty() {
            "none".into()
        } else {
            known.join(", ")
        }
    )))
}

/// A wheel of this server as a file of the client's, which the job then needs like any other.
async fn keep(app: &App, client: &ApiClient, wheel: &Path) -> Result<Digest32, ApiError> {
    let path = wheel.to_owned();
    let hash = tokio::task::spawn_blocking(move || hash_of(&path)).await;
    let hash = hash.map_err(|_| ApiError::Internal)?;
    let hash = hash.map_err(BlobError::from)?;
    if app.storage.use_file(hash, client.owner()).await?.is_some() {
        return Ok(hash);
    }
    let account = client.account(app).await?;
    let (storage, path) = (Arc::clone(&app.storage), wheel.to_owned());
    let draft = tokio::task::spawn_blocking(move || {
        let mut draft = FileDraft::new(&storage, account)?;
        io::copy(&mut File::open(path)?, &mut draft)?;
        Ok::<_, BlobError>(draft)
    });
    let draft = draft.await.map_err(|_| ApiError::Internal)??;
    // An operator may have replaced it in between.
    let hash = draft.stored().hash;
    let storage = Arc::clone(&app.storage);
    storage.add_file(draft, client.owner(), None).await?;
    Ok(hash)
}

fn hash_of(path: &Path) -> io::Result<Digest32> {
    let mut hasher = Sha256::new();
    let mut file = File::open(path)?;
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(Digest32::from_bytes(hasher.finalize().into())),
            read => hasher.update(&buffer[..read]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wheels(needs: &[(&str, &[(&str, bool)])]) -> BTreeMap<String, Wheel> {
        let wheel = |needs: &[(&str, bool)]| Wheel {
            path: "x.whl".into(),
            version: "1".into(),
            needs: needs
                .iter()
                .map(|(name, is_conditional)| ((*name).into(), *is_conditional))
                .collect(),
        };
        let wheels = needs.iter();
        wheels
            .map(|(name, needs)| ((*name).into(), wheel(needs)))
            .collect()
    }

    #[test]
    fn a_package_comes_with_what_it_needs_and_what_is_missing_is_named() {
        let wheels = wheels(&[
            ("pandas", &[("numpy", false), ("tzdata", true)]),
            ("numpy", &[]),
            ("broken", &[("gone", false)]),
        ]);
        let names = |asked: &str| {
            with_needs(vec![asked.into()], &[], &wheels)
                .map(|it| it.into_keys().collect::<Vec<_>>())
        };
        assert_eq!(names("pandas").unwrap(), ["numpy", "pandas"]);
        let Err(ApiError::BadRequest(refusal)) = names("broken") else {
            panic!("a refusal was expected");
        };
        let words = "no package 'gone', which 'broken' needs; it has broken, numpy";
        assert!(refusal.contains(words), "{refusal}");
        let sent = |name: &str, needs: &[&str]| Sent {
            name: name.into(),
            needs: needs.iter().map(|it| ((*it).into(), false)).collect(),
        };
        let of_sent = |sent: &[Sent]| {
            with_needs(vec![], sent, &wheels).map(|it| it.into_keys().collect::<Vec<_>>())
        };
        let [ours, core] = [sent("ours", &["core", "numpy"]), sent("core", &[])];
        assert_eq!(of_sent(&[ours.clone(), core]).unwrap(), ["numpy"]);
        let Err(ApiError::BadRequest(refusal)) = of_sent(&[ours]) else {
            panic!("a refusal was expected");
        };
        assert!(refusal.contains("'core', which 'ours' needs"), "{refusal}");
    }
}
