// Records that pass through asynchronous stages.
const parse = async (number) => ({ number, digits: number % 1000 });
const enrich = async (record) => ({ ...record, score: (record.digits * 7) % 101 });
const accept = async ({ score }) => score > 50;

async function run(shard, scale) {
  let accepted = 0;
  for (let i = 0; i < 1e6 * scale; i++) if (await accept(await enrich(await parse(i + shard)))) accepted++;
  return accepted;
}
