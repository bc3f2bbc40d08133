/** Request bodies in pooled memory, through both parsers: alignment, sizes and pool usage. */
import { once } from 'node:events';
import * as net from 'node:net';
import * as tls from 'node:tls';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  alignedPool,
  defaultsOf,
  giveBack,
  isAligned,
  isFailure,
  ServerTls,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { createCa, issueCertificate } from '#wire';
import type { Exchange } from './exchange.ts';
import { listenHttp } from './http-server.ts';
import { AwsChunkedDecoder } from './s3/body/aws-chunked.ts';
import { proxySettings } from './settings.ts';

const chunkBytes = 262_144;
const data = seededRandom(1).bytes(3 * chunkBytes + 1_234);

interface Received {
  readonly chunks: Buffer[];
  readonly aligned: boolean[];
  failure?: unknown;
}

async function receive({ body, headers }: Exchange, into: Received): Promise<void> {
  const decodedLength = Number(headers['x-amz-decoded-content-length']);
  const framing = decodedLength
    ? new AwsChunkedDecoder({ decodedLength, hasTrailers: true })
    : undefined;
  for (;;) {
    const chunk = await body.nextChunk?.(() => chunkBytes, framing);
    if (chunk === undefined) return;
    into.chunks.push(Buffer.from(chunk));
    into.aligned.push(isAligned(chunk));
    giveBack(chunk);
  }
}

const parts = { clock: systemClock, random: seededRandom(1), log: silentLogger };
const authority = await createCa({ ...parts, cluster: 'test' });
const issued = await issueCertificate({ ...parts, authority, name: 'api', hosts: ['127.0.0.1'] });
const serverTls = new ServerTls({ key: issued.key, cert: issued.certificate });

const ways = ['the fast path', 'the fast path over TLS', "Node's parser"] as const;

async function connect(way: (typeof ways)[number], bodyIdleMs = 60_000) {
  const received: Received = { chunks: [], aligned: [] };
  const handler = async (exchange: Exchange) => {
    if (exchange.url === '/denied') return { status: 403, headers: {} };
    await receive(exchange, received).catch((error: unknown) => {
      received.failure = error;
    });
    return { status: received.failure === undefined ? 200 : 400, headers: {} };
  };
  const settings = { ...defaultsOf(proxySettings), bodyIdleMs, closeMs: 0 };
  const address = { host: '127.0.0.1', port: 0 };
  const isTls = way === 'the fast path over TLS';
  const options = {
    ...parts,
    memoryBudget: unlimitedMemory,
    settings,
    handler,
    isNodeOnly: way === "Node's parser",
  };
  const server = await listenHttp(isTls ? { ...options, tls: serverTls } : options, address);
  const to = { ...address, port: server.port, ca: authority.certificate };
  const socket = (isTls ? tls.connect(to) : net.connect(to)).setNoDelay();
  onTestFinished(async () => {
    socket.destroy();
    await server.close();
  });
  const status = async () => Number(String((await once(socket, 'data'))[0]).slice(9, 12));
  return { socket, received, status };
}

const head = (url: string, ...lines: readonly string[]) =>
  [`PUT ${url} HTTP/1.1`, 'Host: x', ...lines, '', ''].join('\r\n');

function framed(bytes: Buffer, frameBytes: number, trailer = ''): Buffer {
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += frameBytes) {
    const frame = bytes.subarray(at, at + frameBytes);
    parts.push(Buffer.from(`${frame.length.toString(16)}\r\n`), frame, Buffer.from('\r\n'));
  }
  return Buffer.concat([...parts, Buffer.from(`0\r\n${trailer}\r\n`)]);
}

const decodedLength = `X-Amz-Decoded-Content-Length: ${data.length}`;
const awsChunked = framed(data, 65_536, 'x-amz-checksum-crc32:AAAAAA==\r\n');
const forms: Readonly<Record<string, readonly [Buffer, ...string[]]>> = {
  'a length': [data, `Content-Length: ${data.length}`],
  'aws-chunked': [awsChunked, `Content-Length: ${awsChunked.length}`, decodedLength],
  'aws-chunked in chunks': [
    framed(awsChunked, 10_007),
    'Transfer-Encoding: chunked',
    decodedLength,
  ],
  'no length': [framed(data, 70_001), 'Transfer-Encoding: chunked'],
};

afterEach(() => vi.restoreAllMocks());

describe.each(ways)('%s', (way) => {
  test.each(Object.entries(forms))('a body with %s', async (_form, [wire, ...lines]) => {
    const { socket, received, status } = await connect(way);
    const random = seededRandom(2);
    for (const writeBytesMax of [wire.length, 200_000, 9_000]) {
      socket.write(head('/a', 'Expect: 100-continue', ...lines));
      expect(await status()).toBe(100);
      const answered = status();
      for (let at = 0; at < wire.length; await new Promise(setImmediate)) {
        const piece = wire.subarray(at, at + 1 + random.below(writeBytesMax));
        at += piece.length;
        socket.write(piece);
      }
      expect(await answered).toBe(200);
      const chunks = received.chunks.splice(0);
      expect(chunks.map(({ length }) => length)).toEqual([...Array(3).fill(chunkBytes), 1_234]);
      expect(received.aligned.splice(0).slice(0, 3)).toEqual([true, true, true]);
      expect(Buffer.concat(chunks).equals(data)).toBe(true);
    }
  });

  test.each(Object.entries(forms))(
    'a request pipelined behind %s',
    async (_form, [wire, ...lines]) => {
      const { socket, received } = await connect(way);
      const request = Buffer.concat([Buffer.from(head('/a', ...lines)), wire]);
      socket.resume().end(Buffer.concat([request, request]));
      await once(socket, 'close');
      expect(Buffer.concat(received.chunks).equals(Buffer.concat([data, data]))).toBe(true);
    },
  );

  test.each([
    ['/a', 100, 400],
    ['/denied', 200_000, 403],
  ])('%s with %i bytes of a large body takes nothing from the pool', async (url, bytes, code) => {
    const take = vi.spyOn(alignedPool, 'tryTake');
    const { socket, status } = await connect(way, 100);
    socket.write(head(url, `Content-Length: ${data.length}`) + 'x'.repeat(bytes));
    expect(await status()).toBe(code);
    expect(take).not.toHaveBeenCalled();
  });

  test('bytes that arrive after a timeout do not reach the next user of the memory', async () => {
    alignedPool.shrink();
    const before = alignedPool.allocatedBytes;
    const { socket, received, status } = await connect(way, 300);
    socket.write(head('/a', `Content-Length: ${data.length}`) + 'x'.repeat(200_000));
    expect(await status()).toBe(400);
    expect(isFailure(received.failure) && received.failure.code).toBe('body-timeout');
    const next = alignedPool.take(chunkBytes).fill(0);
    socket.end('y'.repeat(data.length - 200_000));
    await once(socket, 'close');
    expect(next.equals(Buffer.alloc(chunkBytes))).toBe(true);
    giveBack(next);
    alignedPool.shrink();
    expect(alignedPool.allocatedBytes).toBeLessThanOrEqual(before);
  });
});
