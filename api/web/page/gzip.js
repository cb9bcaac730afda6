// The content of a gzip file, in parts, so that a small file cannot take much memory.

const PACKED_BYTES = 16 << 10; // unpack to at most 17 MB
const UNPACKED_START_BYTES = 16; // hold all byte order marks that a log loses

/**
 * Yields the unpacked parts of a gzip file. Decompressors queue their output without a useful limit, so this one gets
 * the next piece only while it has no part to give.
 * @param {Blob} file @returns {AsyncGenerator<Uint8Array>}
 */
async function* unpackedParts(file) {
  const { DecompressionStream } = /** @type {any} */ (globalThis); // older releases of tsc do not know it
  const { readable, writable } = new DecompressionStream("gzip");
  const reader = readable.getReader();
  const writer = writable.getWriter();
  let at = 0;
  for (;;) {
    const next = reader.read();
    let hasArrived = false;
    next.finally(() => { hasArrived = true; }).catch(() => {}); // The await below gets that error too.
    await null; // lets a part arrive that was queued
    while (!hasArrived && at < file.size) {
      const piece = new Uint8Array(await file.slice(at, at + PACKED_BYTES).arrayBuffer());
      if (hasArrived) break;
      at += PACKED_BYTES;
      await Promise.race([next, writer.write(piece)]);
      if (at >= file.size) writer.close().catch(() => {});
    }
    const { done, value } = await next;
    if (done) return;
    yield value;
  }
}

/**
 * Unpacks a whole gzip file, and returns only the start of its content.
 * @param {Blob} file
 */
async function unpackedStart(file) {
  const start = [];
  for await (const part of unpackedParts(file)) start.push(...part.subarray(0, UNPACKED_START_BYTES - start.length));
  return new Blob([Uint8Array.from(start)]);
}

/**
 * Returns the start of a gzip file's content, and a function that yields all of it from a position on. It throws if
 * any part of the file is damaged, also one that the caller would not read.
 * @param {Blob} file
 */
export async function openGzip(file) {
  const start = await unpackedStart(file);
  // Node.js 20 ignores whatever follows a zero byte after the end, while other programs show that as further content.
  // Nothing was ignored if the file needs its last byte.
  const needsLastByte = await unpackedStart(file.slice(0, file.size - 1)).then(() => false, () => true);
  if (!needsLastByte) throw new Error("the gzip file has data after its end");
  async function* read(from = 0) {
    for await (const part of unpackedParts(file)) {
      yield part.subarray(from);
      from = Math.max(0, from - part.length);
    }
  }
  return { start, read };
}
