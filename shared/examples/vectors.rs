//! Generator that prints the envelope's golden vectors, signed with the test keys.

#[path = "../src/envelope/test_signers.rs"]
mod test_signers;

#[expect(
    clippy::print_stdout,
    reason = "the generated file goes to standard output"
)]
fn main() {
    test_signers::with(|signers| {
        print!("{}", shared::envelope::vectors::generate(signers).to_json())
    });
}
