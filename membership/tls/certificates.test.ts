import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  systemClock as clock,
  noObservers,
  systemRandom as random,
  silentLogger,
  systemClock,
  VirtualClock,
} from '#common';
import { createCa, issueCertificate, lastingFingerprint, renewCertificate } from '#wire';
import { dataFolder } from '../folder/data-folder.ts';
import {
  ensureCertificate,
  fingerprintOf,
  isCaRenewalDue,
  isRenewalDue,
  keepRenewed,
  writePair,
} from './certificates.ts';

const cluster = 'some-cluster';

test('an expiring CA and certificate are renewed, and old and new ones accept each other', async () => {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-certificates-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  const soon = { clock, random, validDays: 10 };
  const authority = writePair(folder, 'authority', await createCa({ cluster, ...soon }));
  const old = await issueCertificate({ authority, name: 'n', hosts: ['10.0.0.1', '::1'], ...soon });
  writePair(folder, 'own', old);
  const ensure = () =>
    ensureCertificate(
      folder,
      { file: 'own', name: 'n' },
      { clock: systemClock, random, clusterId: cluster },
    );
  const renewed = await ensure();
  expect([
    isRenewalDue(renewed.certificate, systemClock),
    isCaRenewalDue(renewed.authority, systemClock),
  ]).toEqual([false, false]);
  for (const own of [old, renewed].map(({ certificate }) => new X509Certificate(certificate)))
    for (const ca of [authority.certificate, renewed.authority].map(
      (pem) => new X509Certificate(pem),
    )) {
      expect(own.checkIssued(ca) && own.verify(ca.publicKey)).toBe(true);
      expect([own.checkIP('10.0.0.1'), own.checkIP('::1')]).toEqual(['10.0.0.1', '::1']);
    }
  expect(await ensure()).toEqual(renewed);
});

test('a machine keeps its first fingerprint through renewals', async () => {
  const signer = { authority: await createCa({ cluster, clock, random }), clock, random };
  const { certificate } = await issueCertificate({ ...signer, name: 'n' });
  const twice = await renewCertificate(await renewCertificate(certificate, signer), signer);
  for (const one of [certificate, twice])
    expect(lastingFingerprint(one)).toBe(fingerprintOf(certificate));
});

test('renewal is checked every hour, and soon after the time is confirmed', async () => {
  const virtual = new VirtualClock();
  let [renewals, isConfirmed] = [0, false];
  virtual.isConfirmed = () => isConfirmed;
  const authority = await createCa({ cluster, clock, random });
  const pair = await issueCertificate({ authority, name: 'n', clock, random });
  const tls = { ...pair, authority: authority.certificate };
  const renew = async () => {
    renewals += 1;
    return tls;
  };
  const opened = new AsyncDisposableStack();
  onTestFinished(() => opened.disposeAsync());
  keepRenewed(tls, { renew, log: silentLogger, observers: noObservers, clock: virtual }, opened);
  await virtual.advance(600_000);
  expect(renewals).toBe(1);
  isConfirmed = true;
  await virtual.advance(30_000);
  expect(renewals).toBe(2);
  await virtual.advance(3_600_000);
  expect(renewals).toBe(3);
});
