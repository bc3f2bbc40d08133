/** Stored objects, probes and repair metrics for members on the loopback. */
import * as fs from 'node:fs';
import { fetch } from '#common/testing/http';
import { bodyOf } from '../../../bench/bodies.ts';
import { withNbd } from '../../../bench/nbd-client.ts';
import type { LoopbackMember } from '../../support/loopback-member.ts';
import { S3Client, type S3Keys } from '../../support/s3-client.ts';
import { Probe } from '../failover/probe.ts';

const kinds = [
  { name: 'small', bytes: 4096, headers: {} },
  { name: 'replicated', bytes: 100_000, headers: {} },
  { name: 'coded', bytes: 200_000, headers: { 'x-amz-storage-class': 'GLACIER_IR' } },
] as const;
type Kind = (typeof kinds)[number];

/** Of each kind, before the first loss: enough for every device to hold dozens. */
const storedEach = 400;
/** Rows of one bucket share a partition. */
const buckets = 16;
const requestsAtOnce = 8;

export class StoredObjects {
  private readonly clients: readonly S3Client[];

  /** Requests alternate between the members. */
  static async create(members: readonly LoopbackMember[], keys: S3Keys): Promise<StoredObjects> {
    const clients = members.map((one) => new S3Client(one.url('s3'), keys, { pooled: true }));
    const objects = new StoredObjects(clients);
    await forEach(range(buckets), (n) => objects.send(n, 'PUT', `/bucket-${n}`));
    for (const kind of kinds) await forEach(range(storedEach), (n) => objects.put(kind, n));
    return objects;
  }

  private constructor(clients: readonly S3Client[]) {
    this.clients = clients;
  }

  /** Each request writes a new object and reads an old one. */
  startProbes(): Probe[] {
    return kinds.map(
      (kind) =>
        new Probe({
          name: kind.name,
          everyMs: 400,
          inFlightMax: 10,
          write: async (n) => {
            await this.put(kind, storedEach + n);
            if (!(await this.has(kind, n % storedEach))) throw new Error(`Lost ${kind.name} ${n}`);
          },
          findLost: (numbers) => missing(numbers, (n) => this.has(kind, storedEach + n)),
        }),
    );
  }

  async findLost(): Promise<string[]> {
    const lost = [];
    for (const kind of kinds)
      for (const n of await missing(range(storedEach), (n) => this.has(kind, n)))
        lost.push(pathOf(kind, n));
    return lost;
  }

  close(): void {
    for (const client of this.clients) client.close();
  }

  private put(kind: Kind, n: number): Promise<unknown> {
    const path = pathOf(kind, n);
    return this.send(n, 'PUT', path, { body: bodyOf(path, kind.bytes), headers: kind.headers });
  }

  private async has(kind: Kind, n: number): Promise<boolean> {
    const path = pathOf(kind, n);
    return bodyOf(path, kind.bytes).equals(await this.send(n + 1, 'GET', path));
  }

  private async send(n: number, method: string, path: string, rest = {}): Promise<Buffer> {
    const answer = await this.clients[n % this.clients.length]?.send({ method, path, ...rest });
    if (answer?.status === 200) return answer.body;
    throw new Error(`${method} ${path}: ${answer?.status} ${answer?.body}`);
  }
}

export async function volumeProbe(member: LoopbackMember): Promise<Probe> {
  const create = ['volume', 'create', '--name', 'probe', '--size', '64MiB', '--export', '--json'];
  const printed = new URL(JSON.parse(await member.pileus(...create)).nbd);
  // The printed address is that of the controller, which may be among the members that are lost.
  const nbd = Object.assign(printed, { port: new URL(member.url('nbd')).port }).href;
  const blockOf = (n: number) => bodyOf(`block-${n}`, 4096);
  return new Probe({
    name: 'NBD',
    everyMs: 400,
    inFlightMax: 1,
    write: (n) => withNbd(nbd, (disk) => disk.write(4096 * n, blockOf(n)).then(() => disk.flush())),
    findLost: (numbers) =>
      withNbd(nbd, (disk) =>
        missing(numbers, async (n) => blockOf(n).equals(await disk.read(4096 * n, 4096))),
      ),
  });
}

/** The bytes that repair has sent and received over each member's network interface. */
export async function repairTraffic(
  members: ReadonlyMap<string, LoopbackMember>,
): Promise<Map<string, number>> {
  const ownerOf = (device: string) =>
    [...members].find(([, { folder }]) => fs.readdirSync(folder.path('devices')).includes(device));
  const traffic = new Map<string, number>();
  for (const [name, member] of members) {
    const headers = { authorization: `Bearer ${member.read('secrets/metrics-token')?.trim()}` };
    const text = await (await fetch(member.url('admin', '/metrics'), { headers })).text();
    for (const [, device = '', bytes] of text.matchAll(deviceBytes)) {
      const [owner] = ownerOf(device) ?? [];
      // A dead machine's series end when its devices leave the ring.
      if (owner === undefined || owner === name) continue;
      for (const end of [name, owner]) traffic.set(end, (traffic.get(end) ?? 0) + Number(bytes));
    }
  }
  return traffic;
}

const deviceBytes = /^pileus_replicator_device_bytes\{[^}]*device="(\w+)"[^}]*\} (\S+)$/gm;
const pathOf = ({ name }: Kind, n: number) => `/bucket-${n % buckets}/${name}-${n}`;
const range = (length: number) => Array.from({ length }, (_, n) => n);

async function forEach(numbers: readonly number[], work: (n: number) => Promise<unknown>) {
  const waiting = numbers.values();
  const lane = async () => {
    for (const n of waiting) await work(n);
  };
  await Promise.all(range(requestsAtOnce).map(lane));
}

async function missing(numbers: readonly number[], isThere: (n: number) => Promise<boolean>) {
  const lost: number[] = [];
  await forEach(numbers, async (n) => (await isThere(n)) || lost.push(n));
  return lost;
}
