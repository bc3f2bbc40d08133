/** Tells all threads of the process where the native library is, also those that started while it was being built. */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { loadNativeChecksums, type NativeChecksums } from './native-checksums.ts';

interface Offer {
  readonly file: string;
  /** In shared memory; 1 once the file may be loaded. */
  readonly ready: Int32Array;
}

const key = 'pileus.native-checksums';

let offer = inheritedOffer();
let loaded: NativeChecksums | undefined;

/** Call it before threads start. The returned function puts the file to use, and throws if it cannot be loaded. */
export function offerNativeChecksums(file: string): () => void {
  const ready = new Int32Array(new SharedArrayBuffer(4));
  offer = { file, ready };
  setEnvironmentData(key, offer);
  return () => {
    loaded = loadNativeChecksums(file);
    Atomics.store(ready, 0, 1);
  };
}

/** Cheap enough for every call. The process has the file open by then, so loading it in another thread only takes a reference. */
export function findNativeChecksums(): NativeChecksums | undefined {
  if (loaded === undefined && offer?.ready[0] === 1) loaded = loadNativeChecksums(offer.file);
  return loaded;
}

function inheritedOffer(): Offer | undefined {
  const data: unknown = getEnvironmentData(key);
  if (typeof data !== 'object' || data === null || !('file' in data && 'ready' in data))
    return undefined;
  const { file, ready } = data;
  return typeof file === 'string' && ready instanceof Int32Array ? { file, ready } : undefined;
}
