/** Links to single files that end by themselves, as Swift's temporary URLs. */

import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, randomBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { addressOf } from '../access.ts';
import { call, headersAt } from '../http.ts';
import { pathOf, root } from './object-paths.ts';

const header = 'X-Container-Meta-Temp-URL-Key';

/** The container's key, which signs its links; whoever changes it ends them all. */
async function keyOf(container: string): Promise<string> {
  const path = `${root()}/${pathOf(container)}`;
  const known = (await headersAt(path)).get(header);
  if (known !== null && known !== '') return known;
  const key = bytesToHex(randomBytes(24));
  await call(path, { method: 'POST', headers: { [header]: key } });
  return key;
}

/** An address at which everybody can read the file for so many seconds. */
export async function linkTo(container: string, name: string, seconds: number): Promise<string> {
  const [key, store] = await Promise.all([keyOf(container), addressOf('object-store')]);
  const ends = Math.floor(Date.now() / 1000) + seconds;
  const account = store.slice(store.lastIndexOf('/') + 1);
  const signature = bytesToHex(
    hmac(
      sha256,
      utf8ToBytes(key),
      utf8ToBytes(`GET\n${ends}\n/v1/${account}/${container}/${name}`),
    ),
  );
  const query = new URLSearchParams({ temp_url_sig: signature, temp_url_expires: String(ends) });
  return `${store}/${pathOf(container, name)}?${query}`;
}
