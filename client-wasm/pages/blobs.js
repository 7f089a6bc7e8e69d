// @ts-check
// Reading of a response into a Blob.

const PART_BYTES = 4 * 1024 * 1024;

/**
 * Replaces `response.blob()`, which can fail in Chromium if the disk has less than 4 GB free. The parts are Blobs too, so
 * that the browser can move them out of memory.
 * @param {Response} response
 * @returns {Promise<Blob>}
 */
export const readBlob = async ({ body, headers }) => {
  const reader = body?.getReader();
  const parts = [];
  let chunks = [];
  let chunkBytes = 0;
  for (let chunk; (chunk = (await reader?.read())?.value);) {
    chunks.push(chunk);
    chunkBytes += chunk.length;
    if (chunkBytes < PART_BYTES) continue;
    parts.push(new Blob(chunks));
    chunks = [];
    chunkBytes = 0;
  }
  return new Blob([...parts, ...chunks], { type: headers.get('content-type') ?? '' });
};
