// The way to the server where a filter lets no WebSocket through (`server/src/gateway/frames.rs`). To the runtime it is
// one: `socket` gets its methods here, and tells what happens.

const LENGTH_BYTES = 4;
// A proxy that holds answers back lets nothing through this way either.
const PATIENCE_MS = 10000;
// A WebSocket may neither open nor close.
const OPEN_LIMIT_MS = 3000;

// Whether a WebSocket opens after all: the server may just have been away.
const isOpen = (url, protocol) =>
  new Promise((done) => {
    const socket = new WebSocket(url, protocol);
    const end = (hasOpened) => {
      done(hasOpened);
      socket.close();
    };
    socket.onclose = () => done(false);
    socket.onopen = () => end(true);
    setTimeout(end, OPEN_LIMIT_MS, false);
  });

function framed(frame) {
  const bytes = new Uint8Array(LENGTH_BYTES + frame.length);
  new DataView(bytes.buffer).setUint32(0, frame.length, true);
  bytes.set(frame, LENGTH_BYTES);
  return bytes;
}

// Each frame of an answer, as soon as it is whole.
async function* framesOf(body) {
  let rest = new Uint8Array(0);
  const reader = body.getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    const bytes = new Uint8Array(rest.length + value.length);
    bytes.set(rest);
    bytes.set(value, rest.length);
    let at = 0;
    while (at + LENGTH_BYTES <= bytes.length) {
      const end = at + LENGTH_BYTES + new DataView(bytes.buffer).getUint32(at, true);
      if (end > bytes.length) break;
      yield bytes.slice(at + LENGTH_BYTES, end);
      at = end;
    }
    rest = bytes.slice(at);
  }
}

async function follow(socket, address, protocol, control) {
  const headers = { 'x-worker-protocol': protocol };
  const send = (path, body) =>
    fetch(address + path, { method: 'POST', headers, body, cache: 'no-store', signal: control.signal });
  const timer = setTimeout(() => control.abort(), PATIENCE_MS);
  const answer = await send('', null);
  if (!answer.ok) return;
  let waiting = [];
  let path = null;
  let isSending = false;
  // One request after the other, as frames have an order.
  async function flush() {
    if (isSending) return;
    isSending = true;
    while (waiting.length > 0) {
      const body = new Blob(waiting);
      waiting = [];
      chargeData(REQUEST_BYTES);
      const taken = await send(path, body).catch(() => null);
      if (!taken?.ok) control.abort();
    }
    isSending = false;
  }
  // What is given lies in memory that changes.
  socket.send = (frame) => {
    waiting.push(framed(frame));
    flush();
  };
  for await (const frame of framesOf(answer.body)) {
    if (path === null) {
      clearTimeout(timer);
      path = `/${new TextDecoder().decode(frame)}`;
      socket.onopen?.();
    } else if (frame.length === 0) {
      socket.send(frame);
    } else {
      socket.onmessage?.({ data: frame.buffer });
    }
  }
}

export async function connect(socket, url, protocol) {
  const control = new AbortController();
  socket.close = () => control.abort();
  if (!(await isOpen(url, protocol)) && !socket.isClosed) {
    const address = url.replace(/^ws/, 'http').replace('ws/worker', 'frames');
    await follow(socket, address, protocol, control).catch(() => null);
  }
  control.abort();
  socket.onclose?.();
}
