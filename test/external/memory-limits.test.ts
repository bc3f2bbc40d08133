/**
 * Under each memory limit, 5,000 slow downloads and 1,000 uploads beside a backup cause no kill.
 * It prints the peaks and the answers. `PILEUS_TEST_LIMITS_MIB` lists the limits.
 */
// @needs root
// @covers common/memory server/memory-budget.ts

import * as fs from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import aws4 from 'aws4';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock, systemRandom } from '#common';
import { Cgroup, cgroupProblem, cgroupRoot, isUnified } from '#common/confinement/cgroups';
import { until } from '#common/testing/until';
import { type CloudInfo, launcher, runOk } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';
import { S3Client } from '../support/s3-client.ts';

const mib = 2 ** 20;
const limitsMib = (process.env.PILEUS_TEST_LIMITS_MIB ?? '256,512,1024').split(',').map(Number);
const [downloads, uploads, rounds] = [5_000, 1_000, 100];
const body = systemRandom.bytes(16 * mib);
const uploadBytes = 4 * mib;
const timeoutMs = 900_000;
/** Every second object is encrypted. */
const encryptionOf = (at: number): Record<string, string> =>
  at % 2 === 0 ? {} : { 'x-amz-server-side-encryption': 'AES256' };

/** Clients on a connection each. Those that download read 32 KiB a second. */
class Crowd {
  /** How many got each answer. */
  readonly answers: Record<string, number> = {};
  answered = 0;
  private readonly info: CloudInfo;
  private readonly sockets = new Set<Socket>();
  private readonly reading = setInterval(() => {
    for (const socket of this.sockets) socket.read(Math.min(socket.readableLength, 32_768));
  }, 1_000);

  constructor(info: CloudInfo) {
    this.info = info;
  }

  send(method: 'GET' | 'PUT', path: string, more: Record<string, string> = {}): Socket {
    const { host, hostname, port } = new URL(this.info.endpoints.s3);
    const { access_key: accessKeyId, secret_key: secretAccessKey } = this.info.s3;
    const unsigned = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', ...more };
    const request = { host, service: 's3', region: 'us-east-1', method, path, headers: unsigned };
    const { headers = {} } = aws4.sign(request, { accessKeyId, secretAccessKey });
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    const socket = connect(Number(port), hostname).on('error', () => socket.destroy());
    let isAnswered = false;
    const note = () => {
      if (isAnswered) return;
      isAnswered = true;
      const answer = `${method} ${socket.read(12)?.toString().slice(9) ?? 'closed'}`;
      this.answers[answer] = (this.answers[answer] ?? 0) + 1;
      this.answered += 1;
    };
    socket.once('readable', note).once('close', note);
    socket.write(`${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n`);
    this.sockets.add(socket);
    return socket;
  }

  close(): void {
    clearInterval(this.reading);
    for (const socket of this.sockets) socket.destroy();
  }
}

/** What the kernel cannot reclaim. Version 1 of cgroups does not count sockets, so this does. */
function usedBytes(name: string, port: number): { processes: number; sockets: number } {
  const folder = join(cgroupRoot, isUnified() ? '' : 'memory', 'pileus-jobs', name);
  const stat = fs.readFileSync(join(folder, 'memory.stat'), 'utf8');
  let [processes, sockets] = [0, 0];
  for (const [, bytes] of stat.matchAll(/^(?:anon|rss|shmem) (\d+)/gm)) processes += Number(bytes);
  const hexPort = port.toString(16).toUpperCase().padStart(4, '0');
  const queues = new RegExp(`: \\w+:${hexPort} \\S+ \\w+ (\\w+):(\\w+)`, 'g');
  for (const [, sent, received] of fs.readFileSync('/proc/net/tcp', 'utf8').matchAll(queues))
    sockets += Number(`0x${sent}`) + Number(`0x${received}`);
  return { processes, sockets };
}

test.each(limitsMib)(
  'a crowd beside a backup causes no kill at %i MiB',
  async (limitMib) => {
    expect(cgroupProblem('jobs')).toBeUndefined();
    const [target, cloud] = await Promise.all([startStorage('target'), startStorage('limited')]);
    const name = `memory-${process.pid}-${limitMib}`;
    const group = new Cgroup('jobs', name);
    const crowd = new Crowd(cloud.info);
    onTestFinished(async () => {
      crowd.close();
      await Promise.all([target.remove(), cloud.remove()]);
      await group.remove(systemClock);
    }, timeoutMs);
    await cloud.down();
    const [shell = '', ...enter] = group.ensure({
      memoryBytes: limitMib * mib,
      cpus: 8,
      tasks: 4_096,
    });
    await runOk(shell, [...enter, launcher, 'up', '--data', cloud.data], { timeoutMs });
    const put = async ({ endpoints, s3 }: CloudInfo, path: string, more = {}) => {
      const { status } = await new S3Client(endpoints.s3, s3).send({
        method: 'PUT',
        path,
        ...more,
      });
      expect(status).toBe(200);
    };
    await put(target.info, '/offsite');
    await put(cloud.info, '/videos');
    for (let at = 0; at < 20; at++)
      await put(cloud.info, `/videos/${at}`, { body, headers: encryptionOf(at) });

    const port = Number(new URL(cloud.info.endpoints.s3).port);
    const peak = { processes: 0, sockets: 0, both: 0 };
    const sampling = setInterval(() => {
      const { processes, sockets } = usedBytes(name, port);
      peak.processes = Math.max(peak.processes, Math.ceil(processes / mib));
      peak.sockets = Math.max(peak.sockets, Math.ceil(sockets / mib));
      peak.both = Math.max(peak.both, Math.ceil((processes + sockets) / mib));
    }, 250);
    onTestFinished(() => clearInterval(sampling));
    const env = { ...target.s3Env(), AWS_ENDPOINT_URL: target.info.endpoints.s3 };
    await cloud.pileus(['backup', 'protect', 's3://offsite/cloud'], { env, input: 'a passphrase' });
    for (let round = 0; round < rounds; round++) {
      for (let at = 0; at < uploads / rounds; at++) {
        const headers = { 'content-length': `${uploadBytes}`, ...encryptionOf(at) };
        crowd.send('PUT', `/videos/new-${at}`, headers).write(body.subarray(0, uploadBytes));
      }
      for (let at = 0; at < downloads / rounds; at++) crowd.send('GET', `/videos/${at % 20}`);
      await systemClock.sleep(100);
    }
    const isVerified = async () => /^verified/m.test(await cloud.pileus(['backup', 'status']));
    await until(() => crowd.answered === downloads + uploads, { timeoutMs });
    while (group.oomKills === 0 && !(await isVerified())) await systemClock.sleep(3_000);

    console.log(`${limitMib} MiB: peaks in MiB`, peak, 'answers', crowd.answers);
    expect(group.oomKills).toBe(0);
    expect(peak.both).toBeLessThan(limitMib);
    // A connection beyond the budget is closed without an answer.
    const unexpected = Object.keys(crowd.answers).filter((one) => !/200|503|closed/.test(one));
    expect(unexpected).toEqual([]);
    expect(Object.keys(crowd.answers)).toEqual(expect.arrayContaining(['GET 200', 'PUT 200']));
    crowd.close();
    const client = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
    expect((await client.send({ method: 'GET', path: '/videos/1' })).body.equals(body)).toBe(true);
  },
  timeoutMs,
);
