/** `writePrivate` for a process that serves clients: on a busy disk a sync can take seconds. */
import { mkdir, open, rename } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Writes atomically, with mode 0600. Calls for one path must not overlap. */
export async function savePrivate(path: string, content: string | Uint8Array): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  // `writePrivate` may run in between, so the temporary file has another name.
  const draft = `${path}.saving.new`;
  const file = await open(draft, 'w', 0o600);
  try {
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(draft, path);
  const folder = await open(dirname(path), 'r');
  await folder.sync().finally(() => folder.close());
}
