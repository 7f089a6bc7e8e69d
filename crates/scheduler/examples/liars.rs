//! Simulation of accepted wrong results and checking cost, per check rule and kind of liar. Prints the table
//! in `docs/INTEGRITY.md` and draws its chart: `cargo run -p scheduler --example liars >
//! docs/pictures/integrity.svg`. With the argument `verifiers`, it prints only the table of eighty liars, and
//! with `engines`, that of liars who claim another engine.

#[path = "../tests/liars/cluster.rs"]
mod cluster;

use std::fmt::Write;

use cluster::{Habit, LIARS, Population, SHARDS, run, run_in};
use shared::job::{CheckRule, Redundancy};

const TRIALS: u32 = 10;

const RULES: [(&str, CheckRule); 7] = [
    ("none", CheckRule::None),
    ("adaptive, 1 %", CheckRule::USUAL),
    ("adaptive, 10 %", CheckRule::Adaptive(1_000)),
    ("adaptive, 20 %", CheckRule::Adaptive(2_000)),
    ("adaptive, 50 %", CheckRule::Adaptive(5_000)),
    ("quorum 2", CheckRule::Quorum(2)),
    ("quorum 3", CheckRule::Quorum(3)),
];

const HABITS: [(&str, Habit, &str); 4] = [
    ("always", Habit::Always, "#c0392b"),
    ("once trusted", Habit::OnceTrusted, "#d68910"),
    ("one in 50", Habit::Rarely, "#2471a3"),
    ("one in 50, covered", Habit::Together, "#7d3c98"),
];

/// The chart's size, and the origin of its axes.
const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 420.0;
const LEFT: f64 = 60.0;
const BOTTOM: f64 = 370.0;

/// Averages over the trials of one check rule and one kind of liar.
struct Mean {
    wrong: f64,
    work: f64,
    seconds: f64,
    /// The jobs' own estimate of wrong results: expected value, upper bound, and how often the bound held.
    judged: [f64; 3],
    framed: f64,
}

fn measure(rule: CheckRule, habit: Habit) -> Mean {
    mean_of(|seed| run(Redundancy { rule, digits: 0 }, habit, seed))
}

/// Prints the outcomes among eighty liars, with and without five verifiers. Work and time are relative to no checks.
fn compare_verifiers() {
    let unchecked = measure(CheckRule::None, Habit::Never);
    let habits = HABITS.map(|(name, habit, _)| (name, habit));
    for (name, habit) in [("never", Habit::Never)].into_iter().chain(habits) {
        let [without, with] = [false, true].map(|verifies| {
            let redundancy = Redundancy {
                rule: CheckRule::USUAL,
                digits: 0,
            };
            mean_of(|seed| {
                run_in(
                    Population::EightyLiars { verifies },
                    redundancy,
                    habit,
                    seed,
                )
            })
        });
        let ([_, bound, held], time) = (with.judged, with.seconds / unchecked.seconds);
        eprintln!(
            "| {name} | {:.1} | {:.1} | {bound:.1} | {:.0} of {TRIALS} | {:.2} | {time:.2} |",
            without.wrong,
            with.wrong,
            held * f64::from(TRIALS),
            with.work
        );
    }
}

/// Prints the wrong results of ten liars that claim the honest devices' engine, and of ten that claim others.
fn compare_engines() {
    for (rule_name, rule) in [RULES[1], RULES[5]] {
        let redundancy = Redundancy { rule, digits: 0 };
        let cells = HABITS.map(|(_, habit, _)| {
            let [plain, disguised] = [Population::TenLiars, Population::TenLiarsInDisguise]
                .map(|population| mean_of(|seed| run_in(population, redundancy, habit, seed)));
            format!("{:.1} / {:.1}", plain.wrong, disguised.wrong)
        });
        eprintln!("| {rule_name} | {} |", cells.join(" | "));
    }
}

