//! Golden vector check: exits normally if every vector matches, and traps otherwise.

use shared::envelope::vectors;

fn main() {
    vectors::check(vectors::ENVELOPE_JSON).expect("every golden vector holds");
}
