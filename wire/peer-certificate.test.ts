import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer, type TLSSocket } from 'node:tls';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Clock, systemRandom as random, systemClock } from '#common';
import { type CertificateAndKey, createCa, issueCertificate } from './certificates.ts';
import { connectWithinCluster, isTrustedPeer } from './peer-certificate.ts';

const yearUs = 365 * 86_400e6;
/** The cluster's time, on a machine whose system clock is `years` behind it. */
const clusterTime = (years: number): Clock => ({
  ...systemClock,
  nowUs: () => systemClock.nowUs() + years * yearUs,
});

let ca: CertificateAndKey;
let impostor: CertificateAndKey;

beforeAll(async () => {
  const parts = { cluster: 'test', clock: clusterTime(-4), random };
  [ca, impostor] = await Promise.all([createCa(parts), createCa(parts)]);
});

const issue = (years: number, authority = ca) =>
  issueCertificate({ authority, name: 'node', clock: clusterTime(years), random });

/** Whether each side accepts the other, when `shown` is the certificate of that other side. */
async function accepts(shown: CertificateAndKey, clock: Clock, servername?: string) {
  const own = { ca: ca.certificate, cert: shown.certificate, key: shown.key };
  const trust = { authority: ca.certificate, clock };
  const server = createServer({ ...own, requestCert: true, rejectUnauthorized: false });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const byServer = Promise.withResolvers<boolean>();
  let received = '';
  server.on('tlsClientError', () => byServer.resolve(false));
  server.on('secureConnection', (socket: TLSSocket) => {
    const isTrusted = isTrustedPeer(socket, trust);
    socket.on('data', (data) => (received += data)).on('error', () => socket.destroy());
    socket.on('close', () => byServer.resolve(isTrusted));
  });
  const { port } = server.address() as AddressInfo;
  const options = { ...own, host: '127.0.0.1', port, ...(servername && { servername }) };
  const client = connectWithinCluster(options, trust);
  client.on('error', () => client.destroy()).end('secret');
  client.resume();
  return { server: await byServer.promise, client: received !== '' };
}

test.each([3, -3])(
  'a system clock %d years behind does not prevent a connection',
  async (years) => {
    const accepted = await accepts(await issue(years), clusterTime(years));
    expect(accepted).toEqual({ server: true, client: true });
  },
);

test('another CA, another name and a date that is out by the cluster time are refused', async () => {
  const refused = { server: false, client: false };
  expect(await accepts(await issue(3, impostor), clusterTime(3))).toEqual(refused);
  expect(await accepts(await issue(-3), clusterTime(3))).toEqual(refused);
  expect(await accepts(await issue(3), clusterTime(1))).toEqual(refused);
  expect(await accepts(await issue(3), clusterTime(3), 'other')).toMatchObject({ client: false });
});
