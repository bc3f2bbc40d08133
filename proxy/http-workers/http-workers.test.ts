import { request } from 'node:https';
import { TLSSocket } from 'node:tls';
import { expect, test } from 'vitest';
import { defaultsOf, ServerTls, silentLogger, systemClock, systemRandom } from '#common';
import { createAuthority, issueCertificate } from '#wire';
import { proxySettings } from '../settings.ts';
import { HttpWorkers } from './http-workers.ts';

const clock = systemClock;

async function pairFor(name: string) {
  const parts = { clock, random: systemRandom };
  const authority = await createAuthority({ cluster: 'c', ...parts });
  const { key, certificate } = await issueCertificate({
    authority,
    name,
    hosts: ['127.0.0.1'],
    ...parts,
  });
  return { key, cert: certificate };
}

/** The name in the certificate that it shows, and what it says. */
function ask(port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { port, host: '127.0.0.1', rejectUnauthorized: false, agent: false };
    const asked = request(options, (response) => {
      const { socket } = response;
      const name = socket instanceof TLSSocket ? socket.getPeerCertificate().subject.CN : '';
      response.setEncoding('utf8').on('data', (text) => resolve(`${name}: ${text}`));
    });
    asked.on('error', reject).end();
  });
}

test('an HTTP worker answers, takes a renewed certificate, and ends when it is told to leave', async () => {
  const tls = new ServerTls(await pairFor('first'));
  const settings = defaultsOf(proxySettings);
  const workers = new HttpWorkers({ settings, tls, clock, log: silentLogger });
  const reply = async () => ({ status: 200, headers: {}, body: 'hello' });
  const listener = { name: 'd', address: { host: '127.0.0.1', port: 0 } };
  workers.add(listener, { handler: reply, refuse: reply });
  const worker = await workers.start();
  const [port = 0] = worker.ports;
  expect(workers.areOpen()).toBe(true);
  expect(await ask(port)).toBe('first: hello');
  tls.replace(await pairFor('second'));
  await expect.poll(() => ask(port), { timeout: 200_000 }).toBe('second: hello');
  worker.tell({ say: 'leave' });
  await worker.ended;
  expect(workers.areOpen()).toBe(false);
  await expect(ask(port)).rejects.toThrow();
  await workers.close();
});
