//! Proxy discovery: the proxy named in the options, or else the one that listens on port 443 or 80.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

use super::caddy::{Caddy, DEFAULT_CONFIG};
use super::container::Container;
use super::nginx::Nginx;
use super::owners::Owner;
use super::{Mode, OTHER_PROXY, Proxy, Wanted};
use crate::proxy::location::ProxyLocation;

/// The web ports, in order of preference.
const PORTS: [u16; 2] = [443, 80];

/// Finds the running proxy to configure.
///
/// # Errors
/// If it is unsupported, or none of the requested kind runs.
pub(super) fn find(wanted: &Wanted) -> Result<Option<Box<dyn Proxy>>> {
    match (wanted.mode, &wanted.docker_container) {
        (Mode::None, _) => Ok(None),
        (Mode::Auto | Mode::DockerProxy, Some(name)) => {
            contained(Container::named(name)?).map(Some)
        }
        (Mode::Auto, None) => of_ports().map(Some),
        (Mode::DockerProxy, None) => {
            let container = publishing(Container::all()?).context(
                "no container publishes port 443 or 80: name the proxy's container with --docker-proxy-container",
            )?;
            contained(container).map(Some)
        }
        (Mode::HostNginx, _) => on_host("nginx").map(Some),
        (Mode::HostCaddy, _) => on_host("caddy").map(Some),
    }
}

/// Lists every proxy that an earlier run could have configured, running or not.
pub(super) fn all(wanted: &Wanted) -> Result<Vec<Box<dyn Proxy>>> {
    let owners = Owner::all()?;
    let mut all: Vec<Box<dyn Proxy>> = owners
        .iter()
        .filter_map(|it| host_proxy(it)?.ok())
        .collect();
    let runs = |name: &str| {
        owners
            .iter()
            .any(|it| it.name == name && it.container.is_none())
    };
    let nginx = Nginx::installed(ProxyLocation::Host(None));
    if !runs("nginx") && nginx.version().is_ok() {
        all.push(Box::new(nginx));
    }
    if !runs("caddy") && Path::new(DEFAULT_CONFIG).exists() {
        all.push(Box::new(Caddy::installed(ProxyLocation::Host(None))));
    }
    let could_be = |container: &Container| {
        container.is_in_host_network()
            || PORTS.iter().any(|port| container.publishes(*port))
            || wanted.docker_container.as_deref() == Some(container.name())
    };
    let containers = Container::all()?.into_iter().filter(could_be);
    all.extend(containers.filter_map(|it| contained(it).ok()));
    Ok(all)
}

/// Finds the listening host process with this name, preferring one on port 443 or 80.
fn on_host(name: &str) -> Result<Box<dyn Proxy>> {
    let owners = Owner::all()?.into_iter();
    let port_rank = |owner: &Owner| PORTS.iter().position(|port| owner.listens_on(*port));
    owners
        .filter(|owner| owner.name == name)
        .min_by_key(|owner| port_rank(owner).unwrap_or(PORTS.len()))
        .and_then(|owner| host_proxy(&owner))
        .with_context(|| {
            format!("no {name} listens on this machine: start it, or choose another --proxy-mode")
        })?
}

/// Finds the proxy on port 443 or 80. If several processes share a port on different addresses, prefers a supported
/// one.
fn of_ports() -> Result<Box<dyn Proxy>> {
    let owners = Owner::all()?;
    for port in PORTS {
        let here = || owners.iter().filter(|owner| owner.listens_on(port));
        if let Some(proxy) = here().find_map(host_proxy) {
            return proxy;
        }
        let Some(first) = here().next() else {
            continue;
        };
        let container = match here().find_map(|owner| owner.container.as_deref()) {
            Some(id) => Some(Container::named(id)?),
            None => Container::all()?.into_iter().find(|it| it.publishes(port)),
        };
        let Some(container) = container else {
            bail!(
                "{} (process {}) listens on port {port}, and is neither nginx nor Caddy: {OTHER_PROXY}",
                first.name,
                first.pid
            );
        };
        return contained(container);
    }
    // Without docker-proxy, the kernel forwards published ports and no process listens on them.
    let container = publishing(Container::all()?).context(
        "nothing listens on port 443 or 80: start nginx or Caddy, or its container, and run this again. For another \
         web server, use --proxy-mode none and configure it by hand",
    )?;
    contained(container)
}

/// Returns `None` if the process runs in a container, or is neither nginx nor Caddy.
fn host_proxy(owner: &Owner) -> Option<Result<Box<dyn Proxy>>> {
    match &*owner.name {
        _ if owner.container.is_some() => None,
        "nginx" => Some(Ok(Box::new(Nginx::running(owner)))),
        "caddy" => Some(Caddy::running(owner).map(|caddy| Box::new(caddy) as Box<dyn Proxy>)),
        _ => None,
    }
}

fn publishing(all: Vec<Container>) -> Option<Container> {
    let port_rank = |it: &Container| PORTS.iter().position(|port| it.publishes(*port));
    let publishing = all.into_iter().filter(|it| port_rank(it).is_some());
    publishing.min_by_key(port_rank)
}

/// Detects a container's web server by running its binary, because the image can have any name.
fn contained(container: Container) -> Result<Box<dyn Proxy>> {
    let location = ProxyLocation::Container(Box::new(container.clone()));
    if location.run(&["caddy", "version"]).succeeds() {
        return Ok(Box::new(Caddy::contained(container)?));
    }
    ensure!(
        location.run(&["nginx", "-v"]).succeeds(),
        "the container {} has neither nginx nor Caddy in it: {OTHER_PROXY}",
        container.name()
    );
    Ok(Box::new(Nginx::installed(location)))
}
