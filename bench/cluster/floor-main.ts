/**
 * The least that a store in Node.js must do for a large transfer, with one part of 16 MiB at a
 * time. For a PUT, the first process hashes the body as S3 requires, and has it synced by itself
 * and by two others over TLS. For a GET it sends its own copy, unverified.
 *
 * Arguments: FOLDER CERTIFICATE KEY FIRST_ADDRESS first|replica
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as http from 'node:http';
import { join } from 'node:path';
import * as tls from 'node:tls';

const [folder = '', certificateFile = '', keyFile = '', host, role] = process.argv.slice(2);
const [cert, key] = [fs.readFileSync(certificateFile), fs.readFileSync(keyFile)];
const [partBytes, batchBytes] = [16 << 20, 2 << 20];
const ciphers = 'TLS_AES_128_GCM_SHA256';
/** The memory of WebAssembly is aligned, as direct I/O requires. */
const { Memory } = Reflect.get(globalThis, 'WebAssembly');
const batch = Buffer.from(new Memory({ initial: batchBytes >> 16 }).buffer);
const { O_CREAT, O_DIRECT, O_RDWR } = fs.constants;
const file = fs.openSync(join(folder, 'parts'), O_CREAT | O_DIRECT | O_RDWR);
let [filled, written, read] = [0, 0, 0];

/** Yields each time that `batch` is full and written. It is synced at the end of a part. */
function* store(bytes: Buffer): Generator<void> {
  for (let at = 0; at < bytes.length;) {
    const count = bytes.copy(batch, filled, at);
    [at, filled] = [at + count, (filled + count) % batchBytes];
    if (filled > 0) continue;
    written += fs.writeSync(file, batch, 0, batchBytes, written);
    if (written % partBytes === 0) fs.fdatasyncSync(file);
    yield;
  }
}

const send = (to: NodeJS.WritableStream) => new Promise((sent) => to.write(batch, sent));
const replicas: tls.TLSSocket[] = [];

async function put(request: http.IncomingMessage): Promise<void> {
  const hashes = [createHash('md5'), createHash('sha256')];
  const synced = replicas.map((replica) => once(replica, 'data'));
  for await (const chunk of request)
    for (const _full of store(chunk)) {
      for (const hash of hashes) hash.update(batch);
      await Promise.all(replicas.map(send));
    }
  await Promise.all(synced);
}

async function get(response: http.ServerResponse): Promise<void> {
  response.setHeader('Content-Length', partBytes);
  for (let at = 0; at < partBytes; at += batchBytes) {
    read = (read + fs.readSync(file, batch, 0, batchBytes, read)) % written;
    await send(response);
  }
}

if (role === 'first') {
  tls.createServer({ cert, key, ciphers }, (one) => void replicas.push(one)).listen(7001, host);
  const server = http.createServer(async (request, response) => {
    await (request.method === 'PUT' ? put(request) : get(response));
    response.end();
  });
  while (replicas.length < 2) await new Promise((resolve) => setTimeout(resolve, 50));
  server.listen(7000, host);
} else {
  // Only a client can read into its own buffer, so the replicas dial.
  const buffer = Buffer.alloc(65_536);
  const callback = (count: number) => {
    for (const _full of store(buffer.subarray(0, count)))
      if (written % partBytes === 0) socket.write('.');
  };
  const options = { host, port: 7001, ca: cert, servername: 'localhost', ciphers };
  const socket = tls.connect({ ...options, ...{ onread: { buffer, callback } } });
}
