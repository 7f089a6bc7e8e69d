//! Joins the tiles that a job returns into one PNG picture. `client-wasm/plain/tile.js` reads the same format.

use std::io::{self, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_api::ResultLine;
use serde::Deserialize;

use super::downloads::{Downloads, WriteError, spooled};

/// Maximum width and height, in pixels.
const MAX_SIDE: usize = 4096;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Tile {
    x: u16,
    y: u16,
    width: u16,
    height: u16,
    image_width: Option<u16>,
    image_height: Option<u16>,
    rgba: Option<Base64>,
    pixels: Option<Vec<f32>>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Base64 {
    Text(String),
    Bytes {
        #[serde(rename = "$bytes")]
        text: String,
    },
}

/// Rows of RGBA bytes, all of one length. Pixels without a tile are transparent.
#[derive(Default)]
pub(super) struct Picture(Vec<Vec<u8>>);

impl Picture {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn paint(
        &mut self,
        result: &ResultLine,
        downloads: &mut Downloads<'_>,
    ) -> Result<(), WriteError> {
        if result.error.is_some() {
            return Ok(());
        }
        let value = downloads.start(result.value.as_ref().map_or("null", |it| it.get()))?;
        let tile = serde_json::from_reader(spooled(|to| downloads.inline(&value, to))?);
        tile.ok().and_then(|tile| self.add(tile)).ok_or_else(|| {
            WriteError::Unavailable(format!(
                "it is no tile; return {{x, y, width, height, rgba}} within {MAX_SIDE} by {MAX_SIDE} pixels, or write to a directory"
            ))
        })
    }

    /// Returns `None` for an invalid tile, which changes nothing.
    fn add(&mut self, tile: Tile) -> Option<()> {
        let [x, y, width, height] = [tile.x, tile.y, tile.width, tile.height].map(usize::from);
        let rgba = match tile.rgba {
            Some(Base64::Text(text) | Base64::Bytes { text }) => BASE64.decode(text).ok()?,
            None => {
                let byte = |channel: &f32| channel.round_ties_even() as u8;
                tile.pixels?
                    .chunks(3)
                    .flat_map(|rgb| rgb.iter().map(byte).chain([255]))
                    .collect()
            }
        };
        let columns = (x + width).max(tile.image_width.map_or(0, usize::from));
        let rows = (y + height).max(tile.image_height.map_or(0, usize::from));
        if columns.max(rows) > MAX_SIDE || rgba.is_empty() || rgba.len() != 4 * width * height {
            return None;
        }
        let row_bytes = self.0.first().map_or(0, Vec::len).max(4 * columns);
        self.0.resize(self.0.len().max(rows), Vec::new());
        self.0.iter_mut().for_each(|row| row.resize(row_bytes, 0));
        for (row, part) in self.0[y..].iter_mut().zip(rgba.chunks(4 * width)) {
            row[4 * x..][..part.len()].copy_from_slice(part);
        }
        Some(())
    }

    pub(super) fn write(&self, to: impl Write) -> io::Result<()> {
        let width = self.0.first().map_or(0, Vec::len) / 4;
        let mut encoder = png::Encoder::new(to, width as u32, self.0.len() as u32);
        encoder.set_color(png::ColorType::Rgba);
        let mut writer = encoder.write_header()?;
        writer.write_image_data(&self.0.concat())?;
        Ok(writer.finish()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn picture_grows_with_valid_tiles_only() {
        let mut picture = Picture::default();
        let mut add = |fields: &str| {
            let tile = serde_json::from_str(&format!(r#"{{"width":1,"height":1,{fields}}}"#));
            picture.add(tile.unwrap()).is_some()
        };
        assert!(add(r#""x":0,"y":0,"rgba":{"$bytes":"AQIDBA=="}"#));
        assert!(add(r#""x":1,"y":1,"pixels":[300,-1,6.6]"#));
        assert!(!add(r#""x":4096,"y":0,"rgba":"AQIDBA==""#));
        assert!(!add(r#""x":5,"y":0,"pixels":[1,2]"#));
        assert_eq!(
            picture.0,
            [[1, 2, 3, 4, 0, 0, 0, 0], [0, 0, 0, 0, 255, 0, 7, 255]]
        );
    }
}
