import { createPrivateKey, X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import type { AddressInfo, Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, expect, test } from 'vitest';
import {
  noObservers,
  ServerTls,
  silentLogger,
  systemClock,
  systemRandom,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createCa, issueCertificate } from '#wire';
import { ownCertificate } from './own-certificate.ts';
import { expiryReport, followCertificate } from './public-tls.ts';

const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-tls-'));
afterAll(() => fs.rmSync(scratch, { recursive: true }));
const derOf = (pem: string) => Buffer.from(pem.replace(/-----.*-----/g, ''), 'base64');
const encodings: Record<string, (pem: string) => string | Buffer> = {
  DER: derOf,
  'DER in base64': (pem) => derOf(pem).toString('base64'),
  'PEM in base64': (pem) => `${Buffer.from(pem).toString('base64')}\n`,
  'UTF-16': (pem) => Buffer.from(`\ufeff${pem.replaceAll('\n', '\r\n')}`, 'utf16le'),
  indented: (pem) => `Bag Attributes:\n${pem.replace(/^/gm, '    ')}`,
  'one line': (pem) => pem.replaceAll('\n', ' '),
  JSON: (pem) => JSON.stringify(pem),
};
const file = (name: string, text: string | Buffer) => {
  fs.writeFileSync(join(scratch, name), text);
  return join(scratch, name);
};

test("an operator's certificate is accepted with its key, and refused with another or none", async () => {
  const parts = { clock: systemClock, random: systemRandom };
  const authority = await createCa({ cluster: 'another', ...parts });
  const issue = () =>
    issueCertificate({ authority, name: 'x', hosts: ['cloud.example.org'], ...parts });
  const [one, other] = await Promise.all([issue(), issue()]);
  const certificate = file('one.pem', `${one.certificate}\n${authority.certificate}`);
  const pair = ownCertificate(certificate, file('one.key', one.key));
  // Clients trust that CA already, so none is returned.
  expect(Object.keys(pair)).toEqual(['certificate', 'key']);
  expect(pair.certificate.match(/BEGIN CERTIFICATE/g)).toHaveLength(2);
  const rootFirst = file(
    'root-first.pem',
    `${authority.certificate}\n${one.key}\n${one.certificate}`,
  );
  expect(ownCertificate(rootFirst, rootFirst)).toEqual(pair);
  for (const [name, encode] of Object.entries(encodings)) {
    const [leaf, key] = [
      file('encoded.crt', encode(one.certificate)),
      file('encoded.key', encode(one.key)),
    ];
    const found = ownCertificate(leaf, key);
    expect([name, pair.certificate.startsWith(found.certificate), found.key]).toEqual([
      name,
      true,
      pair.key,
    ]);
  }
  for (const [type, format] of [
    ['pkcs8', 'pem'],
    ['pkcs8', 'der'],
    ['sec1', 'pem'],
  ] as const) {
    const options = { type, format: format as 'pem', cipher: 'aes-128-cbc', passphrase: 'abcd' };
    const key = file('encrypted.key', createPrivateKey(one.key).export(options));
    expect(() => ownCertificate(certificate, key)).toThrow(
      withCode('bad-certificate', /api.keyFile .*encrypted.key is encrypted/),
    );
  }
  expect(() => ownCertificate(join(scratch, 'one.key'), certificate)).toThrow(
    withCode(
      'bad-certificate',
      /api.certificateFile .*one.key contains no certificate.*PRIVATE KEY/,
    ),
  );
  const cut = file('cut.pem', one.certificate.replace(/\n.*\n/, '\n'));
  expect(() => ownCertificate(cut, join(scratch, 'one.key'))).toThrow(
    withCode('bad-certificate', 'cut.pem is damaged'),
  );
  expect(() => ownCertificate(certificate, file('other.key', other.key))).toThrow(
    withCode('bad-certificate', 'does not match'),
  );
  expect(() => ownCertificate(certificate, '')).toThrow(withCode('bad-certificate', 'api.keyFile'));
  expect(() => ownCertificate(file('no.pem', 'hello'), join(scratch, 'one.key'))).toThrow(
    withCode('bad-certificate', 'api.'),
  );
});

test('a renewed certificate is in use within a minute, and a half-written one never', async () => {
  const parts = { clock: systemClock, random: systemRandom };
  const authority = await createCa({ cluster: 'renewing', ...parts });
  const issue = () =>
    issueCertificate({ authority, name: 'x', hosts: ['127.0.0.1'], ...parts, validDays: 30 });
  const [old, renewed] = await Promise.all([issue(), issue()]);
  const files = [file('in-use.pem', old.certificate), file('in-use.key', old.key)] as const;
  const tls = new ServerTls({ key: old.key, cert: old.certificate });
  const server = tls.createServer({}, (_, response) => response.end('hello'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const [clock, opened] = [new VirtualClock(), new AsyncDisposableStack()];
  const load = async () => ownCertificate(...files);
  followCertificate({ tls, load, clock, log: silentLogger, observers: noObservers }, opened);

  file('in-use.pem', renewed.certificate);
  await clock.advance(60_000);
  expect(await shownBy(server)).toBe(printOf(old.certificate));
  file('in-use.key', renewed.key);
  await clock.advance(60_000);
  expect(await shownBy(server)).toBe(printOf(renewed.certificate));
  await opened.disposeAsync();
  expect(clock.step()).toBe(false);
  server.close();

  const dayMs = 86_400_000;
  const after = (days: number) =>
    expiryReport(renewed.certificate, Date.now() + days * dayMs, 'Renew');
  expect(after(0)).toEqual({ outages: [], notes: [] });
  expect(after(20)).toEqual({
    outages: [],
    notes: [expect.stringMatching(/expires on [\d-]{10}. Renew/)],
  });
  expect(after(31)).toEqual({ outages: [expect.stringContaining(' expired on ')], notes: [] });
});

const printOf = (pem: string) => new X509Certificate(pem).fingerprint256;

/** The certificate that a new client receives. */
function shownBy(server: Server): Promise<string | undefined> {
  const { port } = server.address() as AddressInfo;
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerX509Certificate()?.fingerprint256);
      socket.destroy();
    });
    socket.on('error', reject);
  });
}
