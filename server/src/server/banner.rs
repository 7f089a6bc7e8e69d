//! Startup banner for terminals: the dashboard URL, the client key and, on first start, an invite for nearby devices.

use std::path::Path;

use sdk::Host;
use setup::qr;
use setup::secrets::Secrets;

const ONLY_HERE: &str = "             It opens only on this machine. For other devices, set HOST=0.0.0.0, or set PUBLIC_URL to the address of a tunnel or proxy.";

/// The contents of the startup banner.
#[derive(Debug, Clone)]
pub struct Banner<'a> {
    /// The base URL as this machine reaches it.
    pub local_url: String,
    /// The base URLs at which other devices may reach it, the likeliest first.
    pub network_urls: Vec<String>,
    /// The address with a fingerprint for commands and clients on other machines.
    pub pinned_url: Option<String>,
    pub secrets: &'a Secrets,
    /// The file that stores the generated secrets, if any.
    pub kept_in: Option<&'a Path>,
    /// An invite link for other devices, if one was made.
    pub invite_url: Option<String>,
}

impl Banner<'_> {
    /// Renders the banner, which contains secrets.
    pub fn to_lines(&self) -> String {
        let mut lines = vec![format!("Dashboard:   {}/client", self.local_url)];
        let elsewhere = self.network_urls.iter();
        lines.extend(elsewhere.map(|url| format!("             {url}/client, from other devices")));
        if let Some(url) = &self.pinned_url {
            lines.push(format!("For keys:    {url}"));
        }
        lines.push(format!("API key:     {}", self.secrets.client_api_key));
        if let Some(words) = self.secrets.client_key_mnemonic() {
            lines.push(format!("Mnemonic:    {words}"));
        }
        if let Some(path) = self.kept_in {
            lines.push(format!("Secrets:     {}", path.display()));
        }
        match &self.invite_url {
            Some(url) => {
                lines.push(format!("Invite:      {url}"));
                lines.extend(self.alternatives_to(url));
                match url.parse().is_ok_and(|url: Host| url.is_here()) {
                    true => lines.push(ONLY_HERE.into()),
                    false => lines.extend(qr::terminal(url)),
                }
            }
            None => lines.push("Invite:      press \"Add devices\" on the dashboard".into()),
        }
        lines.join("\n") + "\n"
    }

    /// Returns a line for the invite at each of the other addresses.
    fn alternatives_to(&self, invite_url: &str) -> impl Iterator<Item = String> {
        let mut bases = self.network_urls.iter();
        let path = bases.next().and_then(|it| invite_url.strip_prefix(it));
        bases.filter_map(move |base| Some(format!("         or  {base}{}", path?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn banner_shows_urls_api_key_and_invite() {
        let secrets = Secrets {
            client_api_key: "000102030405060708090a0b0c0d0e0f".into(),
            worker_invite_secret: "kept to itself".into(),
            private_key_b64: "kept to itself".into(),
            public_key_b64: String::new(),
        };
        let mut introduction = Banner {
            local_url: "http://127.0.0.1:8080/grid".into(),
            network_urls: Vec::new(),
            pinned_url: None,
            secrets: &secrets,
            kept_in: Some(Path::new("data/secrets.env")),
            invite_url: None,
        };
        assert_eq!(
            introduction.to_lines(),
            "Dashboard:   http://127.0.0.1:8080/grid/client\n\
             API key:     000102030405060708090a0b0c0d0e0f\n\
             Mnemonic:    abandon amount liar amount expire adjust cage candy arch gather drum buyer\n\
             Secrets:     data/secrets.env\n\
             Invite:      press \"Add devices\" on the dashboard\n"
        );
        introduction.network_urls = vec!["http://192.168.1.5:8080/grid".into()];
        let second_line = introduction.to_lines().lines().nth(1).map(str::to_owned);
        assert_eq!(
            second_line.unwrap(),
            "             http://192.168.1.5:8080/grid/client, from other devices"
        );
        let link = "http://192.168.1.5:8080/grid/j/k7m2xqa";
        introduction.invite_url = Some(link.into());
        let lines = introduction.to_lines();
        let expected = format!("Invite:      {link}\n{}\n", qr::terminal(link).unwrap());
        assert!(lines.ends_with(&expected), "{lines}");
        assert!(!lines.contains("kept to itself"));
        let second_network = "http://10.0.0.5:8080/grid";
        introduction.network_urls.push(second_network.into());
        let expected = format!("{link}\n         or  {second_network}/j/k7m2xqa\n");
        assert!(introduction.to_lines().contains(&expected));
        introduction.invite_url = Some("http://127.0.0.1:8080/grid/j/k7m2xqa".into());
        assert!(introduction.to_lines().trim_end().ends_with(ONLY_HERE));
    }
}
