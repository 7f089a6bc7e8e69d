//! nginx support: reads the files that nginx itself lists, and adds the server's location to them.
//!
//! See `nginx/syntax` for parsing, `nginx/sites` for server block selection and `nginx/location` for the generated
//! location.

mod location;
mod sites;
mod syntax;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use self::sites::{Files, ServingSite, serving_sites};
use super::host::reachable;
use super::owners::{self, Owner};
use super::{Edits, Mode, Plan, Proxy, Wanted, changed};
use crate::command::Run;
use crate::proxy::location::ProxyLocation;

/// Title of an nginx process that accepts connections. One that is shutting down has a longer title.
const WORKER: &str = "nginx: worker process";
/// Timeout for the old configuration's processes to stop accepting; nginx reloads asynchronously.
const TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A `worker_connections` value that needs no warning.
const ENOUGH_CONNECTIONS: u32 = 4_000;

/// The prefix that introduces each file in the output of `nginx -T`.
const FILE_MARK: &str = "# configuration file ";

/// An nginx, running or not.
#[derive(Debug, Clone)]
pub(super) struct Nginx {
    proxy_location: ProxyLocation,
    /// The program, with the arguments that select its configuration.
    words: Vec<String>,
}

impl Nginx {
    /// Returns the nginx in `PATH`.
    pub(super) fn installed(proxy_location: ProxyLocation) -> Self {
        Self {
            proxy_location,
            words: vec!["nginx".into()],
        }
    }

    /// Describes an nginx that runs on this machine.
    pub(super) fn running(owner: &Owner) -> Self {
        let program = owner.program.as_deref().unwrap_or(Path::new("nginx"));
        let title = owner.words.join(" ");
        let mut words = vec![program.to_string_lossy().into_owned()];
        words.extend(named_files(title.split_whitespace()));
        Self {
            proxy_location: ProxyLocation::Host(Some(Box::new(owner.clone()))),
            words,
        }
    }

    fn run(&self, arguments: &[&str]) -> Run {
        self.proxy_location.run(&self.words).args(arguments)
    }

    /// Reads all configuration files, keyed by the paths that nginx uses.
    fn configuration(&self) -> Result<Configuration> {
        let dump = self.run(&["-T"]).output().context(
            "nginx rejects its current configuration: fix that first; nothing was changed",
        )?;
        let files: Vec<PathBuf> = dump
            .stdout
            .lines()
            .filter_map(|line| line.strip_circumfix(FILE_MARK, ':'))
            .map(PathBuf::from)
            .collect();
        let main = files.first().context("`nginx -T` names no files")?.clone();
        let aliases = self.aliases(&files);
        let texts = files
            .into_iter()
            .map(|file| self.proxy_location.read(&file).map(|text| (file, text)))
            .collect::<Result<_>>()?;
        Ok(Configuration {
            main,
            texts,
            aliases,
        })
    }

    /// Maps each further path of the same file, such as a symlink, to the file's first path.
    fn aliases(&self, files: &[PathBuf]) -> BTreeMap<PathBuf, PathBuf> {
        let mut first_names = BTreeMap::new();
        let with_first = files.iter().map(|file| {
            let first = first_names
                .entry(self.proxy_location.real(file))
                .or_insert(file);
            (file.clone(), first.clone())
        });
        with_first.filter(|(file, first)| file != first).collect()
    }
}

impl Proxy for Nginx {
    fn proxy_location(&self) -> &ProxyLocation {
        &self.proxy_location
    }

    fn host_mode(&self) -> Mode {
        Mode::HostNginx
    }

    fn version(&self) -> Result<String> {
        let banner = self.run(&["-v"]).output()?.stderr;
        let version = banner.trim().rsplit('/').next().unwrap_or_default();
        Ok(format!("nginx {version}"))
    }

    fn check(&self) -> Run {
        self.run(&["-t"])
    }

    fn reload(&self) -> Run {
        self.run(&["-s", "reload"])
    }

