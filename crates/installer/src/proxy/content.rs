//! Probe for existing content at the base path.
//!
//! The web server's configuration does not reveal it: there may be a directory of that name, or a page of a proxied
//! application.

use crate::health::Site;

/// Text of nginx's default page.
const NGINX_DEFAULT_PAGE: &str = "Welcome to nginx!";

/// Status, redirect target and body.
type ResponseParts = [String; 3];

/// Whether a path gets a different response from the paths next to it. No response counts as no content. `site` covers
/// the whole domain.
pub(super) fn is_at(site: &Site, base_path: &str) -> bool {
    let (parent, name) = base_path.rsplit_once('/').unwrap_or_default();
    let Some(here) = probe(site, &format!("{base_path}/"), [name, name]) else {
        return false;
    };
    if here[0] == "404" || here[2].contains(NGINX_DEFAULT_PAGE) {
        return false;
    }
    let beside = || {
        let random_name = getrandom::u64().expect("the operating system has random bytes");
        let random_name = format!("{random_name:016x}");
        probe(
            site,
            &format!("{parent}/{random_name}/"),
            [name, &random_name],
        )
    };
    let (Some(one), Some(other)) = (beside(), beside()) else {
        return false;
    };
    // Ignore the parts that differ between any two requests, such as a body with a request id.
    (0..here.len()).any(|part| one[part] == other[part] && here[part] != one[part])
}

/// Requests `path`, and strips `names` from the response: many pages echo the requested path.
fn probe(site: &Site, path: &str, names: [&str; 2]) -> Option<ResponseParts> {
    let response = site.get(path, &[]).ok()?;
    let without_names = |text: &str| {
        let names = names.iter().filter(|name| !name.is_empty());
        names.fold(text.to_owned(), |text, name| text.replace(name, ""))
    };
    Some([
        response.status.as_str().to_owned(),
        without_names(response.header("location").unwrap_or_default()),
        without_names(&response.text()),
    ])
}
