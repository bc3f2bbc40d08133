/**
 * Large files, sent in slices:
 *   1. each slice is an object in the container NAME_segments, below the file's name, time and size, as the `swift` client does it;
 *   2. slices that are there already are not sent again, so whoever drops the same file once more goes on where it broke off;
 *   3. a manifest puts them together, and only then is the file there.
 */
import { call, isLocked, Problem } from '../http.ts';
import { upload } from '../upload.ts';
import { pathOf, root } from './object-paths.ts';

const mib = 1024 ** 2;
/** Smaller files are sent whole: beginning anew costs little. */
export const slicedFrom = 16 * mib;
const sliceMib = 8;
const slicesMax = 1_000;
const triesMax = 30;
const againMs = 1_000;
const againMsMax = 15_000;

interface Slice {
  readonly name: string;
  readonly bytes: number;
}

/** Where the slices of a container's files lie. */
export const slicesOf = (container: string): string => `${container}_segments`;

export async function sendSliced(
  container: string,
  name: string,
  file: File,
  progress: (bytes: number) => void,
): Promise<void> {
  const store = slicesOf(container);
  // The same file gives the same slices, whenever it is sent.
  const sliceBytes = Math.max(sliceMib, Math.ceil(file.size / slicesMax / mib)) * mib;
  const prefix = `${name}/slo/${file.lastModified / 1000}/${file.size}/${sliceBytes}/`;
  await call(`${root()}/${pathOf(store)}`, { method: 'PUT' });
  const query = new URLSearchParams({ format: 'json', prefix });
  const listed = await call<readonly Slice[]>(`${root()}/${pathOf(store)}?${query}`);
  const there = new Map(listed.map((slice) => [slice.name, slice.bytes]));

  const manifest: { readonly path: string; readonly size_bytes: number }[] = [];
  for (let at = 0; at < file.size; at += sliceBytes) {
    const part = file.slice(at, at + sliceBytes);
    const slice = prefix + String(at / sliceBytes).padStart(8, '0');
    if (there.get(slice) !== part.size)
      await persist(() =>
        upload(
          `${root()}/${pathOf(store, slice)}`,
          new File([part], file.name),
          'application/octet-stream',
          (bytes) => progress(at + bytes),
        ),
      );
    manifest.push({ path: `/${store}/${slice}`, size_bytes: part.size });
    progress(at + part.size);
  }
  const path = `${root()}/${pathOf(container, name)}?multipart-manifest=put`;
  const headers = { 'Content-Type': file.type || 'application/octet-stream' };
  await persist(() => call(path, { method: 'PUT', body: manifest, headers }));
}

/** Again and again while the cloud cannot be reached, and once somebody has logged in anew. */
async function persist(work: () => Promise<unknown>): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      await work();
      return;
    } catch (error) {
      const status = error instanceof Problem ? error.status : 400;
      const canPass = status === 0 || status === 401 || status >= 500;
      if (!canPass || tries >= triesMax) throw error;
      if (status === 401) await unlocked();
      else await rest(Math.min(againMs * 2 ** (tries - 1), againMsMax));
    }
  }
}

const rest = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

function unlocked(): Promise<void> {
  isLocked.value = true;
  return new Promise((resolve) => {
    const stop = isLocked.subscribe((locked) => {
      if (locked) return;
      // It may be told at once, before there is anything to stop.
      queueMicrotask(() => stop());
      resolve();
    });
  });
}
