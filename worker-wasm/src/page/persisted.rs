//! State that persists between visits: worker id and secret, session token, signing key, settings and a pause, and for each tab
//! the invite. `pages/traffic-store.js` keeps today's traffic.
//!
//! There are two stores, the tab's and the device's. The server gives a tab an id of its own if the device's is still connected,
//! as it may be in a suspended tab. That must not overwrite the device's session.

use shared::caption::DeviceName;
use shared::ids::{Nonce, WorkerId, WorkerSecret};
use shared::wire::Credential;

use crate::page::invite;
use crate::settings::Settings;

const WORKER: &str = "cluster_worker_id";
const SECRET: &str = "cluster_worker_secret";
const TOKEN: &str = "cluster_session_token";
const SIGNING_KEY: &str = "cluster_signing_key";
const INVITE: &str = "cluster_worker_invite";
/// The session storage key for an invite link that the volunteer has just opened. The entry is cleared once the server
/// has accepted or rejected the invite.
const UNTRIED_INVITE: &str = "cluster_untried_invite";
pub(super) const SETTINGS: &str = "cluster_worker_settings";
/// The local storage key for the id of the page that works for the device.
pub(super) const WORKING_PAGE: &str = "cluster_working_page";
const PAUSE: &str = "cluster_worker_pause";
pub(super) const DEVICE_NAME: &str = "cluster_device_name";
pub(super) const MEMORY_CEILING: &str = "cluster_memory_ceiling";
const CRASH_CEILING: &str = "cluster_crash_ceiling";
/// The local storage key for the id of the page that last seemed to have crashed, and the device's memory cap before
/// that crash. The cap is restored from it if the page turns out to be alive.
const LAST_CRASH: &str = "cluster_last_crash";

/// Days for which a crash lowers the memory. Its cause may have been one job, or another program.
const CEILING_DAYS: u32 = 7;

/// The number of random characters after `worker-` in a new worker id.
const NAME_LENGTH: usize = 6;

/// Best-effort string storage.
pub(super) trait KeyValueStore {
    fn get(&self, key: &str) -> Option<String>;
    fn set(&self, key: &str, value: &str);
}

pub(super) struct PersistedState<S> {
    tab: S,
    device: S,
}

impl<S: KeyValueStore> PersistedState<S> {
    pub(super) const fn new(tab: S, device: S) -> Self {
        Self { tab, device }
    }

    /// Stores the invite for this tab, and clears the tab's trusted signing key.
    pub(super) fn save_invite(&self, invite: &str) {
        self.tab.set(INVITE, invite);
        self.tab.set(UNTRIED_INVITE, invite);
        self.tab.set(SIGNING_KEY, "");
    }

    pub(super) fn invite(&self) -> Option<String> {
        self.tab.get(INVITE)
    }

    pub(super) fn save_signing_key(&self, key: &str) {
        self.device.set(SIGNING_KEY, key);
        self.tab.set(SIGNING_KEY, key);
    }

    /// Whether this tab has worked for the signing key since it got its invite.
    pub(super) fn has_worked_for(&self, key: &str) -> bool {
        self.tab.get(SIGNING_KEY).is_some_and(|kept| kept == key)
    }

    /// Whether this device last worked for a different signing key.
    pub(super) fn has_other_key(&self, key: &str) -> bool {
        self.device.get(SIGNING_KEY).is_some_and(|kept| kept != key)
    }

    pub(super) fn settings(&self) -> Settings {
        Settings::parse(&self.device.get(SETTINGS).unwrap_or_default())
    }

    /// Whether settings are stored that differ from `own`.
    #[cfg(target_family = "wasm")]
    pub(super) fn has_other_settings(&self, own: &Settings) -> bool {
        self.device.get(SETTINGS).is_some_and(|it| it != own.line())
    }

    pub(super) fn save_settings(&self, settings: &Settings) {
        self.device.set(SETTINGS, &settings.line());
    }

    pub(super) fn device_name(&self) -> Option<DeviceName> {
        self.device
            .get(DEVICE_NAME)?
            .parse()
            .ok()
            .and_then(DeviceName::unless_blank)
    }

    pub(super) fn save_device_name(&self, name: &DeviceName) {
        self.device.set(DEVICE_NAME, name.as_str());
    }

