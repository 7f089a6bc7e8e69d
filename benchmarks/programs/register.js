// A register of places, sorted as people read it.
const SYLLABLES = ['al', 'Ber', 'ço', 'dü', 'É', 'fen', 'gra', 'ho', 'ín', 'ka', 'lø'];

const nameOf = (number) => [1, 11, 121, 1331, 14641].map((unit) => SYLLABLES[Math.floor(number / unit) % 11]).join('');

function run(shard, scale) {
  const places = Array.from({ length: 60_000 * scale }, (_, id) => ({ id, name: nameOf((id * 7919 + shard) % 161051) }));
  places.sort((a, b) => a.name.localeCompare(b.name) || a.id - b.id);
  return places[places.length >> 1].id;
}
