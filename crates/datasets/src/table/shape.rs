//! The shape of text cells, which tells addresses, paths and codes from the words that name their column.

/// Bits of a shape. Those of [`PUNCTUATION`] follow them.
const HAS_DIGIT: u8 = 1;
const STARTS_WITH_DIGIT: u8 = 2;
const HAS_SPACE: u8 = 4;
const WORD_BITS: u8 = HAS_DIGIT | STARTS_WITH_DIGIT | HAS_SPACE;
/// The characters of addresses, paths and times. Names have hyphens, underscores and brackets too often.
const PUNCTUATION: &[u8; 5] = b"@./\\:";

fn shape_of(text: &[u8]) -> u8 {
    let features = [
        text.iter().any(u8::is_ascii_digit),
        text.first().is_some_and(u8::is_ascii_digit),
        text.contains(&b' '),
    ];
    let marks = PUNCTUATION.iter().map(|mark| text.contains(mark));
    let bits = features.into_iter().chain(marks).enumerate();
    bits.map(|(bit, is_set)| u8::from(is_set) << bit).sum()
}

/// Returns whether `first` has the shape that most cells `below` it share; `None` if those are plain words.
pub(super) fn is_like(first: &[u8], below: &[&[u8]]) -> Option<bool> {
    let shapes = Vec::from_iter(below.iter().map(|text| shape_of(text)));
    let is_usual = |bit: &u8| 2 * shapes.iter().filter(|it| *it & bit != 0).count() > shapes.len();
    let usual: u8 = (0..8).map(|bit| 1_u8 << bit).filter(is_usual).sum();
    let has = |bits: u8| shape_of(first) & bits == bits;
    if usual & !WORD_BITS != 0 {
        return Some(has(usual & !WORD_BITS));
    }
    // `sha256` has digits, as its hashes do, but is far shorter.
    let has_length = below.iter().any(|text| text.len() <= 2 * first.len());
    (usual & HAS_DIGIT != 0).then(|| has(usual) && has_length)
}
