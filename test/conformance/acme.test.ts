/** Certificates from an authority that others wrote for tests of ACME's clients, which forgets some of its numbers and looks at names as a public one does. */
import { type ChildProcess, spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { apiSettings } from '#cloud/api';
import { defaultsOf, silentLogger, systemClock, systemRandom } from '#common';
import { dataFolder } from '#membership/data-folder';
import { createAuthority, issueCertificate } from '#wire';
import { AcmeCertificate } from '../../server/acme/certificate.ts';
import { freePortBase } from '../support/cloud.ts';

const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-acme-'));
const file = (name: string, text: string): string => {
  fs.writeFileSync(join(scratch, name), text);
  return join(scratch, name);
};
let port: number;
let trusted: string;
let authority: ChildProcess;
let said = '';

beforeAll(async () => {
  port = await freePortBase();
  const parts = { clock: systemClock, random: systemRandom };
  const own = await createAuthority({ cluster: 'pebble', ...parts });
  const issued = await issueCertificate({
    authority: own,
    name: 'x',
    hosts: ['localhost'],
    ...parts,
  });
  trusted = file('trusted.pem', own.certificate);
  const pebble = {
    listenAddress: `127.0.0.1:${port}`,
    managementListenAddress: `127.0.0.1:${port + 1}`,
    certificate: file('pebble.pem', issued.certificate),
    privateKey: file('pebble.key', issued.key),
    httpPort: port + 2,
    tlsPort: port + 3,
    ocspResponderURL: '',
  };
  const env = { PATH: process.env.PATH, PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '15' };
  const config = file('pebble.json', JSON.stringify({ pebble }));
  authority = spawn('pebble', ['-config', config], { env });
  await new Promise<void>((resolve, reject) => {
    const hear = (chunk: Buffer) => {
      said += chunk;
      if (said.includes('Listening on')) resolve();
    };
    authority.stdout?.on('data', hear);
    authority.stderr?.on('data', hear);
    authority.once('error', reject);
    authority.once('exit', () => reject(new Error(said)));
  });
});
afterAll(() => {
  authority.kill();
  fs.rmSync(scratch, { recursive: true });
});

const certificateFor = (folder: string, acmeNames: string, clock = systemClock) =>
  new AcmeCertificate({
    folder: dataFolder(join(scratch, folder)),
    clock,
    log: silentLogger,
    place: { host: '127.0.0.1', portBase: port },
    settings: {
      ...defaultsOf(apiSettings),
      acmeDirectory: `https://localhost:${port}/dir`,
      acmeTrustFile: trusted,
      acmeNames,
      acmePort: port + 2,
      acmeContact: 'operator@example.org',
    },
  });

test('a certificate is given, kept, and renewed when a third of its time is left', async () => {
  const first = await certificateFor('one', 'localhost').find();
  const { validToDate, subjectAltName } = new X509Certificate(first.certificate);
  expect(subjectAltName).toBe('DNS:localhost');
  // With those between it and the authority.
  expect(first.certificate.match(/BEGIN CERTIFICATE/g)?.length).toBeGreaterThan(1);
  expect(await certificateFor('one', 'localhost').find()).toEqual(first);

  const lateUs = (validToDate.getTime() - 86_400_000) * 1000;
  const late = { ...systemClock, nowUs: () => lateUs };
  const renewed = await certificateFor('one', 'localhost', late).find();
  expect(renewed.certificate).not.toBe(first.certificate);
});

test('a name that leads elsewhere gets none, and the authority says why', async () => {
  await expect(certificateFor('two', 'nowhere.invalid').find()).rejects.toMatchObject({
    code: 'acme-refused',
    message: expect.stringContaining('nowhere.invalid'),
  });
  expect(() => certificateFor('two', '')).toThrow('127.0.0.1 is no name');
});
