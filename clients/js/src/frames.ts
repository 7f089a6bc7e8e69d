/** The response of `POST /api/calls`: lines of JSON, some of which are followed by raw buffers. */

import { ClusterError } from './errors.ts';
import type { Blocked } from './notices.ts';
import { type Row, parseLine } from './results.ts';

/** One line of the response, about one job. A frame with a `seq` is a result. */
export interface Frame extends Row {
  readonly jobId: string;
  readonly accepted?: boolean;
  readonly progress?: Blocked & { readonly started?: number };
  readonly note?: string | null;
  readonly end?: Ending;
}

export interface Ending {
  readonly status: 'done' | 'failed' | 'cancelled' | 'unknown';
  readonly error?: string | null;
  /** Says that the results were not checked to the end. */
  readonly note?: string;
  /** Whether the server has cancelled the job or deleted its results, because no client fetched the results in time. */
  readonly abandoned?: boolean;
}

const NEWLINE = 10;

/** Yields the complete frames of each chunk. A frame that the end of the stream cuts off is dropped. */
export async function* framesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Frame[], void, undefined> {
  const decoder = new TextDecoder();
  let text = '';
  let frame: Frame | undefined;
  /** The parts of the frame's buffers that are still to be received. */
  let gaps: Uint8Array[] = [];
  for await (let chunk of chunks) {
    const frames: Frame[] = [];
    while (chunk.length > 0) {
      const gap = gaps.pop();
      if (gap === undefined) {
        const length = chunk.indexOf(NEWLINE) + 1 || chunk.length;
        text += decoder.decode(chunk.subarray(0, length), { stream: true });
        const isComplete = chunk[length - 1] === NEWLINE;
        chunk = chunk.subarray(length);
        if (!isComplete) break;
        frame = text.trim() === '' ? undefined : parse(text);
        gaps = frame?.buffers?.filter((buffer) => buffer.length > 0).reverse() ?? [];
        text = '';
      } else {
        gap.set(chunk.subarray(0, gap.length));
        if (chunk.length < gap.length) gaps.push(gap.subarray(chunk.length));
        chunk = chunk.subarray(gap.length);
      }
      if (frame !== undefined && gaps.length === 0) frames.push(frame);
    }
    yield frames;
  }
}

function parse(text: string): Frame {
  try {
    const line = parseLine(text) as unknown as Omit<Frame, 'buffers'> & { readonly buffers?: readonly number[] };
    const buffers = line.buffers?.map((length) => new Uint8Array(length)) ?? [];
    return { ...line, buffers, size: buffers.reduce((sum, { length }) => sum + length, line.size ?? 0) };
  } catch (cause) {
    throw new ClusterError('The response to /api/calls is not from a cluster server: check its address', { cause });
  }
}
