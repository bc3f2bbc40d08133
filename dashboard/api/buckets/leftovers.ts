/** Slices of uploads that were broken off, and that nobody has gone on with. */
import type { Named } from '../../live/collection.ts';
import { reach } from '../http.ts';
import { pathOf, root } from './object-paths.ts';
import { deleteAll, namesIn } from './objects.ts';
import { slicesOf } from './segments.ts';
import { versionsOf } from './versions.ts';

/** The file's own name is what they are found by; `id` is what all of its slices begin with. */
export type Leftover = Named;

/** As this page and the `swift` client name them: FILE/[slo/]TIME/BYTES/SLICE BYTES/NUMBER */
const slice = /^(.+?)\/(?:slo\/)?[\d.]+\/\d+\/\d+\/(?=\d+$)/;

export async function leftoversOf(container: string): Promise<readonly Leftover[]> {
  const names = await namesIn(slicesOf(container), '');
  const uploads = new Map<string, Leftover>();
  for (const name of names) {
    const [id, file] = slice.exec(name) ?? [];
    if (id !== undefined && file !== undefined) uploads.set(id, { id, name: file });
  }
  const found: Leftover[] = [];
  const used = new Map<string, string>();
  for (const upload of uploads.values()) {
    const manifests = used.get(upload.name) ?? (await manifestsOf(container, upload.name));
    used.set(upload.name, manifests);
    if (!manifests.includes(JSON.stringify(`/${slicesOf(container)}/${upload.id}`).slice(1, -1)))
      found.push(upload);
  }
  return found;
}

/** Of the file as it is, and of its former versions. */
async function manifestsOf(container: string, name: string): Promise<string> {
  const texts: string[] = [];
  for (const { id } of await versionsOf(container, name)) {
    const query = new URLSearchParams({ 'multipart-manifest': 'get' });
    if (id !== 'null') query.set('version-id', id);
    const answer = await reach(`${root()}/${pathOf(container, name)}?${query}`);
    const isManifest = answer.headers.get('X-Static-Large-Object') !== null;
    if (isManifest) texts.push(await answer.text());
    else await answer.body?.cancel();
  }
  return texts.join('\n');
}

export const deleteLeftover = async (container: string, { id }: Leftover): Promise<void> =>
  deleteAll(slicesOf(container), await namesIn(slicesOf(container), id));
