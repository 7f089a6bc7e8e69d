// Computes a sentence embedding for each row of a table, with transformers.js.
//
//   npm install
//   cluster map embed.ts --input texts.csv --output vectors.ndjson
//
// The command downloads the model once, and devices cache it. For the full-precision weights (90 MB instead of 23 MB),
// pass { dtype: 'fp32' } to pipeline.
import { pipeline } from '@huggingface/transformers';

const extract = await pipeline('feature-extraction', 'Xenova/all-MiniLM-L6-v2');

export default async ({ text }: { text: string }) => {
  const { data } = await extract(text, { pooling: 'mean', normalize: true });
  return { vector: Array.from(data) };
};
