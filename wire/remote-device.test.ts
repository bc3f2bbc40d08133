// @slow
import { expect, test } from 'vitest';
import { deviceServiceContract } from './device-service.contract.ts';
import { nodePair, tlsPair } from './testing/node-pair.ts';

deviceServiceContract('a device over a framed socket', () => nodePair());
deviceServiceContract('a device over TLS', () => tlsPair());
deviceServiceContract('a device over gRPC', () => nodePair({ settings: { transport: 'grpc' } }));

test("whole blobs beyond the connection's capacity are queued, and arrive intact", async () => {
  const pair = await nodePair({ settings: { pendingBytesMax: 4 * 1024 * 1024 } });
  const blobs = Array.from({ length: 24 }, (_, hash) => ({
    key: { id: String(hash).padStart(32, '0'), hash },
    bytes: Buffer.alloc(1024 * 1024, `blob ${hash} `),
  }));
  await Promise.all(blobs.map(({ key, bytes }) => pair.device.putBlob(key, [bytes], {})));
  for (const { key, bytes } of blobs)
    expect((await pair.memory.readBlob(key, 0, bytes.length)).equals(bytes)).toBe(true);
  await pair.close();
});