    /// Saves the cap in MB to put on the device's memory use if `page` crashes. It is saved in advance because a
    /// crashed page can no longer store anything.
    pub(super) fn prepare_for_crash(&self, page: Nonce, ceiling_mb: Option<u32>) {
        let text = ceiling_mb.map_or_else(String::new, |ceiling| format!("{ceiling} {page}"));
        if self.tab.get(CRASH_CEILING).unwrap_or_default() != text {
            self.tab.set(CRASH_CEILING, &text);
        }
    }

    /// Lowers the device's memory cap if an earlier page of this tab crashed, which shows in the value that it left
    /// behind with `prepare_for_crash`.
    ///
    /// A duplicated tab inherits that value from a page that is still running. The previous cap is therefore saved, so
    /// that the running page can [restore](Self::retract_crash) it.
    pub(super) fn note_page_crash(&self, day: u32) {
        let prepared = self.tab.get(CRASH_CEILING).unwrap_or_default();
        let (ceiling_mb, page) = prepared.split_once(' ').unwrap_or((&prepared, ""));
        if let Ok(ceiling_mb) = ceiling_mb.parse() {
            let previous = self.device.get(MEMORY_CEILING).unwrap_or_default();
            self.device.set(LAST_CRASH, &format!("{page} {previous}"));
            self.lower_memory_ceiling(day, ceiling_mb);
            self.tab.set(CRASH_CEILING, "");
        }
    }

    /// Restores the device's previous memory cap if another tab has lowered it in the mistaken belief that `page` had
    /// crashed.
    pub(super) fn retract_crash(&self, page: Nonce) {
        let last_crash = self.device.get(LAST_CRASH).unwrap_or_default();
        if let Some(previous) = last_crash.strip_prefix(&format!("{page} ")) {
            self.device.set(LAST_CRASH, "");
            self.device.set(MEMORY_CEILING, previous);
        }
    }

    pub(super) fn lower_memory_ceiling(&self, day: u32, ceiling_mb: u32) {
        self.device
            .set(MEMORY_CEILING, &format!("{day} {ceiling_mb}"));
    }

    pub(super) fn memory_ceiling(&self, day: u32) -> Option<u32> {
        let kept = self.device.get(MEMORY_CEILING)?;
        let (since, ceiling_mb) = kept.split_once(' ')?;
        (day.abs_diff(since.parse().ok()?) <= CEILING_DAYS).then_some(ceiling_mb.parse().ok()?)
    }

    pub(super) fn lift_memory_ceiling(&self) {
        self.device.set(MEMORY_CEILING, "");
    }

    /// Returns the device's manual pause: its end in milliseconds since 1970, or `Some(None)` if it is indefinite.
    pub(super) fn pause(&self) -> Option<Option<u64>> {
        let kept = self.device.get(PAUSE).filter(|kept| !kept.is_empty())?;
        Some(kept.parse().ok())
    }

    pub(super) fn save_pause(&self, pause: Option<Option<u64>>) {
        let text = match pause {
            None => String::new(),
            Some(None) => "for good".into(),
            Some(Some(until)) => until.to_string(),
        };
        self.device.set(PAUSE, &text);
    }

    /// Makes `page` the one that works for the device. The latest claim wins, so a page that has crashed holds nothing.
    pub(super) fn claim_work(&self, page: Nonce) {
        self.device.set(WORKING_PAGE, &page.to_string());
    }

    pub(super) fn release_work(&self, page: Nonce) {
        if self.working_page() == Some(page) {
            self.device.set(WORKING_PAGE, "");
        }
    }

    pub(super) fn working_page(&self) -> Option<Nonce> {
        self.device.get(WORKING_PAGE)?.parse().ok()
    }

    /// Returns the stored worker id, or creates one from `random`.
    pub(super) fn worker(&self, random: &[u8; 16]) -> WorkerId {
        let kept = [self.tab.get(WORKER), self.device.get(WORKER)];
        let kept = kept
            .into_iter()
            .flatten()
            .find_map(|text| text.parse().ok());
        kept.unwrap_or_else(|| {
            let fresh = fresh_name(random);
            self.device.set(WORKER, fresh.as_str());
            fresh
        })
    }

