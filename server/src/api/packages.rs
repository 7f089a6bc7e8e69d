//! Python packages: the list of available ones, and the resolution of a job's wheels.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use futures_util::future::try_join_all;
use http_api::PackageList;
use http_api::validation::{Found, Package};
use sdk::FileDigest;
use shared::ids::Digest32;
use store::blobs::{BlobError, FileDraft, ReadableFile, ReadableFiles, Reader};

use crate::api::extract::ApiClient;
use crate::app::App;
use crate::http::problem::ApiError;
use crate::packages::catalog::{Catalog, Source, Wheel};
use crate::packages::requirement::Requirement;
use crate::packages::wheels::{self, Metadata};

/// Well below the length of the database's write queue.
const WHEELS_AT_ONCE: usize = 32;

/// `GET /api/packages`
pub(crate) async fn list(
    State(app): State<App>,
    _: ApiClient,
) -> Result<Json<PackageList>, ApiError> {
    let packages = scan(&app).await?.views();
    Ok(Json(PackageList { packages }))
}

async fn scan(app: &App) -> Result<Arc<Catalog>, ApiError> {
    let directory = Arc::clone(&app.packages.directory);
    let catalog = tokio::task::spawn_blocking(move || directory.scan()).await;
    catalog.map_err(|_| ApiError::Internal)
}

/// Adds a job's wheels to `found`: the uploaded ones, and the server's own with their dependencies. The
/// latter are also added to `files`.
pub(super) async fn find(
    app: &App,
    client: &ApiClient,
    packages: &[Package],
    found: &mut Found,
    files: &mut ReadableFiles,
) -> Result<(), ApiError> {
    let (mut requirements, mut hashes) = (Vec::new(), BTreeSet::new());
    for package in packages {
        match package {
            Package::Named(text) => {
                requirements.extend(Requirement::parse(text).map_err(ApiError::BadRequest)?)
            }
            Package::Stored(hash) => hashes.extend([*hash]),
        }
    }
    let mut uploaded = Vec::new();
    for hash in hashes {
        uploaded.push(uploaded_wheel(app, client, files.get(hash)?.clone()).await?);
        found.packages.insert(format!("{hash}.whl"), hash);
    }
    if requirements.is_empty() && uploaded.iter().all(|wheel| wheel.needs.is_empty()) {
        return Ok(());
    }
    let catalog = match app.packages.directory.recent() {
        Some(catalog) => catalog,
        None => scan(app).await?,
    };
    let wheels = catalog.resolve(&requirements, &uploaded);
    let wheels = Vec::from_iter(wheels.map_err(ApiError::BadRequest)?.into_values().cloned());
    // Concurrent lookups share one commit.
    for wheels in wheels.chunks(WHEELS_AT_ONCE) {
        let stored = try_join_all(wheels.iter().map(|wheel| store_for(app, client, wheel))).await?;
        for (wheel, file) in wheels.iter().zip(stored) {
            found
                .packages
                .insert(format!("{}.whl", wheel.metadata.name), file.hash());
            files.insert(file);
        }
    }
    Ok(())
}

async fn uploaded_wheel(
    app: &App,
    client: &ApiClient,
    file: ReadableFile,
) -> Result<Arc<Metadata>, ApiError> {
    let hash = file.hash();
    if let Some(wheel) = app.packages.uploaded(hash) {
        return Ok(wheel);
    }
    let account = client.account(app).await?;
    let read = move || Ok(wheels::usable(file.open()?));
    let wheel = app.storage.run_parser(&account, read).await?;
    let wheel = wheel
        .map_err(|reason| ApiError::BadRequest(format!("packages: the file {hash} {reason}.")))?;
    let wheel = Arc::new(wheel);
    app.packages.remember_uploaded(hash, Arc::clone(&wheel));
    Ok(wheel)
}

/// Stores one of the server's wheels as a file of the client, so that the job references it like any other file.
async fn store_for(app: &App, client: &ApiClient, wheel: &Wheel) -> Result<ReadableFile, ApiError> {
    let reader = Reader::NewJob(client.owner());
    let published = hash_of(wheel).await?;
    let edited = app.packages.editor.edited(published, path_of(app, wheel));
    let edited = edited.await?;
    let hash = edited.as_ref().map_or(published, |it| it.hash);
    if let Some(file) = app.storage.file(hash, &reader).await? {
        return Ok(file);
    }
    let path = path_of(app, wheel).await?;
    let (storage, account) = (Arc::clone(&app.storage), client.account(app).await?);
    let copy = move || {
        let mut draft = FileDraft::new(&storage, account)?;
        match edited {
            Some(edited) => edited.copy_to(&mut draft)?,
            None => io::copy(&mut File::open(path)?, &mut draft)?,
        };
        Ok::<_, BlobError>(draft)
    };
    let draft = tokio::task::spawn_blocking(copy).await;
    let draft = draft.map_err(|_| ApiError::Internal)??;
    let (stored, _) = Arc::clone(&app.storage)
        .add_file(draft, client.owner(), None)
        .await?;
    let file = app.storage.file(stored.hash, &reader).await?;
    file.ok_or_else(|| ApiError::MissingFiles(vec![stored.hash]))
}

async fn hash_of(wheel: &Wheel) -> Result<Digest32, ApiError> {
    let (path, known) = match &wheel.source {
        Source::Lock { hash, .. } => return Ok(*hash),
        Source::Directory { path, hash } => (path.clone(), hash),
    };
    if let Some(hash) = known.get() {
        return Ok(*hash);
    }
    let digest = tokio::task::spawn_blocking(move || FileDigest::of(File::open(path)?)).await;
    let digest = digest.map_err(|_| ApiError::Internal)?;
    let hash = digest.map_err(BlobError::from)?.hash;
    Ok(*known.get_or_init(|| hash))
}

async fn path_of(app: &App, wheel: &Wheel) -> Result<PathBuf, ApiError> {
    let (file_name, hash) = match &wheel.source {
        Source::Directory { path, .. } => return Ok(path.clone()),
        Source::Lock { file_name, hash } => (file_name, *hash),
    };
    let mirror = app.packages.mirror.as_ref().ok_or(ApiError::Internal)?;
    // Not a 5xx status, which clients retry without showing the cause.
    mirror.fetch(file_name, hash).await.map_err(|error| {
        let name = &wheel.metadata.name;
        tracing::warn!(package = %name, "cannot download a Python package: {error:#}");
        ApiError::BadRequest(format!(
            "The server cannot download the package '{name}' from {error:#}. Try again, or ask the operator to check \
             PYTHON_PACKAGES_URL or to put the wheel in the 'wheels' directory of DATA_DIR."
        ))
    })
}
