import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock as clock, createLogger, defaultsOf, systemRandom as random } from '#common';
import {
  type CertificateAndKey,
  createCa,
  issueCertificate,
  lastingFingerprint,
} from './certificates.ts';
import { updateIdentity } from './identity-changes.ts';
import { serveDevices } from './server/serve-devices.ts';
import { wireSettings } from './settings.ts';
import { alpnFramed } from './tls.ts';

const issue = (authority: CertificateAndKey) =>
  issueCertificate({ authority, name: 'node', clock, random });

test('a revocation or a dropped CA closes connections, and refuses new ones', async () => {
  const old = await createCa({ cluster: 'old', clock, random });
  const next = await createCa({ cluster: 'next', clock, random });
  const [ofOld, ofNext, removed] = await Promise.all([issue(old), issue(next), issue(next)]);
  const tls = { ...ofNext, authority: `${old.certificate}\n${next.certificate}` };
  const server = await serveDevices({
    devices: new Map(),
    address: { host: '127.0.0.1', port: 0 },
    cluster: 'test',
    settings: { ...defaultsOf(wireSettings), handshakeMs: 60_000 },
    log: createLogger({ level: 'silent' }),
    tls,
    clock,
    random,
  });
  onTestFinished(() => server.close());
  /** Undefined if the server closes without its challenge. */
  const open = ({ certificate: cert, key }: CertificateAndKey) =>
    new Promise<TLSSocket | undefined>((resolve) => {
      const options = { cert, key, rejectUnauthorized: false, ALPNProtocols: [alpnFramed] };
      const socket = connect({ ...server.address, ...options });
      socket.on('data', () => resolve(socket)).on('close', () => resolve(undefined));
      socket.on('error', () => socket.destroy());
    });
  const expectLockedOut = async (pair: CertificateAndKey, change: object) => {
    const socket = await open(pair);
    expect(socket).toBeDefined();
    await Promise.all([
      socket && once(socket, 'close'),
      updateIdentity(tls, { ...tls, ...change }),
    ]);
    expect(await open(pair)).toBeUndefined();
    expect(await open(ofNext)).toBeDefined();
  };
  await expectLockedOut(removed, { revoked: [lastingFingerprint(removed.certificate)] });
  await expectLockedOut(ofOld, { authority: next.certificate });
});