fn mean_of(run: impl Fn(u32) -> cluster::Outcome) -> Mean {
    let outcomes: Vec<_> = (1..=TRIALS).map(run).collect();
    let mean = |value: fn(&cluster::Outcome) -> f64| {
        outcomes.iter().map(value).sum::<f64>() / f64::from(TRIALS)
    };
    Mean {
        wrong: mean(|it| it.wrong as f64),
        work: mean(|it| it.work),
        seconds: mean(|it| it.seconds),
        judged: [
            mean(|it| it.judged.map_or(f64::NAN, |judged| judged.expected.0)),
            mean(|it| it.judged.map_or(f64::NAN, |judged| judged.at_most.0)),
            mean(|it| {
                let most = it.judged.map_or(f64::NAN, |judged| judged.at_most.0);
                f64::from(u8::from(it.wrong as f64 <= most))
            }),
        ],
        framed: mean(|it| it.framed as f64),
    }
}

fn across(work: f64) -> f64 {
    LEFT + (work - 1.0) / 2.1 * (WIDTH - LEFT - 30.0)
}

/// Returns the y coordinate. The scale is logarithmic, so zero is drawn as 0.1.
fn up(wrong: f64) -> f64 {
    BOTTOM - (wrong.max(0.1).log10() + 1.0) / 4.3 * (BOTTOM - 40.0)
}

#[expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the example prints a table and a chart"
)]
fn main() -> std::fmt::Result {
    if std::env::args().any(|it| it == "verifiers") {
        compare_verifiers();
        return Ok(());
    }
    if std::env::args().any(|it| it == "engines") {
        compare_engines();
        return Ok(());
    }
    let mut picture = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" font-family=\"sans-serif\" \
         font-size=\"13\"><rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n\
         <text x=\"{LEFT}\" y=\"22\">Wrong results that count, of {SHARDS}; {LIARS} of 100 devices lie</text>\n\
         <text x=\"{}\" y=\"{}\" text-anchor=\"end\">work, of that without checks</text>\n",
        WIDTH - 30.0,
        HEIGHT - 10.0,
    );
    for wrong in [0.1, 1.0, 10.0, 100.0, 1_000.0] {
        let name = if wrong < 1.0 {
            "0".to_owned()
        } else {
            wrong.to_string()
        };
        let y = up(wrong);
        writeln!(
            picture,
            "<path d=\"M{LEFT} {y:.0}H{}\" stroke=\"#ddd\"/><text x=\"{}\" y=\"{:.0}\" text-anchor=\"end\">{name}</text>",
            WIDTH - 30.0,
            LEFT - 8.0,
            y + 4.0,
        )?;
    }
    for work in [1.0, 1.5, 2.0, 2.5, 3.0] {
        let x = across(work);
        writeln!(
            picture,
            "<text x=\"{x:.0}\" y=\"{}\" text-anchor=\"middle\">{work}</text>",
            BOTTOM + 20.0
        )?;
    }
    eprintln!(
        "| Rule | They lie | Wrong results | Work | Seconds | Expected | At most | Held | Framed |"
    );
    eprintln!("| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
    for ((name, habit, colour), row) in HABITS.into_iter().zip(0..) {
        let mut line = String::new();
        for (rule_name, rule) in RULES {
            let Mean {
                wrong,
                work,
                seconds,
                judged: [expected, most, held],
                framed,
            } = measure(rule, habit);
            eprintln!(
                "| {rule_name} | {name} | {wrong:.1} | {work:.2} | {seconds:.0} | {expected:.1} | {most:.1} | {held:.1} | {framed:.1} |"
            );
            let (x, y) = (across(work), up(wrong));
            write!(
                line,
                "{}{x:.0} {y:.0}",
                if line.is_empty() { "M" } else { "L" }
            )?;
            writeln!(
                picture,
                "<circle cx=\"{x:.0}\" cy=\"{y:.0}\" r=\"4\" fill=\"{colour}\"/>"
            )?;
        }
        let y = 50.0 + 20.0 * f64::from(row);
        writeln!(
            picture,
            "<path d=\"{line}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"2\"/>\
             <text x=\"{}\" y=\"{y}\" text-anchor=\"end\" fill=\"{colour}\">{name}</text>",
            WIDTH - 30.0
        )?;
    }
    println!("{picture}</svg>");
    Ok(())
}
