/** A document, a listing and a manifest of those that `test/external/large-documents` sends. */
// @needs root
import { test } from 'vitest';
import { survive } from '../support/memory/survive.ts';

test('slow clients do not end a server with 512 MiB', { timeout: 600_000 }, async () => {
  await survive([
    's3 CompleteMultipartUpload',
    's3 ListObjectsV2',
    'swift PutObject: a manifest of empty lists',
  ]);
});
