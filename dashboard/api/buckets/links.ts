/** Share links are Swift temporary URLs, which need no S3 access key. */

import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { addressOf } from '../access.ts';
import { call, headersAt } from '../http.ts';
import type { ObjectRef } from './objects.ts';
import { accessChanges } from './permissions.ts';
import { baseName, objectPath, swiftPath } from './requests.ts';

const keyHeader = 'X-Container-Meta-Temp-URL-Key';

/** The bucket's signing key. Ending the bucket's links removes it. */
async function signingKeyOf(bucket: string): Promise<string> {
  const known = (await headersAt(swiftPath(bucket))).get(keyHeader);
  if (known) return known;
  const key = bytesToHex(crypto.getRandomValues(new Uint8Array(24)));
  await call(swiftPath(bucket), { method: 'POST', headers: { [keyHeader]: key } });
  accessChanges.value++;
  return key;
}

export async function shareLink({ bucket, key }: ObjectRef, until: Date): Promise<string> {
  const [secret, endpoint] = await Promise.all([signingKeyOf(bucket), addressOf('object-store')]);
  const expires = Math.floor(until.getTime() / 1_000);
  const signature = hmac(
    sha256,
    utf8ToBytes(secret),
    utf8ToBytes(`GET\n${expires}\n/v1/${baseName(endpoint)}/${bucket}/${key}`),
  );
  return `${endpoint}/${objectPath(bucket, key)}?temp_url_sig=${bytesToHex(signature)}&temp_url_expires=${expires}`;
}
