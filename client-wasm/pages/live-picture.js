// The live picture of a job whose results are image tiles.

import { Picture, paintJob } from '{{sibling:picture.js}}';
import { ApiError, ask } from '{{sibling:requests.js}}';
import { make, put } from '{{sibling:dom.js}}';

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const canvas = make('canvas', { width: 1, height: 1, role: 'img', 'aria-label': 'The picture so far' });
  const progress = make('span.hint', { role: 'status' });
  const save = make('button', { type: 'button', id: 'save-picture', onclick: () => picture.save(`picture-${host.about}.png`) }, 'Save as PNG');
  const figure = make('figure', { id: 'job-picture', hidden: true }, canvas, make('figcaption', {}, progress, save));
  root.append(figure);
  const picture = new Picture(canvas);
  const place = { after: 0 };
  const tell = (/** @type {any} */ { task: { shards } }) => {
    const { size } = picture.painted;
    figure.hidden = size === 0;
    put(progress, size < (shards?.total ?? 0) ? `${size} of ${shards.total} tiles` : 'Complete');
    // Stops following if the first results were not tiles.
    return !host.signal.aborted && (place.after === 0 || size > 0);
  };
  const look = async () => {
    try {
      await paintJob({ id: host.about, picture, ask: (path) => ask(host, path), tell, place });
    } catch (thrown) {
      // A 4xx other than 429 is permanent.
      if (host.signal.aborted || (thrown instanceof ApiError && thrown.status < 500 && thrown.status !== 429)) return;
      setTimeout(look, 2000);
    }
  };
  look();
};
