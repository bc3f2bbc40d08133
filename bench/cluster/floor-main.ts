/**
 * The least that a store in Node.js must do for a large transfer. For a PUT, the first process
 * hashes the body as S3 requires, and has it synced by itself and by two others over TLS. For a GET
 * it sends its own copy, unverified. Arguments: FOLDER CERTIFICATE KEY ADDRESS [REPLICA…]
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { basename, join } from 'node:path';
import { finished } from 'node:stream/promises';

const [folder = '', certificateFile = '', keyFile = '', host, ...replicas] = process.argv.slice(2);
const [cert, key] = [fs.readFileSync(certificateFile), fs.readFileSync(keyFile)];
const highWaterMark = 1024 * 1024;
const ciphers = 'TLS_AES_128_GCM_SHA256';
const agent = new https.Agent({ keepAlive: true, ca: cert, servername: 'localhost', ciphers });
const port = 7000;

async function serve(request: http.IncomingMessage, response: http.ServerResponse) {
  const { method, url: path = '', headers } = request;
  const file = join(folder, basename(path));
  if (method === 'GET') return void fs.createReadStream(file, { highWaterMark }).pipe(response);
  const hashes = replicas.length === 0 ? [] : [createHash('md5'), createHash('sha256')];
  request.on('data', (chunk: Buffer) => hashes.forEach((hash) => void hash.update(chunk)));
  const stored = replicas.map(async (replica) => {
    const options = { host: replica, port, method, path, agent, headers };
    const [reply] = await once(request.pipe(https.request(options)), 'response');
    await finished(reply.resume());
  });
  const own = request.pipe(fs.createWriteStream(file, { flush: true, highWaterMark }));
  await Promise.all([once(own, 'close'), ...stored]);
  response.end(hashes.map((hash) => hash.digest('hex')).join(' '));
}

const server =
  replicas.length > 0
    ? http.createServer({ highWaterMark }, serve)
    : https.createServer({ cert, key, ciphers, highWaterMark }, serve);
server.listen(port, host);
