// A picture that comes in: the tiles that the shards of a job return, painted as they arrive.
//
// Lives here: asking for them, and the canvas. Not here: what a tile is (`tile.js`), and the page around the picture.

import { MAX_SIDE, readTile } from '{{sibling:tile.js}}';

const INTERVAL_MS = 700;
// Results that are asked for at once: a tile may have a megabyte.
const PIECE = 64;

/** Paints tiles on a canvas, which takes the size that they say, or else grows with them. */
export class Picture {
  /** @param {HTMLCanvasElement} canvas */
  constructor(canvas) {
    this.canvas = canvas;
    this.context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d', { willReadFrequently: true }));
    /** @type {Set<number>} the shards whose tiles are there */
    this.painted = new Set();
  }

  /**
   * Paints the tile in `value`, if there is one, and each shard's once.
   * @param {number} shard
   * @param {any} value
   */
  paint(shard, value) {
    const tile = readTile(value);
    if (tile === null || this.painted.has(shard)) return;
    const { canvas } = this;
    if (this.painted.size === 0) [canvas.width, canvas.height] = [tile.imageWidth ?? 1, tile.imageHeight ?? 1];
    this.grow(tile.x + tile.width, tile.y + tile.height);
    this.context.putImageData(new ImageData(tile.rgba, tile.width, tile.height), tile.x, tile.y);
    this.painted.add(shard);
  }

  /**
   * @param {number} width
   * @param {number} height
   */
  grow(width, height) {
    const { canvas, context } = this;
    if (width <= canvas.width && height <= canvas.height) return;
    const before = context.getImageData(0, 0, canvas.width, canvas.height);
    canvas.width = Math.min(MAX_SIDE, Math.max(canvas.width, width));
    canvas.height = Math.min(MAX_SIDE, Math.max(canvas.height, height));
    context.putImageData(before, 0, 0);
  }

  clear() {
    this.painted.clear();
    this.context.clearRect(0, 0, this.canvas.width, this.canvas.height);
  }

  /**
   * Saves it as a file.
   * @param {string} name
   */
  save(name) {
    this.canvas.toBlob((png) => {
      if (png === null) return;
      const link = document.createElement('a');
      link.download = name;
      link.href = URL.createObjectURL(png);
      link.click();
      setTimeout(() => URL.revokeObjectURL(link.href), 60000);
    });
  }
}

/** @param {{ status: string }} state */
const isOver = (state) => state.status === 'done' || state.status === 'failed';
const pause = () => new Promise((resolve) => setTimeout(resolve, INTERVAL_MS));

/**
 * Paints the results of the job `id` until it is over. `ask` gives the answer to a path of the API, or throws; `tell`
 * hears how the job stands, and says whether to go on. `place` remembers what was painted, for who has to call again.
 * @param {{ id: string, picture: Picture, ask: (path: string) => Promise<Response>, tell: (state: any) => boolean,
 *   place: { after: number } }} job
 */
export const paintJob = async ({ id, picture, ask, tell, place }) => {
  for (;;) {
    // Asked first: what is there after its end is everything.
    const state = await (await ask(`jobs/${id}?result=none`)).json();
    for (let isMore = state.task.shards !== undefined; isMore;) {
      // The first one tells whether the others are worth asking for.
      const limit = place.after === 0 ? 1 : PIECE;
      const answer = await ask(`jobs/${id}/results?order=done&after=${place.after}&limit=${limit}`);
      const lines = (await answer.text()).split('\n').filter((/** @type {string} */ line) => line !== '');
      for (const line of lines) {
        const { index, seq, value } = JSON.parse(line);
        picture.paint(index, value);
        place.after = seq;
      }
      if (!tell(state)) return;
      isMore = lines.length === limit;
    }
    if (!tell(state) || isOver(state)) return;
    await pause();
  }
};
