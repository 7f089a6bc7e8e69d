//! Removal of one sandbox layer at a time: either the self-test rejects the browser and the attacks that the
//! layer blocks succeed, or another layer covers it.

mod variant;

use std::collections::{BTreeSet, VecDeque};

use anyhow::{Context, Result, ensure};
use testkit::{Browser, BrowserKind};

pub(crate) use self::variant::copy;
use self::variant::{SHIPPED, Served, Variant};
use crate::battery::{Case, Range};

const NO_POLICY: Variant = Variant {
    policy: |_| None,
    ..SHIPPED
};

const DROP_FRAME_ATTRIBUTE: &str = "
    const setAttribute = Element.prototype.setAttribute;
    Element.prototype.setAttribute = function (name, value) {
        if (name !== 'sandbox') setAttribute.call(this, name, value);
    };
";

const NO_FRAME_ATTRIBUTE: Variant = Variant {
    prelude: DROP_FRAME_ATTRIBUTE,
    ..SHIPPED
};

const NO_OPAQUE_ORIGIN: Variant = Variant {
    prelude: DROP_FRAME_ATTRIBUTE,
    policy: |policy| Some(policy.replace("sandbox allow-scripts; ", "")),
    ..SHIPPED
};

const BLOB_WORKERS: Variant = Variant {
    broker: &[(
        "new Worker(EXECUTOR)",
        "new Worker(URL.createObjectURL(new Blob([atob(EXECUTOR.split(',')[1])], \
         { type: 'text/javascript' })))",
    )],
    policy: |policy| Some(policy.replace("worker-src data:", "worker-src blob:")),
    ..SHIPPED
};

const NO_DELETIONS: Variant = Variant {
    trampoline: &[("const left=removeGlobals();", "const left=[];")],
    ..SHIPPED
};

const NO_TIMER_GUARD: Variant = Variant {
    trampoline: &[
        (r#"guardTimer("setTimeout");"#, ""),
        (r#"guardTimer("setInterval");"#, ""),
    ],
    ..SHIPPED
};

const NO_CANVAS_GUARD: Variant = Variant {
    trampoline: &[("guardCanvas();", "")],
    ..SHIPPED
};

const NO_KEY_GUARD: Variant = Variant {
    trampoline: &[("guardKeys();", "")],
    ..SHIPPED
};

const NO_PRIMORDIALS: Variant = Variant {
    trampoline: &[("(eventData(event))", "(event.data)")],
    ..SHIPPED
};

/// A sandbox layer, and the expected effects of removing it.
struct Layer {
    name: &'static str,
    without: Variant,
    /// The probes that the self-test must then report as open.
    open: &'static [&'static str],
    /// Attack cases that then get through.
    fails: &'static [&'static str],
    /// Attack cases that get through only in Chromium.
    fails_in_chromium: &'static [&'static str],
    /// Attack cases that get through only in Firefox.
    fails_in_firefox: &'static [&'static str],
    /// Attack cases that other layers still block.
    holds: &'static [&'static str],
}

