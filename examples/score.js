// Scores customers from 0 to 100 by how recently, how often and for how much they have bought.
//
//   cluster map examples/score.js --input examples/customers.csv --output scored.csv
//
// Each row of the table is an item. The result has the columns of the table, followed by the returned ones.
const DAY = 24 * 60 * 60 * 1000;

export default ({ orders, spent, last_order }, { args }) => {
  const days = (Date.parse(args?.today ?? '2026-01-01') - Date.parse(last_order)) / DAY;
  const recent = Math.max(0, 1 - days / 365);
  const often = Math.min(1, orders / 20);
  const much = Math.min(1, spent / 2000);
  const score = Math.round(50 * recent + 30 * often + 20 * much);
  return { score, advice: score >= 60 ? 'thank' : recent < 0.3 ? 'win back' : 'keep in touch' };
};
