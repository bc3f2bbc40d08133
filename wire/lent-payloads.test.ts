import { describe, expect, test } from 'vitest';
import { Failure, giveBack, isAligned, isLent, lendFor, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import type { RowWrite } from './device-data.ts';
import type { DeviceService } from './device-service.ts';
import { type NodePairOptions, nodePair, tlsPair } from './testing/node-pair.ts';

const key = { table: 't', partition: 'p', sort: 's', hash: 1 };
const blobOf = (hash: number) => ({ id: String(hash).padStart(32, '0'), hash });
const random = seededRandom(1);
const meta = Buffer.from('metadata');

const rowOf = (body: Buffer): RowWrite => ({
  key,
  version: { timeUs: body.length, coordinator: 1 },
  deleted: false,
  meta,
  bytes: body.length,
  body,
});

/** A device with some of its methods replaced. */
function replacing(replace: (device: DeviceService) => Partial<DeviceService>): NodePairOptions {
  return {
    service: (device) => {
      const own = replace(device);
      const get = (_: unknown, name: string | symbol) =>
        Reflect.get(own, name) ?? Reflect.get(device, name).bind(device);
      return new Proxy<DeviceService>(device, { get });
    },
  };
}

describe.each([
  ['a unix socket', nodePair],
  ['TLS', tlsPair],
])('over %s', (_, connect) => {
  test('a device receives large payloads in aligned memory, which is released after its reply', async () => {
    const given: Buffer[] = [];
    const note = (chunks: readonly Buffer[]) => {
      expect(chunks.map((chunk) => isAligned(chunk) && isLent(chunk))).toEqual([true]);
      given.push(...chunks);
    };
    const pair = await connect(
      replacing((device) => ({
        acceptRow: (write) => {
          note([write.body]);
          return device.acceptRow(write);
        },
        putBlob: async (blob, chunks, options) => {
          note(chunks);
          if (blob.hash === 9) throw new Failure('conflict', 'fenced', 'Refused');
          await device.putBlob(blob, chunks, options);
        },
      })),
    );
    const bytes = random.bytes(1_000_001);
    await pair.device.acceptRow(rowOf(bytes.subarray(0, 40_000)));
    await pair.device.putBlob(blobOf(1), [bytes.subarray(0, 7), bytes.subarray(7)], {});
    await expect(pair.device.putBlob(blobOf(9), [bytes], {})).rejects.toThrow(withCode('fenced'));
    expect(given.map(isLent)).toEqual([false, false, false]);
    expect((await pair.memory.readBlob(blobOf(1), 0, bytes.length)).equals(bytes)).toBe(true);
    const row = await pair.memory.readRow(key, { body: true });
    expect(row?.body?.equals(bytes.subarray(0, 40_000))).toBe(true);
    await pair.close();
  });
});

test.each(['framed', 'grpc'] as const)(
  'over %s, a buffer that a device lends to a reply is sent intact and then released',
  async (transport) => {
    let lentCount = 0;
    const keep = (memory: Buffer) => {
      memory.fill(0);
      lentCount -= 1;
    };
    const lend = (bytes: Buffer) => {
      lentCount += 1;
      return lendFor({ keep }, Buffer.from(bytes), 0, bytes.length);
    };
    const lending = replacing((device) => ({
      readBlob: async (...range) => lend(await device.readBlob(...range)),
      readRow: async (...wanted) => {
        const row = await device.readRow(...wanted);
        return row?.body === undefined ? row : { ...row, body: lend(row.body) };
      },
    }));
    const pair = await nodePair({ ...lending, settings: { transport } });
    for (const length of [100, 20_000, 600_000]) {
      const bytes = random.bytes(length);
      await pair.memory.putBlob(blobOf(length), [bytes], {});
      expect((await pair.device.readBlob(blobOf(length), 0, length)).equals(bytes)).toBe(true);
    }
    const rows = [];
    for (const [timeUs, length] of [100, 20_000, 65_536, 65_536].entries()) {
      const bytes = random.bytes(length);
      const version = { timeUs: timeUs + 1, coordinator: 1 };
      await pair.memory.acceptRow({ ...rowOf(bytes), version, meta: Buffer.from(`${timeUs}`) });
      const row = await pair.device.readRow(key, { body: true });
      expect(row?.body?.equals(bytes)).toBe(true);
      if (row?.body !== undefined) giveBack(row.body);
      rows.push(row);
    }
    // The last reply reused the memory of the one before.
    expect(rows.map((row) => `${row?.meta}`)).toEqual(['0', '1', '2', '3']);
    await until(() => lentCount === 0);
    await pair.close();
  },
);

test('rows take the framed connection, and gRPC while a blob is in transit', async () => {
  const [arrived, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  // Only the framed connection receives into aligned memory.
  const wasFramed: boolean[] = [];
  const pair = await tlsPair(
    replacing((device) => ({
      acceptRow: (write) => {
        wasFramed.push(isAligned(write.body));
        return device.acceptRow(write);
      },
      putBlob: () => {
        arrived.resolve();
        return release.promise;
      },
    })),
  );
  await until(() => pair.client.controlTransport === 'grpc');
  await until(() => pair.device.contact?.roundTripMs !== undefined);
  const row = rowOf(Buffer.alloc(20_000));
  const atDistance = (roundTripMs: number) => {
    Object.assign(pair.device.contact ?? {}, { roundTripMs });
    return pair.device.acceptRow(row);
  };
  await atDistance(1);
  const storing = pair.device.putBlob(blobOf(1), [Buffer.alloc(100_000)], {});
  await arrived.promise;
  await atDistance(1);
  release.resolve();
  await storing;
  await atDistance(1);
  await atDistance(50);
  expect(wasFramed).toEqual([true, false, true, false]);
  await pair.close();
});
