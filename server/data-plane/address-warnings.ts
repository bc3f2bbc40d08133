/** Warnings about address settings that are valid but probably unintended. */

import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { type ApiSettings, publicUrlsOf } from '#core/api/settings';
import { isLoopback } from '#membership/ports';

export async function addressWarnings(
  host: string,
  api: ApiSettings,
  resolve: (name: string) => Promise<{ readonly address: string }> = lookup,
): Promise<string[]> {
  const warnings: string[] = [];
  // Debian's installer maps the machine's own name to 127.0.1.1.
  const address = isIP(host) === 0 ? (await resolve(host)).address : host;
  if (isLoopback(address) && !isLoopback(host))
    warnings.push(
      `--host ${host} resolves to the loopback address ${address} (see /etc/hosts), so other machines cannot connect. Set api.publicHost to ${host} and restart with --host 0.0.0.0`,
    );
  else if (isLoopback(address) && api.publicHost !== '' && !isLoopback(api.publicHost))
    warnings.push(
      `api.publicHost is ${api.publicHost}, but the cloud listens only on the loopback address ${address}. Restart with --host 0.0.0.0`,
    );
  const https = publicUrlsOf(api).find(({ protocol }) => protocol === 'https:');
  if (https !== undefined && !api.tls && api.trustedProxies.length === 0)
    warnings.push(
      `Requests through ${https.origin} count as plain HTTP from the proxy's address. Add the proxy to api.trustedProxies`,
    );
  if (api.trustedProxies.length > 0 && api.publicUrl === '' && api.publicHost === '')
    warnings.push(
      'The service catalog names the listening address, so OpenStack clients bypass the proxy after they log in. Set api.publicUrl',
    );
  return warnings;
}
