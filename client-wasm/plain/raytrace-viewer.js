// The viewer: the picture of any job whose shards return tiles, found by the job's id.

import { Picture, paintJob } from '{{sibling:picture.js}}';
import { ApiError, explain } from '{{sibling:requests.js}}';
import { ask, close, whenOpen } from '{{sibling:session.js}}';

const INTERVAL_MS = 700;

const element = (id) => document.getElementById(id);
const picture = new Picture(element('picture'));

/** Which job is watched; a watch of an earlier one ends when it notices. */
let watched = null;

const tell = ({ status, error, task: { shards } }) => {
  if (!shards) throw new ApiError(400, 'This is not a sharded job.');
  element('progress').max = shards.total;
  element('progress').value = shards.completed;
  element('standing').textContent =
    `${status}: ${shards.completed} of ${shards.total} shards, ${picture.painted.size} painted`;
  element('watch-error').textContent = error ?? '';
};

const wait = () => new Promise((resolve) => setTimeout(resolve, INTERVAL_MS));

const watch = async (id) => {
  const mine = { after: 0 };
  watched = mine;
  picture.clear();
  element('shown').hidden = false;
  element('standing').textContent = '';
  element('watch-error').textContent = '';
  const isWatched = (state) => {
    if (watched === mine) tell(state);
    return watched === mine;
  };
  while (watched === mine) {
    try {
      return await paintJob({ id, picture, ask, tell: isWatched, place: mine });
    } catch (thrown) {
      if (watched !== mine) return undefined;
      if (thrown instanceof ApiError && thrown.status === 401) return close();
      element('watch-error').textContent = explain(thrown);
      if (thrown instanceof ApiError && thrown.status < 500 && thrown.status !== 429) return undefined;
    }
    await wait();
  }
  return undefined;
};

element('watch').addEventListener('submit', (event) => {
  event.preventDefault();
  const id = element('job').value.trim();
  history.replaceState(null, '', `${location.pathname}#${encodeURIComponent(id)}`);
  watch(encodeURIComponent(id));
});

element('save').addEventListener('click', () => picture.save('picture.png'));

whenOpen(() => {
  const named = decodeURIComponent(location.hash.slice(1));
  if (named) {
    element('job').value = named;
    watch(encodeURIComponent(named));
  }
});
