/** Compares the cloud's backup with its objects. */
import { buffer } from 'node:stream/consumers';
import { assert } from '#common';
import { type NameVersions, readContainer } from '#objects/for-replicator';
import { type CloudParts, openRepository } from '../cloud-parts.ts';
import { readBody } from '../repository/bodies.ts';
import { objectPrefix, parseObjectKey } from '../repository/entries.ts';
import { IndexReader } from '../repository/index-reader.ts';
import { readManifest } from '../repository/manifests.ts';
import { contentOf, withVersion } from '../stored-versions.ts';

/** The number of its versions that are unchanged in the cloud. Each must have the same bytes. */
export async function countEqual(parts: CloudParts, id: string): Promise<number> {
  const { context } = parts.objects.internals;
  const protection = await parts.records.protection.find();
  assert(protection !== undefined, 'the cloud is protected');
  const repository = openRepository(parts, protection.access);
  const index = new IndexReader(repository, (await readManifest(repository, id)).branches);
  let count = 0;
  for await (const [key, { body, content }] of index.scan(objectPrefix)) {
    const { bucket, name, order } = parseObjectKey(key);
    const container = body && (await readContainer(context, bucket));
    if (body === undefined || container === undefined) continue;
    const pick = (versions: NameVersions) => versions.at(order);
    await withVersion(context, { container, name, pick }, async ({ row, read }) => {
      if (contentOf(container, row) !== content) return;
      const original = await read({ offset: 0, length: body.size });
      assert(original.equals(await buffer(readBody(repository, body))), 'the backup has its bytes');
      count += 1;
    });
  }
  return count;
}