    /// Returns the stored worker secret, or stores `random` as the new one.
    pub(super) fn secret(&self, random: [u8; 16]) -> WorkerSecret {
        let kept = self.device.get(SECRET).and_then(|text| text.parse().ok());
        let bytes = kept.unwrap_or_else(|| {
            let fresh = Nonce::from_bytes(random);
            self.device.set(SECRET, &fresh.to_string());
            fresh
        });
        WorkerSecret::from_bytes(*bytes.as_bytes())
    }

    /// Returns the stored session token of `worker`. Returns `None` if the stored invite is for a device group that the
    /// token does not grant, so that a returning volunteer joins with that invite and enters the group.
    pub(super) fn token(&self, worker: &WorkerId) -> Option<String> {
        let is_own = |store: &S| store.get(WORKER).as_deref() == Some(worker.as_str());
        let token_in = |store: &S| store.get(TOKEN).filter(|_| is_own(store));
        let invited_to = self.invite().and_then(|invite| invite::group(&invite));
        let suffices = |token: &String| {
            invited_to
                .as_deref()
                .is_none_or(|group| shared::group::of_token(token) == Some(group))
        };
        token_in(&self.tab)
            .or_else(|| token_in(&self.device))
            .filter(suffices)
    }

    /// Returns the credential to present to the server first. That is the stored session token, unless there is none or
    /// a newly opened invite replaces it. In those cases it is the stored invite.
    pub(super) fn credential(&self, worker: &WorkerId) -> Option<Credential> {
        match self.token(worker) {
            Some(token) if !self.has_new_invite_for(&token) => Some(session(token)),
            Some(_) | None => self.invite().map(Credential::Invite),
        }
    }

    /// Returns the second credential (an invite or a session token), to be tried if the server rejects the one that
    /// `Self::credential` returns.
    pub(super) fn fallback(&self, worker: &WorkerId) -> Option<Credential> {
        match self.token(worker) {
            Some(token) if self.has_new_invite_for(&token) => Some(session(token)),
            Some(_) | None => self.invite().map(Credential::Invite),
        }
    }

    /// Records that the server has accepted or rejected the newly opened invite. From now on, a stored session token is
    /// tried before that invite.
    pub(super) fn mark_invite_tried(&self) {
        self.tab.set(UNTRIED_INVITE, "");
    }

    /// Whether this tab's invite was opened after the tab last joined.
    pub(super) fn has_untried_invite(&self) -> bool {
        self.tab
            .get(UNTRIED_INVITE)
            .is_some_and(|it| !it.is_empty())
    }

    fn has_new_invite_for(&self, token: &str) -> bool {
        let invite = self.tab.get(UNTRIED_INVITE).unwrap_or_default();
        invite::replaces(&invite, token)
    }

    /// Stores the worker id and session token in this tab's storage, and usually also in the storage that all tabs
    /// share.
    ///
    /// If the shared storage already has a session of another worker id, that session is replaced in only two cases:
    /// the new one is in a device group and the old one is not, or the new one comes from a newer invite. New tabs then
    /// use the new session.
    pub(super) fn joined(&self, worker: &WorkerId, token: &str) {
        let keep = |store: &S| {
            store.set(WORKER, worker.as_str());
            store.set(TOKEN, token);
        };
        keep(&self.tab);
        let is_same = self.device.get(WORKER).as_deref() == Some(worker.as_str());
        let is_member = |token: &str| shared::group::of_token(token).is_some();
        let is_outdated = |kept: String| {
            (is_member(token) && !is_member(&kept))
                || (self.has_new_invite_for(&kept) && !self.has_new_invite_for(token))
        };
        if is_same || self.device.get(TOKEN).is_none_or(is_outdated) {
            keep(&self.device);
        }
        self.mark_invite_tried();
    }
}

const fn session(token: String) -> Credential {
    Credential::Session {
        token,
        resume: false,
    }
}

