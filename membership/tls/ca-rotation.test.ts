// @slow
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type Clock, systemRandom as random, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { certificatesIn, createCa, lastingFingerprint, type TlsIdentity } from '#wire';
import { dataFolder } from '../folder/data-folder.ts';
import { followSecret, sessionKeyFile } from '../folder/replaceable-secret.ts';
import { CaRotation, clusterTrust, type RotatedMachine } from './ca-rotation.ts';
import { certificateCalls, type NodeCall, updateNode } from './certificate-updates.ts';
import { ensureCa, ensureCertificate, isIssuedBy, isPair, writePair } from './certificates.ts';
import { expiriesOf, expiryNotes } from './expiry.ts';
import { readNodeCertificate } from './node-certificate.ts';
import { decodeRotation, encodeRotation } from './rotation-file.ts';
import { describeRotation } from './rotation-text.ts';

/** Its pauses take no real time. */
class SkippingClock extends VirtualClock {
  override sleep(delayMs: number): Promise<void> {
    return this.advance(delayMs);
  }
}

function scratch() {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-ca-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  return folder;
}

const trusts = ({ authority }: TlsIdentity, { certificate }: TlsIdentity) =>
  certificatesIn(authority).some((ca) =>
    isIssuedBy(certificate, { certificate: ca.toString(), key: '' }),
  );

/** A controller and a storage node. Each `controller()` is a process that has just started. */
async function openCluster(clock: Clock = new SkippingClock()) {
  const [folder, nodeFolder] = [scratch(), scratch()];
  const context = { clock, random, clusterId: 'c' };
  const ensure = (name: string) => ensureCertificate(folder, { file: name, name }, context);
  const [own, tls] = [await ensure('own'), await ensure('shelf')];
  writePair(nodeFolder, 'shelf', tls);
  const files = { secrets: nodeFolder.path('secrets'), name: 'shelf' };
  const reload = async () => void Object.assign(tls, readNodeCertificate(files));
  const calls = certificateCalls({ ...files, tls, reload });
  const node = { isDown: false };
  const call: NodeCall = async (name, args) => {
    if (node.isDown) throw new Error('it is down');
    return Reflect.apply(calls[name], undefined, [args]);
  };
  const machines: RotatedMachine[] = [
    {
      name: 'shelf',
      follow: (_step, trust) => updateNode(call, trust, context),
    },
    {
      name: 'own',
      follow: async () => {
        if (!node.isDown) expect([trusts(own, tls), trusts(tls, own)]).toEqual([true, true]);
        Object.assign(own, await ensure('own'));
      },
    },
  ];
  const identity = { isDown: false, hasOldCa: false, replaced: 0 };
  const replaceTokenKeys = async () => {
    if (identity.isDown) throw new Error('no database');
    identity.replaced++;
  };
  const replaceRoleCas = async () => !identity.hasOldCa;
  const shareFiles = async () => {};
  const parts = { folder, context, isController: () => true, shareFiles, replaceTokenKeys };
  const controller = () =>
    new CaRotation({ ...parts, replaceRoleCas, machines: async () => machines });
  return { folder, nodeFolder, files, context, ensure, own, tls, node, identity, call, controller };
}

test('machines accept each other in every phase, also if each has a new controller', async () => {
  const { own, tls, controller } = await openCluster();
  const before = { ...tls };
  await controller().start({});
  for (const phase of ['trust', 'issue', 'drop']) {
    expect((await controller().report()).phase).toBe(phase);
    await controller().advance();
  }
  expect(await controller().report()).toMatchObject({ phase: null, rotations: 1 });
  expect([trusts(own, tls), trusts(tls, own)]).toEqual([true, true]);
  expect([trusts(own, before), trusts(tls, before)]).toEqual([false, false]);
  expect(tls.key).not.toBe(before.key);
  expect(lastingFingerprint(tls.certificate)).toBe(lastingFingerprint(before.certificate));
});