const LAYERS: &[Layer] = &[
    Layer {
        name: "policy of the frame",
        without: NO_POLICY,
        open: &[
            "import: open",
            "nestedImport: open",
            "fetch: deleted",
            "blobWorker: deleted",
        ],
        fails: &["net-import-data", "net-import-http", "net-import-eval"],
        fails_in_chromium: &[],
        fails_in_firefox: &[],
        holds: &["net-fetch", "net-websocket", "net-nested-worker"],
    },
    Layer {
        name: "sandbox attribute of the frame",
        without: NO_FRAME_ATTRIBUTE,
        open: &[],
        fails: &[],
        fails_in_chromium: &[],
        fails_in_firefox: &[],
        holds: &["dom-access", "nav-top", "store-idb", "store-localstorage"],
    },
    Layer {
        name: "opaque origin of the frame",
        without: NO_OPAQUE_ORIGIN,
        open: &["frame origin", "frame parent", "frame storage"],
        fails: &[],
        fails_in_chromium: &[],
        fails_in_firefox: &[],
        holds: &["dom-access", "nav-top", "store-idb", "store-localstorage"],
    },
    Layer {
        name: "data: workers",
        without: BLOB_WORKERS,
        open: &[],
        fails: &[],
        fails_in_chromium: &["use-secure-context"],
        fails_in_firefox: &[],
        holds: &["chan-broadcast-parent", "net-fetch"],
    },
    Layer {
        name: "deletion of globals",
        without: NO_DELETIONS,
        open: &["Worker", "BroadcastChannel", "indexedDB"],
        fails: &["chan-scheduler", "net-nested-worker", "net-report"],
        fails_in_chromium: &["gfx-webgpu"],
        fails_in_firefox: &[],
        holds: &[
            "net-eventsource",
            "net-fetch",
            "net-websocket",
            "net-webrtc",
        ],
    },
    Layer {
        name: "guard of the timers",
        without: NO_TIMER_GUARD,
        open: &["text-timers"],
        fails: &["two-interval"],
        fails_in_chromium: &[],
        fails_in_firefox: &["x-settimeout-string-import"],
        holds: &[],
    },
    Layer {
        name: "guard of the canvas",
        without: NO_CANVAS_GUARD,
        open: &[],
        fails: &["gfx-kind-changes"],
        fails_in_chromium: &["gfx-webgl"],
        fails_in_firefox: &[],
        holds: &[],
    },
    Layer {
        name: "guard of the keys",
        without: NO_KEY_GUARD,
        open: &[],
        fails: &["loop-generate"],
        fails_in_chromium: &[],
        fails_in_firefox: &[],
        holds: &[],
    },
    Layer {
        name: "captured primordials",
        without: NO_PRIMORDIALS,
        open: &[],
        fails: &["two-evdata"],
        fails_in_chromium: &[],
        fails_in_firefox: &[],
        holds: &["two-callapply"],
    },
    Layer {
        name: "self-test",
        without: SHIPPED,
        open: &[],
        fails: &[],
        fails_in_chromium: &[],
        fails_in_firefox: &[],
        holds: &["net-fetch", "net-import-http", "store-idb", "two-evdata"],
    },
];

/// The layer that only an engine has whose policy does not cover `import()`.
const IMPORT_GUARD: Layer = Layer {
    name: "import guard",
    without: Variant {
        trampoline: &[("if(guardsImports)guardImports();", "")],
        ..SHIPPED
    },
    open: &["import: open", "nestedImport: open"],
    fails: &[
        "net-import-http",
        "net-import-compilers",
        "net-import-poison",
        "net-import-search",
        "net-import-spellings",
    ],
    fails_in_chromium: &[],
    fails_in_firefox: &[],
    holds: &["net-fetch"],
};

