/**
 * Compresses the entries of a piece. At its lowest quality, Brotli saves nearly as much as gzip in a
 * third of the time, and passes over random bytes, on which gzip would fall behind the log.
 */
import { brotliCompress, brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import { limits } from "../../base/limits.ts";

/** This quality looks back only 256 KiB. A larger window would only cost memory. */
const params = { [constants.BROTLI_PARAM_QUALITY]: 0, [constants.BROTLI_PARAM_LGWIN]: 18 };

/** A small piece is compressed at once, because the application may keep the thread pool busy. */
export function compressBySize(bytes: Buffer): Buffer | Promise<Buffer> {
  if (bytes.length <= limits.archiveSmallBytes) return compress(bytes);
  // Each chunk of output waits for a turn of the event loop, so one must hold it all.
  const options = { params, chunkSize: bytes.length + 16_384 };
  return new Promise((resolve, reject) => {
    brotliCompress(bytes, options, (error, result) => (error ? reject(error) : resolve(result)));
  });
}

/** A simulated clock needs this for every size, since it cannot wait for the thread pool. */
export function compress(bytes: Buffer): Buffer {
  return brotliCompressSync(bytes, { params });
}

/** Throws zlib's error. */
export function decompress(bytes: Buffer): Buffer {
  return brotliDecompressSync(bytes, { maxOutputLength: limits.archiveObjectMaxBytes });
}
