//! The page that lists all third-party packages and their licences. It needs no script.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use third_party::{Artifact, Package};

/// The page's file name, and the placeholder in it for the rendered list.
pub(crate) const PAGE: &str = "licences.html";
pub(crate) const MARK: &str = "__CONTENT__";

type Filter = fn(&Package) -> bool;

/// The sections of the page: title, description, and the filter for their packages.
const SECTIONS: [(&str, &str, Filter); 3] = [
    (
        "Programs",
        "Built into the server, its pages, or the <code>cluster</code> command.",
        |it| !is_in(it, Artifact::Editor) && !is_in(it, Artifact::Python),
    ),
    (
        "Editor",
        "Bundled into the dashboard's code editor.",
        |it| is_in(it, Artifact::Editor),
    ),
    ("Python", "Loaded by devices to run Python jobs.", |it| {
        is_in(it, Artifact::Python)
    }),
];

fn is_in(package: &Package, artifact: Artifact) -> bool {
    package.artifacts.contains(&artifact)
}

pub(crate) fn render(root: &Path) -> Result<String> {
    Ok(page(&third_party::all(root)?))
}

fn page(packages: &[Package]) -> String {
    let mut html = String::from(
        "<nav id=\"contents\" aria-label=\"Sections\"><h2><a href=\"licences#Cluster\">Cluster</a></h2>",
    );
    for (title, ..) in SECTIONS {
        html.push_str(&format!(
            "<h2><a href=\"licences#{title}\">{title}</a></h2>"
        ));
    }
    let own = escaped(include_str!("../../../LICENSE"));
    let count = packages.len();
    html.push_str(&format!(
            "</nav><div id=\"routes\"><section id=\"Cluster\"><h2>Cluster</h2>\
             <p>Cluster is free software. It contains {count} third-party packages, listed below with their licences.</p>\
             <details class=\"route\"><summary><b>Cluster</b> <span>MIT</span></summary>\
             <div id=\"MIT\"><pre>{own}</pre></div></details></section>"
        ));
    let mut shown = BTreeMap::new();
    for (title, description, belongs) in SECTIONS {
        html.push_str(&format!(
            "<section id=\"{title}\"><h2>{title}</h2><p class=\"hint\">{description}</p>"
        ));
        for package in packages.iter().filter(|package| belongs(package)) {
            entry(&mut html, package, &mut shown);
        }
        html.push_str("</section>");
    }
    html.push_str("</div>");
    html
}

/// Renders one package. `shown` maps the licence texts already on the page to their anchors.
fn entry<'p>(html: &mut String, package: &'p Package, shown: &mut BTreeMap<&'p str, String>) {
    let [name, version, licence, source] = [
        &package.name,
        &package.version,
        &package.licence,
        &package.source,
    ]
    .map(|text| escaped(text));
    html.push_str(&format!(
            "<details class=\"route\"><summary><b>{name} <small>{version}</small></b> <span>{licence}</span></summary><div>"
        ));
    if !source.is_empty() {
        html.push_str(&format!(
            "<p><a href=\"{source}\" rel=\"noreferrer\">{source}</a></p>"
        ));
    }
    for text in &package.notices {
        // Most packages use the MIT licence, whose text is printed once at the top.
        if let Some(notice) = without_mit(text) {
            let notice = escaped(notice);
            html.push_str(&format!(
                "<pre>{notice}</pre><p>Under the <a href=\"licences#MIT\">MIT licence</a>.</p>"
            ));
        } else if let Some(name) = shown.get(text.as_str()) {
            html.push_str(&format!(
                "<p>Under <a href=\"licences#{name}\">this licence</a>, word for word.</p>"
            ));
        } else {
            let name = format!("text-{}", shown.len() + 1);
            html.push_str(&format!("<pre id=\"{name}\">{}</pre>", escaped(text)));
            shown.insert(text, name);
        }
    }
    html.push_str("</div></details>");
}

/// Returns the copyright notice, if `text` is only a notice followed by the MIT licence.
fn without_mit(text: &str) -> Option<&str> {
    const BEGIN: &str = "permission is hereby granted";
    let begin = text.to_ascii_lowercase().find(BEGIN)?;
    let (notice, licence) = text.split_at(begin);
    // Copies differ in line breaks, quotes and dashes.
    let letters = |text: &str| -> String {
        let letters = text.chars().filter(char::is_ascii_alphabetic);
        letters.map(|it| it.to_ascii_lowercase()).collect()
    };
    (letters(licence) == letters(third_party::mit())).then(|| notice.trim())
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mit_licence_is_reduced_to_its_copyright_notice() {
        let licence = third_party::mit().replace('\n', " ").replace('"', "``");
        assert_eq!(
            without_mit(&format!("Copyright (c) A\n\n{licence}")),
            Some("Copyright (c) A")
        );
        assert_eq!(
            without_mit(&format!("Copyright (c) A\n\n{licence} But not on Mondays.")),
            None
        );
        assert_eq!(without_mit("Do what you like."), None);
    }

    #[test]
    fn every_package_is_listed_with_a_licence_text() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let packages = third_party::all(&root).unwrap();
        let without: Vec<_> = packages
            .iter()
            .filter(|it| it.notices.is_empty() || it.licence.is_empty())
            .collect();
        assert!(without.is_empty(), "{without:#?}");
        let html = page(&packages);
        assert_eq!(
            html.matches("<details class=\"route\">").count(),
            packages.len() + 1
        );
        for name in [
            "axum",
            "leptos",
            "SQLite",
            "@codemirror/state",
            "Pyodide",
            "Rust standard library",
        ] {
            assert!(
                html.contains(&format!("<summary><b>{name} <small>")),
                "{name}"
            );
        }
    }
}
