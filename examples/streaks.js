// Tosses a coin a million times, again and again, and shows how long the longest streak of heads was.
//
//   cluster run examples/streaks.js --units 1000 --units-per-shard 1 \
//     --reducer '{"type": "histogram", "field": "longest", "from": 12, "to": 36, "bins": 24}'
//
// A unit is a million tosses. Most people expect far shorter streaks.
let [longest, streak] = [0, 0];
for (let toss = 0; toss < 1_000_000; toss++) {
  streak = Math.random() < 0.5 ? streak + 1 : 0;
  if (streak > longest) longest = streak;
}
return { longest };
