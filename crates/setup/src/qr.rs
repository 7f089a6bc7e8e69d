//! QR codes of links, as an image or for a terminal.
//!
//! Error correction level M, as `docs/API.md` specifies. Each module is a whole number of pixels, so that
//! cameras see sharp edges; leftover width goes to the margin.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use qrcode::render::unicode::Dense1x2;
use qrcode::{Color, EcLevel, QrCode};

/// Width and height of the picture, in pixels.
const PICTURE_WIDTH: usize = 320;
/// Minimum quiet zone in modules, as the standard requires. Cameras are slow to find a code without one.
const MARGIN: usize = 4;
/// The ANSI colours that override the terminal's theme, because some scanners cannot read an inverted code.
const BLACK_ON_WHITE: &str = "\x1b[38;5;16;48;5;231m";
const PLAIN: &str = "\x1b[0m";

/// The text does not fit into a QR code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{bytes} bytes are too many for a QR code")]
pub struct TooLong {
    pub bytes: usize,
}

/// Renders a PNG of 320 by 320 pixels. Fails above about 2,300 bytes of text.
pub fn png(text: &str) -> Result<Vec<u8>, TooLong> {
    let code = code(text)?;
    let mut bytes = Vec::new();
    let width = PICTURE_WIDTH as u32;
    let mut encoder = png::Encoder::new(&mut bytes, width, width);
    encoder.set_color(png::ColorType::Grayscale);
    encoder.set_depth(png::BitDepth::One);
    encoder
        .write_header()
        .and_then(|mut writer| writer.write_image_data(&pixels(&code)))
        .expect("writing a PNG to memory cannot fail");
    Ok(bytes)
}

/// Renders [`png`] as a `data:` URL.
pub fn data_url(text: &str) -> Result<String, TooLong> {
    png(text).map(|bytes| format!("data:image/png;base64,{}", BASE64.encode(bytes)))
}

/// Renders the code with block characters and ANSI colours, without a trailing newline.
pub fn terminal(text: &str) -> Result<String, TooLong> {
    let blocks = code(text)?.render::<Dense1x2>().build();
    let lines: Vec<String> = blocks
        .lines()
        .map(|line| format!("{BLACK_ON_WHITE}{line}{PLAIN}"))
        .collect();
    Ok(lines.join("\n"))
}

fn code(text: &str) -> Result<QrCode, TooLong> {
    QrCode::with_error_correction_level(text, EcLevel::M).map_err(|_| TooLong { bytes: text.len() })
}

/// Returns the bitmap at one bit per pixel, row by row; 1 is white.
fn pixels(code: &QrCode) -> Vec<u8> {
    let modules = code.width();
    let scale = PICTURE_WIDTH / (modules + 2 * MARGIN);
    let before = (PICTURE_WIDTH - modules * scale) / 2;
    let module = |pixel: usize| {
        let position = pixel.checked_sub(before)? / scale;
        (position < modules).then_some(position)
    };
    let is_dark = |x, y| {
        let position = module(x).zip(module(y));
        position.is_some_and(|position| code[position] == Color::Dark)
    };
    let mut bits = vec![0xff; PICTURE_WIDTH / 8 * PICTURE_WIDTH];
    for y in 0..PICTURE_WIDTH {
        for x in (0..PICTURE_WIDTH).filter(|x| is_dark(*x, y)) {
            bits[(y * PICTURE_WIDTH + x) / 8] &= !(0x80 >> (x % 8));
        }
    }
    bits
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINK: &str =
        "https://grid.example/cluster/p/lamp-river-abandon-zoo-lamp-river-abandon-zoo";

    /// Decodes the QR code in the picture that `is_light` describes.
    fn scanned(width: usize, height: usize, is_light: impl Fn(usize, usize) -> bool) -> String {
        let grey = |x, y| if is_light(x, y) { 255 } else { 0 };
        let mut picture = rqrr::PreparedImage::prepare_from_greyscale(width, height, grey);
        let grids = picture.detect_grids();
        assert_eq!(grids.len(), 1);
        let (meta, text) = grids[0].decode().unwrap();
        assert_eq!(meta.ecc_level, 0, "level M");
        text
    }

    /// Returns width, height, and one byte per pixel.
    fn decoded(png: &[u8]) -> (usize, usize, Vec<u8>) {
        let mut decoder = png::Decoder::new(std::io::Cursor::new(png));
        decoder.set_transformations(png::Transformations::EXPAND);
        let mut reader = decoder.read_info().unwrap();
        let mut pixels = vec![0; reader.output_buffer_size().unwrap()];
        let info = reader.next_frame(&mut pixels).unwrap();
        (info.width as usize, info.height as usize, pixels)
    }

    #[test]
    fn png_is_320_pixels_wide_and_scannable() {
        let full = format!("https://grid.example/worker?invite=v1.{}", "t".repeat(500));
        for text in ["x", LINK, &full] {
            let (width, height, pixels) = decoded(&png(text).unwrap());
            assert_eq!((width, height), (320, 320));
            assert_eq!(
                scanned(width, height, |x, y| pixels[y * width + x] > 127),
                text
            );
        }
    }

    #[test]
    fn png_has_quiet_zone_of_four_modules() {
        let full = format!("https://grid.example/worker?invite=v1.{}", "t".repeat(500));
        for text in ["x", LINK, &full] {
            let (width, _, pixels) = decoded(&png(text).unwrap());
            let is_dark = |position: &usize| pixels[*position] < 128;
            let first = (0..pixels.len()).find(is_dark).unwrap();
            let (margin, row) = (first / width, &pixels[first..]);
            // The corner of a code is a line of seven dark modules.
            let module = row.iter().take_while(|pixel| **pixel < 128).count() / 7;
            assert!(margin >= 4 * module, "{margin} pixels, {module} a module");
            assert!(first % width >= 4 * module);
        }
    }

    #[test]
    fn terminal_qr_code_is_scannable() {
        let shown = terminal(LINK).unwrap();
        let rows: Vec<Vec<char>> = shown
            .lines()
            .map(|line| {
                let line = line.strip_prefix(BLACK_ON_WHITE).unwrap();
                line.strip_suffix(PLAIN).unwrap().chars().collect()
            })
            .collect();
        let is_light = |x: usize, y: usize| match rows[y / 2][x] {
            ' ' => true,
            '\u{2588}' => false,
            '\u{2580}' => y % 2 == 1,
            '\u{2584}' => y.is_multiple_of(2),
            other => panic!("{other:?}"),
        };
        // The scanner needs more than one pixel per module.
        let is_light = |x, y| is_light(x / 4, y / 4);
        assert_eq!(scanned(rows[0].len() * 4, rows.len() * 8, is_light), LINK);
    }

    #[test]
    fn oversized_text_is_rejected() {
        assert_eq!(png(&"x".repeat(3000)), Err(TooLong { bytes: 3000 }));
        assert!(
            data_url("x")
                .unwrap()
                .starts_with("data:image/png;base64,iVBOR")
        );
    }
}
