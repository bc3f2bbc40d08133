/** Downloads folders and selections as a ZIP archive, which the browser assembles. */

import { downloadZip } from 'client-zip';
import { integer, size } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { enqueue, type TransferControl } from '../../transfers/queue.ts';
import { saveAs } from '../../transfers/save.ts';
import { fetchChecked } from '../http.ts';
import { expandFolders, type ObjectEntry } from './listing.ts';
import { baseName, s3Path } from './requests.ts';

const archiveBytesMax = 1024 ** 3;
const archiveObjectsMax = 10_000;

/** The browser would otherwise unpack an object that has a `Content-Encoding`. */
const asStored = 'response-content-encoding=identity';

/** No entry may be extracted outside the archive's folder. */
const entryName = (path: string): string =>
  path
    .replaceAll('\\', '%5C')
    .split('/')
    .map((segment) => (/^\.{0,2}$/.test(segment) ? `_${segment}` : segment))
    .join('/');

export async function downloadArchive(
  bucket: string,
  folder: string,
  entries: readonly ObjectEntry[],
): Promise<void> {
  const objects: ObjectEntry[] = [];
  let bytes = 0;
  for await (const batch of expandFolders(bucket, entries)) {
    objects.push(...batch.filter((entry) => !entry.key.endsWith('/') || entry.bytes > 0));
    bytes += batch.reduce((sum, entry) => sum + entry.bytes, 0);
    if (bytes > archiveBytesMax || objects.length > archiveObjectsMax)
      throw new Error(p.buckets.archiveTooLarge(size(archiveBytesMax), integer(archiveObjectsMax)));
  }
  async function* files({ signal, progress }: TransferControl) {
    let done = 0;
    for (const object of objects) {
      progress(done);
      yield {
        name: entryName(object.key.slice(folder.length)),
        input: await fetchChecked(`${s3Path(bucket, object.key)}?${asStored}`, { signal }),
      };
      done += object.bytes;
    }
  }
  const only = entries.length === 1 ? entries[0]?.key : undefined;
  const name = `${baseName((only ?? folder).replace(/\/$/, '')) || bucket}.zip`;
  enqueue([
    { name, bytes, run: async (control) => saveAs(await downloadZip(files(control)).blob(), name) },
  ]);
}