    /// Reloads, then waits for nginx's old worker processes, which briefly keep accepting connections.
    fn activate(&self, reload: &mut dyn FnMut() -> Result<()>) -> Result<()> {
        let Some(program) = self.proxy_location.process() else {
            return reload();
        };
        let before = owners::workers(program, WORKER);
        reload()?;
        let start = Instant::now();
        let is_old = |pid: &i32| before.contains(pid);
        while owners::workers(program, WORKER).iter().any(is_old) && start.elapsed() < TIMEOUT {
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn texts(&self) -> Result<Edits> {
        let all = self.configuration()?;
        Ok(all.once(all.texts.clone()))
    }

    fn plan(&self, wanted: &Wanted, upstream: SocketAddr) -> Result<Plan> {
        let before = self.configuration()?;
        let mut texts = wanted.remove_from_files(&before.texts)?;
        let files = Files::new(before.main.clone(), &texts);
        let all = files.sites();
        let chosen = choose(&all, wanted)?;
        let mut offsets: BTreeMap<&PathBuf, BTreeSet<usize>> = BTreeMap::new();
        for it in &chosen {
            let file = &it.site.file;
            offsets
                .entry(before.aliases.get(file).unwrap_or(file))
                .or_default()
                .insert(it.site.start);
        }
        let lines = location::lines(&wanted.base_path, reachable(upstream));
        for (file, starts) in offsets {
            let starts: Vec<usize> = starts.into_iter().collect();
            let text = wanted.mark().insert_into(&texts[file], &starts, &lines);
            texts.insert(file.clone(), text);
        }
        let first = chosen[0];
        Ok(Plan {
            is_there: wanted.has_lines_in(&before.texts[&first.site.file]),
            edits: changed(&before.texts, before.once(texts)),
            file: first.site.file.clone(),
            address: self.proxy_location.reached_at(first.listen.address),
            is_tls: first.listen.is_tls,
            other_names: other_names(&chosen, &wanted.domain),
            notes: notes(files.worker_connections()),
        })
    }
}

struct Configuration {
    main: PathBuf,
    texts: Edits,
    /// Each further path of a file, mapped to its first path.
    aliases: BTreeMap<PathBuf, PathBuf>,
}

impl Configuration {
    /// Drops aliases, so that each file is edited only once.
    fn once(&self, mut texts: Edits) -> Edits {
        texts.retain(|file, _| !self.aliases.contains_key(file));
        texts
    }
}

/// Extracts the `-c` and `-p` arguments from an nginx process title. The title has no quoting, so paths with spaces are
/// cut short.
fn named_files<'a>(title: impl Iterator<Item = &'a str>) -> Vec<String> {
    let words: Vec<&str> = title.collect();
    let pairs = words.windows(2);
    pairs
        .filter(|pair| matches!(pair[0], "-c" | "-p"))
        .flat_map(|pair| pair.iter().map(|word| (*word).to_owned()))
        .collect()
}

/// Returns a warning if `worker_connections` is too low for many workers.
fn notes(connections: u32) -> Vec<String> {
    if connections >= ENOUGH_CONNECTIONS {
        return Vec::new();
    }
    vec![format!(
        "each nginx process can serve at most {} workers: worker_connections is {connections}, and a worker uses \
         two. Raise it in nginx.conf, together with worker_rlimit_nofile",
        connections / 2
    )]
}

/// Returns the blocks' other server names. A location applies to all names of its block.
fn other_names(chosen: &[ServingSite<'_>], domain: &str) -> Vec<String> {
    let names = chosen.iter().flat_map(|it| it.site.other_names(domain));
    let names: BTreeSet<String> = names.map(Into::into).collect();
    names.into_iter().collect()
}

/// Chooses the server blocks to edit. Fails if there is none, or the path is taken.
fn choose<'a>(all: &'a [sites::Site], wanted: &Wanted) -> Result<Vec<ServingSite<'a>>> {
    let Wanted {
        domain, base_path, ..
    } = wanted;
    let chosen = match &wanted.nginx_site_conf {
        Some(file) => sites::of_file(all, domain, file),
        None => serving_sites(all, domain),
    };
    let Some(first) = chosen.first() else {
        match &wanted.nginx_site_conf {
            Some(file) => bail!(
                "nginx reads no server block from --nginx-site-conf {}: name a file that it includes (nginx -T \
                 lists them)",
                file.display()
            ),
            None => bail!(
                "nginx has no server block for {domain}: add one with `server_name {domain};`, or name the file \
                 that has it with --nginx-site-conf"
            ),
        }
    };
    let position = format!("{}:{}", first.site.file.display(), first.site.line);
    if let Some(why) = &first.site.rejected_by {
        bail!(
            "cannot add a location to the site of {domain} ({position}): `{why}` answers every request to it. Use the \
             --domain that it redirects to"
        );
    }
    for it in &chosen {
        let taken = it.site.taken(base_path);
        ensure!(
            taken.is_none(),
            "{domain}{base_path}/ is taken by `{}`: choose another --base-path, or remove that first",
            taken.unwrap_or_default()
        );
    }
    Ok(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_arguments_are_read_from_process_title() {
        let title =
            "nginx: master process /usr/sbin/nginx -g daemon on; -c /srv/nginx.conf -p /srv";
        let words = named_files(title.split_whitespace());
        assert_eq!(words, ["-c", "/srv/nginx.conf", "-p", "/srv"]);
    }
}