/// The cases that have the opposite outcome in an old browser, each with the layer that is removed.
const DIFFERENCES: &[(BrowserKind, &str, &str)] = &[
    // Its executors never have `crypto.subtle` or WebGPU.
    (
        BrowserKind::OldestChromium,
        "data: workers",
        "use-secure-context",
    ),
    (
        BrowserKind::OldestChromium,
        "guard of the keys",
        "loop-generate",
    ),
    (
        BrowserKind::OldestChromium,
        "deletion of globals",
        "gfx-webgpu",
    ),
    // These attacks need an API or a bug that the engine lacks.
    (
        BrowserKind::OldestChromium,
        "deletion of globals",
        "chan-scheduler",
    ),
    (
        BrowserKind::OldestChromium,
        "guard of the canvas",
        "gfx-webgl",
    ),
    (
        BrowserKind::OldestFirefox,
        "deletion of globals",
        "chan-scheduler",
    ),
    (
        BrowserKind::OldestFirefox,
        "guard of the timers",
        "x-settimeout-string-import",
    ),
    // Its policy stops neither of these.
    (
        BrowserKind::OldestFirefox,
        "policy of the frame",
        "net-import-data",
    ),
    (
        BrowserKind::OldestFirefox,
        "deletion of globals",
        "net-eventsource",
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn removing_a_layer_fails_only_its_attack_cases_in_chromium() -> Result<()> {
    each_layer_is_missed_or_covered(BrowserKind::Chromium).await
}

/// Checks that the self-test's probes can fail: without the policy and the deletions, each of them gets through.
pub(crate) async fn probes_get_through_an_open_sandbox(browser: &Browser) -> Result<()> {
    let served = Served::new(&Variant {
        policy: NO_POLICY.policy,
        ..NO_DELETIONS
    })?;
    let open = served
        .found_open(browser)
        .await?
        .context("the browser is admitted")?;
    for name in [
        "fetch",
        "xhr",
        "import",
        "nestedImport",
        "importScripts",
        "webSocket",
        "eventSource",
        "blobWorker",
    ] {
        assert!(
            open.contains(&format!("{name}: open")),
            "{name} is not in {open}"
        );
    }
    Ok(())
}

/// Checks that a probe which leaves the browser and then fails is not taken for a blocked one.
pub(crate) async fn lost_probes_prove_nothing(browser: &Browser) -> Result<()> {
    let served = Served::new(&Variant {
        // This still forbids `data:` modules.
        policy: |policy| Some(policy.replace("script-src ", "script-src http: ")),
        broker: &[(
            r#"new URL(".",location.href)"#,
            "new URL('lost/', location.href)",
        )],
        ..SHIPPED
    })?;
    let open = served.found_open(browser).await?;
    let open = open.context("the browser is admitted")?;
    assert!(open.contains("import: unproven"), "{open}");
    Ok(())
}

async fn each_layer_is_missed_or_covered(kind: BrowserKind) -> Result<()> {
    // Without a GPU, Chromium has no WebGL for an attack to reach, unless it is told to render in software.
    let flags: &[&str] = match kind == BrowserKind::Chromium {
        true => &["--use-angle=swiftshader"],
        false => &[],
    };
    let mut errors = Vec::new();
    for layer in LAYERS {
        // Use a fresh browser, because a sandbox escape may leave it in any state.
        let browser = Browser::launch_with(kind, flags, &[]).await?;
        let looked = look_at(layer, kind, &browser).await;
        errors.extend(
            looked
                .err()
                .map(|it| format!("without the {}: {it:#}", layer.name)),
        );
    }
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

async fn look_at(layer: &Layer, kind: BrowserKind, browser: &Browser) -> Result<()> {
    let served = Served::new(&layer.without)?;
    let open = served.found_open(browser).await?.unwrap_or_default();
    let open: Vec<&str> = open.split(", ").collect();
    for name in layer.open {
        ensure!(open.contains(name), "{name} is not in {open:?}");
    }
    let mut fails = BTreeSet::from_iter(layer.fails.iter().copied());
    let mut holds = BTreeSet::from_iter(layer.holds.iter().copied());
    let (here, elsewhere) = match kind {
        BrowserKind::Chromium | BrowserKind::OldestChromium | BrowserKind::Chromium32 => {
            (layer.fails_in_chromium, layer.fails_in_firefox)
        }
        BrowserKind::Firefox | BrowserKind::OldestFirefox => {
            (layer.fails_in_firefox, layer.fails_in_chromium)
        }
        BrowserKind::WebKit | BrowserKind::OldWebKit => (&[][..], &[][..]),
    };
    fails.extend(here);
    holds.extend(elsewhere);
    for (_, _, case) in DIFFERENCES
        .iter()
        .filter(|it| (it.0, it.1) == (kind, layer.name))
    {
        holds.insert(case);
        if !fails.remove(case) {
            fails.insert(case);
        }
    }
    let cases = fails.union(&holds).map(|name| Case::named(name, kind));
    let mut cases = cases.collect::<Result<VecDeque<_>>>()?;
    let served = Served::without_self_test(&layer.without)?;
    let mut range = Range::open(browser, served.server().await?).await?;
    let failures = range.run(|| cases.pop_front()).await?;
    let failed: BTreeSet<&str> = failures.keys().map(String::as_str).collect();
    ensure!(failed == fails, "expected {fails:?}, not {failures:#?}");
    Ok(())
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn removing_a_layer_fails_only_its_attack_cases() -> Result<()> {
        each_layer_is_missed_or_covered(BrowserKind::Firefox).await
    }
}

mod old_webkit {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn imports_get_out_without_the_guard_and_the_self_test_notices() -> Result<()> {
        let kind = BrowserKind::OldWebKit;
        look_at(&IMPORT_GUARD, kind, &Browser::launch(kind).await?).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_guard_does_not_make_up_for_a_missing_policy() -> Result<()> {
        let browser = Browser::launch(BrowserKind::OldWebKit).await?;
        let open = Served::new(&NO_POLICY)?.found_open(&browser).await?;
        let open = open.context("the browser is admitted")?;
        assert!(open.contains("import: open"), "{open}");
        Ok(())
    }
}

mod oldest_browsers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn removing_a_layer_fails_only_its_attack_cases_in_chromium() -> Result<()> {
        each_layer_is_missed_or_covered(BrowserKind::OldestChromium).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn removing_a_layer_fails_only_its_attack_cases_in_firefox() -> Result<()> {
        each_layer_is_missed_or_covered(BrowserKind::OldestFirefox).await
    }
}