test('a rotation waits for the operator, and for a machine until it is left out', async () => {
  const { node, controller } = await openCluster();
  const rotation = controller();
  await rotation.start({ holdBefore: 'drop' });
  for (let round = 0; round < 3; round++) await rotation.advance();
  expect(await rotation.report()).toMatchObject({ phase: 'issue', held: true });
  await rotation.start({});
  node.isDown = true;
  for (let round = 0; round < 2; round++) await rotation.advance();
  expect(describeRotation(await rotation.report())).toContain('ca rotate --without shelf`');
  const afterRemoval = { ...(await rotation.report()), isRemovalPending: true };
  expect(describeRotation(afterRemoval)).toContain("the administrator's credentials");
  await rotation.start({ without: ['shelf'] });
  await rotation.advance();
  expect(await rotation.report()).toMatchObject({ phase: null, rotations: 1, without: ['shelf'] });
});

test('a rotation ends only when the keys of tokens and sessions are replaced', async () => {
  const { folder, context, identity, controller } = await openCluster();
  const sessionKey = followSecret(folder, sessionKeyFile, context.clock);
  const rotation = controller();
  identity.isDown = true;
  await rotation.start({});
  for (let round = 0; round < 4; round++) await rotation.advance();
  expect(describeRotation(await rotation.report())).toContain('replaced yet (no database)');
  expect(sessionKey()).toBeUndefined();
  identity.isDown = false;
  await rotation.advance();
  expect([rotation.isRunning, identity.replaced]).toEqual([false, 1]);
  await context.clock.sleep(1_000);
  expect(sessionKey()).toMatch(/^[0-9a-f]{64}$/);
});

test('the token keys are replaced only after the CA of the database', async () => {
  const { identity, controller } = await openCluster();
  identity.hasOldCa = true;
  await controller().start({});
  for (let round = 0; round < 4; round++) await controller().advance();
  expect([(await controller().report()).phase, identity.replaced]).toEqual(['drop', 0]);
  identity.hasOldCa = false;
  await controller().advance();
  expect([controller().isRunning, identity.replaced]).toEqual([false, 1]);
});

test('a node refuses an update that another CA signed, or that it has applied', async () => {
  const { folder, context, call } = await openCluster();
  const trust = { ...(await clusterTrust(folder, context)), revoked: ['ab'] };
  const other = await createCa({ ...context, cluster: 'other' });
  const unsigned = updateNode(call, { ...trust, authorities: [other] }, context);
  await expect(unsigned).rejects.toThrow(withCode('bad-certificate', 'not signed'));
  const twice: NodeCall = (name, args) => call(name, args).then(() => call(name, args));
  await expect(updateNode(twice, trust, context)).rejects.toThrow(
    withCode('bad-certificate', 'outdated'),
  );
});

test('a crash between a new key and its certificate leaves a usable pair', async () => {
  const { folder, nodeFolder, files, ensure, own, tls, controller } = await openCluster();
  const old = { shelf: tls.certificate, own: own.certificate };
  await controller().start({});
  for (let round = 0; round < 2; round++) await controller().advance();
  fs.writeFileSync(nodeFolder.path('secrets', 'shelf.pem'), old.shelf);
  fs.writeFileSync(folder.path('secrets', 'own.pem'), old.own);
  expect([readNodeCertificate(files), await ensure('own')].map(isPair)).toEqual([true, true]);
});

test('no certificate comes near its end in thirty years, with a rotation between', async () => {
  const clock = new SkippingClock();
  const { folder, context, ensure, own, controller } = await openCluster(clock);
  const first = { ...own };
  const notes = (tls: TlsIdentity) => expiryNotes(expiriesOf([tls]), 'm1', clock);
  await controller().start({});
  for (let round = 0; round < 3; round++) await controller().advance();
  for (let halfYear = 0; halfYear < 60; halfYear++) {
    const tls = await ensure('own');
    await clock.advance(182 * 86_400_000);
    expect(notes(tls)).toEqual([]);
    expect(isIssuedBy(tls.certificate, await ensureCa(folder, context))).toBe(true);
  }
  expect(notes(first)).toHaveLength(2);
});

test('a rotation file of version 1', () => {
  const text = fs.readFileSync(join(import.meta.dirname, '../golden/ca-rotation-1.json'), 'utf8');
  const rotation = decodeRotation(text, 'golden');
  expect(rotation).toMatchObject({ generation: 2, phase: 'done', without: ['m3'] });
  expect(JSON.parse(encodeRotation(rotation))).toEqual(JSON.parse(text));
});