fn fresh_name(random: &[u8; 16]) -> WorkerId {
    const ALPHABET: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
    let letters = random[..NAME_LENGTH]
        .iter()
        .map(|byte| char::from(ALPHABET[usize::from(byte % 32)]));
    let name: String = "worker-".chars().chain(letters).collect();
    name.parse().expect("letters, digits and a hyphen")
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use std::cell::RefCell;
    use std::collections::BTreeMap;
    use std::rc::Rc;

    #[derive(Clone, Default)]
    struct Memory(Rc<RefCell<BTreeMap<String, String>>>);

    impl KeyValueStore for Memory {
        fn get(&self, key: &str) -> Option<String> {
            self.0.borrow().get(key).cloned()
        }

        fn set(&self, key: &str, value: &str) {
            self.0.borrow_mut().insert(key.into(), value.into());
        }
    }

    fn tab_of(device: &Memory) -> PersistedState<Memory> {
        PersistedState::new(Memory::default(), device.clone())
    }

    fn session(token: &str) -> Option<Credential> {
        Some(super::session(token.into()))
    }

    /// Builds a fake invite with the id `id`, and a fake session token that looks as if it was issued for that invite.
    fn invite_and_token(id: &str, group: Option<&str>) -> (String, String) {
        let claims = serde_json::json!({"jti": id, "group": group}).to_string();
        let suffix = group.map_or_else(String::new, |group| format!(".{group}"));
        (
            format!("v1.{}.mac", URL_SAFE_NO_PAD.encode(claims)),
            format!(
                "s1.{}.mac{suffix}",
                URL_SAFE_NO_PAD.encode(format!("worker {id} expiry"))
            ),
        )
    }

    #[test]
    fn new_invite_comes_before_the_token_until_it_is_tried() {
        for group in [None, Some("lab")] {
            let [(old, old_token), (new, _)] = ["old", "new"].map(|id| invite_and_token(id, group));
            let tab = tab_of(&Memory::default());
            let worker = tab.worker(&[1; 16]);
            tab.joined(&worker, &old_token);
            tab.save_invite(&old);
            assert_eq!(tab.credential(&worker), session(&old_token));
            tab.save_invite(&new);
            assert_eq!(
                tab.credential(&worker),
                Some(Credential::Invite(new.clone()))
            );
            assert_eq!(tab.fallback(&worker), session(&old_token));
            assert!(tab.has_untried_invite());
            tab.mark_invite_tried();
            assert!(!tab.has_untried_invite());
            assert_eq!(tab.credential(&worker), session(&old_token));
            assert_eq!(tab.fallback(&worker), Some(Credential::Invite(new)));
        }
    }

    #[test]
    fn public_invite_does_not_take_a_member_out_of_its_group() {
        let (_, token) = invite_and_token("old", Some("lab"));
        let tab = tab_of(&Memory::default());
        let worker = tab.worker(&[1; 16]);
        tab.joined(&worker, &token);
        tab.save_invite(&invite_and_token("new", None).0);
        assert_eq!(tab.credential(&worker), session(&token));
    }

    #[test]
    fn new_invite_in_a_second_tab_replaces_the_token_of_the_device() {
        let device = Memory::default();
        let [(old, old_token), (new, new_token)] =
            ["old", "new"].map(|id| invite_and_token(id, Some("lab")));
        let [first, second]: [WorkerId; 2] =
            ["worker-first", "worker-second"].map(|id| id.parse().unwrap());
        let (first_tab, second_tab) = (tab_of(&device), tab_of(&device));
        first_tab.save_invite(&old);
        first_tab.joined(&first, &old_token);
        second_tab.save_invite(&new);
        second_tab.joined(&second, &new_token);
        // The first tab renews its token from the old invite. That must not overwrite the token from the new invite in
        // the storage that all tabs share.
        first_tab.joined(&first, &old_token);
        assert_eq!(tab_of(&device).credential(&second), session(&new_token));
    }

    #[test]
    fn a_device_keeps_its_name_and_secret() {
        let device = Memory::default();
        let name = tab_of(&device).worker(&[1; 16]);
        assert_eq!(name.as_str().len(), "worker-".len() + NAME_LENGTH);
        assert_eq!(tab_of(&device).worker(&[2; 16]), name);
        let secret = tab_of(&device).secret([3; 16]);
        assert_eq!(tab_of(&device).secret([4; 16]), secret);
    }

    #[test]
    fn settings_and_a_pause_belong_to_the_device() {
        let device = Memory::default();
        let tab = tab_of(&device);
        let settings = Settings::parse("3 50");
        tab.save_settings(&settings);
        assert_eq!(tab_of(&device).settings(), settings);
        for pause in [Some(None), Some(Some(5)), None] {
            tab.save_pause(pause);
            assert_eq!(tab_of(&device).pause(), pause);
        }
    }

    #[test]
    fn changed_signing_key_is_detected_in_every_tab() {
        let device = Memory::default();
        assert!(!tab_of(&device).has_other_key("one"));
        tab_of(&device).save_signing_key("one");
        assert!(!tab_of(&device).has_other_key("one"));
        assert!(tab_of(&device).has_other_key("two"));
    }

    #[test]
    fn crash_lowers_the_memory_of_all_tabs_for_a_week() {
        let device = Memory::default();
        let tab = tab_of(&device);
        tab.prepare_for_crash(Nonce::from_bytes([1; 16]), Some(900));
        assert_eq!(tab.memory_ceiling(10), None);
        tab.note_page_crash(10);
        tab.note_page_crash(15);
        assert_eq!(tab_of(&device).memory_ceiling(17), Some(900));
        assert_eq!(tab_of(&device).memory_ceiling(18), None);
    }

    #[test]
    fn running_page_retracts_the_crash_that_its_duplicate_has_noted() {
        let device = Memory::default();
        let [running, other] = [1, 2].map(|byte| Nonce::from_bytes([byte; 16]));
        let duplicate = tab_of(&device);
        duplicate.lower_memory_ceiling(9, 900);
        duplicate.prepare_for_crash(running, Some(600));
        duplicate.note_page_crash(10);
        tab_of(&device).retract_crash(other);
        assert_eq!(duplicate.memory_ceiling(10), Some(600));
        tab_of(&device).retract_crash(running);
        assert_eq!(duplicate.memory_ceiling(10), Some(900));
    }

    #[test]
    fn latest_page_works_until_it_releases_its_claim() {
        let tab = tab_of(&Memory::default());
        let [first, second] = [1, 2].map(|byte| Nonce::from_bytes([byte; 16]));
        tab.claim_work(first);
        tab.claim_work(second);
        tab.release_work(first);
        assert_eq!(tab.working_page(), Some(second));
        tab.release_work(second);
        assert_eq!(tab.working_page(), None);
    }

    #[test]
    fn stored_worker_id_is_reused_if_valid() {
        let device = Memory::default();
        device.set(WORKER, "worker-ab12cd");
        assert_eq!(tab_of(&device).worker(&[1; 16]).as_str(), "worker-ab12cd");
        device.set(WORKER, "not a name");
        assert_ne!(tab_of(&device).worker(&[1; 16]).as_str(), "not a name");
    }

    #[test]
    fn credential_is_the_invite_then_the_session_token() {
        let device = Memory::default();
        let tab = tab_of(&device);
        let worker = tab.worker(&[1; 16]);
        assert_eq!(tab.credential(&worker), None);
        tab.save_invite("v1.a.b");
        assert_eq!(
            tab.credential(&worker),
            Some(Credential::Invite("v1.a.b".into()))
        );
        tab.joined(&worker, "token");
        assert_eq!(tab.credential(&worker), session("token"));
        assert_eq!(tab_of(&device).credential(&worker), session("token"));
    }

    #[test]
    fn a_second_tab_leaves_the_first_ones_session_alone() {
        let device = Memory::default();
        let first = tab_of(&device);
        let name = first.worker(&[1; 16]);
        first.joined(&name, "first");
        let second = tab_of(&device);
        let other: WorkerId = "worker-second".parse().unwrap();
        second.joined(&other, "second");
        assert_eq!(second.worker(&[9; 16]), other);
        assert_eq!(second.credential(&other), session("second"));
        assert_eq!(tab_of(&device).worker(&[9; 16]), name);
        assert_eq!(tab_of(&device).credential(&name), session("first"));
    }

    #[test]
    fn server_assigned_id_replaces_one_without_a_session() {
        let device = Memory::default();
        device.set(WORKER, "worker-taken");
        let tab = tab_of(&device);
        let given: WorkerId = "worker-given".parse().unwrap();
        tab.joined(&given, "token");
        assert_eq!(tab_of(&device).worker(&[9; 16]), given);
    }
}
