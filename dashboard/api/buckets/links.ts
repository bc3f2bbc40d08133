/** Links to single files that end by themselves, as Swift's temporary URLs. */
import { addressOf } from '../access.ts';
import { call, headersAt } from '../http.ts';
import { hmac } from './hmac.ts';
import { pathOf, root } from './object-paths.ts';

const header = 'X-Container-Meta-Temp-URL-Key';

/** The container's key, which signs its links; whoever changes it ends them all. */
async function keyOf(container: string): Promise<string> {
  const path = `${root()}/${pathOf(container)}`;
  const known = (await headersAt(path)).get(header);
  if (known !== null && known !== '') return known;
  const random = crypto.getRandomValues(new Uint8Array(24));
  const key = [...random].map((byte) => byte.toString(16).padStart(2, '0')).join('');
  await call(path, { method: 'POST', headers: { [header]: key } });
  return key;
}

/** An address at which everybody can read the file for so many seconds. */
export async function linkTo(container: string, name: string, seconds: number): Promise<string> {
  const [key, store] = await Promise.all([keyOf(container), addressOf('object-store')]);
  const ends = Math.floor(Date.now() / 1000) + seconds;
  const account = store.slice(store.lastIndexOf('/') + 1);
  const signature = hmac(key, `GET\n${ends}\n/v1/${account}/${container}/${name}`);
  const query = new URLSearchParams({ temp_url_sig: signature, temp_url_expires: String(ends) });
  return `${store}/${pathOf(container, name)}?${query}`;
}
