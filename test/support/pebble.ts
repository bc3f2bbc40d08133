/** Pebble, Let's Encrypt's ACME CA for tests, behind a relay that can answer in its place. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import type { ServerResponse } from 'node:http';
import { createServer, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  type Clock,
  noObservers,
  silentLogger,
  systemClock,
  systemNet,
  systemRandom,
} from '#common';
import { type Overrides, settingsWith } from '#common/testing/settings';
import { until } from '#common/testing/until';
import { type ApiSettings, apiSettings } from '#core/api/settings';
import { dataFolder } from '#membership/folder/data-folder';
import { createCa, issueCertificate } from '#wire';
import { AcmeCertificate } from '../../membership/tls/acme-certificate.ts';
import { freePortBase, scratchFolder } from './cloud.ts';

export type Pebble = Awaited<ReturnType<typeof startPebble>>;

export async function startPebble(program = 'pebble') {
  const scratch = scratchFolder('acme');
  const file = (name: string, content: string): string => {
    fs.writeFileSync(join(scratch, name), content);
    return join(scratch, name);
  };
  const port = await freePortBase();
  const parts = { clock: systemClock, random: systemRandom };
  const pebbleCa = await createCa({ cluster: 'pebble', ...parts });
  const { key, certificate: cert } = await issueCertificate({
    authority: pebbleCa,
    name: 'x',
    hosts: ['127.0.0.1'],
    ...parts,
  });
  const pebble = {
    listenAddress: `127.0.0.1:${port}`,
    managementListenAddress: `127.0.0.1:${port + 1}`,
    certificate: file('pebble.pem', cert),
    privateKey: file('pebble.key', key),
    httpPort: port + 2,
    tlsPort: port + 3,
  };
  const env = {
    PATH: process.env.PATH,
    PEBBLE_VA_NOSLEEP: '1',
    PEBBLE_WFE_NONCEREJECT: '0',
    PEBBLE_AUTHZREUSE: '0',
  };
  const child = spawn(program, ['-config', file('pebble.json', JSON.stringify({ pebble }))], {
    env,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => (output += chunk));
  await once(child, 'spawn');
  await until(
    async () => output,
    (output) => output.includes('Listening on'),
  );

  const relay = createServer({ key, cert }, async (incoming, response) => {
    const { method, url: path = '', headers } = incoming;
    const body = await text(incoming);
    ca.paths.push(path);
    const fault = Object.entries(ca.faults).find(([prefix]) => path.startsWith(prefix));
    if (fault !== undefined) return void fault[1](response);
    request(
      { host: '127.0.0.1', port, method, path, headers, ca: pebbleCa.certificate },
      (answer) => {
        if (path === '/order-plz' && answer.statusCode === 201)
          ca.orders.push(JSON.parse(Buffer.from(JSON.parse(body).payload, 'base64url').toString()));
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
      },
    )
      .on('error', () => response.writeHead(502).end())
      .end(body);
  });
  await once(relay.listen(port + 4, '127.0.0.1'), 'listening');

  const clock: Clock = {
    ...systemClock,
    nowUs: () => systemClock.nowUs() + ca.aheadMs * 1000,
    sleep: () => systemClock.sleep(20),
  };
  const settings = {
    acmeDirectory: `https://127.0.0.1:${port + 4}/dir`,
    acmeTrustFile: file('trusted.pem', pebbleCa.certificate),
    acmeNames: 'localhost',
    acmePort: port + 2,
    acmeContact: 'operator@example.org',
  };
  const ca = {
    port,
    scratch,
    settings,
    /** Path prefix → what the relay does instead of asking the CA. */
    faults: {} as Record<string, (response: ServerResponse) => unknown>,
    paths: [] as string[],
    /** The orders that the CA accepted. */
    orders: [] as { readonly replaces?: string }[],
    /** The offset of the clients' clock. */
    aheadMs: 0,
    /** An ACME client like the one that a cloud in this folder creates. */
    client: (folder: string, changes: Overrides<ApiSettings> = {}, responseMsMax = 120_000) =>
      new AcmeCertificate({
        net: systemNet,
        folder: dataFolder(join(scratch, folder)),
        baseAddress: { host: '127.0.0.1', portBase: port },
        settings: settingsWith(apiSettings, { ...settings, ...changes }),
        log: silentLogger,
        observers: noObservers,
        clock,
        responseMsMax,
      }),
    close: (): void => {
      child.kill();
      relay.close().closeAllConnections();
      fs.rmSync(scratch, { recursive: true });
    },
  };
  return ca;
}
