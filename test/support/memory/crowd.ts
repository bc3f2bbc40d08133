/** Many clients with a connection each, which read 32 KiB a second. */
import { connect, type Socket } from 'node:net';
import aws4 from 'aws4';
import type { CloudInfo } from '../cloud.ts';

export interface CrowdRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

export class Crowd {
  /** How many got each answer. */
  readonly answers: Record<string, number> = {};
  answered = 0;
  private readonly sockets = new Set<Socket>();
  private readonly reading = setInterval(() => {
    for (const socket of this.sockets) socket.read(Math.min(socket.readableLength, 32_768));
  }, 1_000);

  /** Sends the head of a request. */
  send(origin: string, { method, path, headers }: CrowdRequest): Socket {
    const { host, hostname, port } = new URL(origin);
    const all = { Host: host, ...headers };
    const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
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

/** With the administrator's key, and by default without a hash of the body. */
export function signed(
  { endpoints, s3 }: CloudInfo,
  { method, path, headers }: CrowdRequest,
  service = 's3',
): CrowdRequest {
  const { host } = new URL(endpoints.s3);
  const unsigned = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', ...headers };
  const request = { host, service, region: 'us-east-1', method, path, headers: unsigned };
  const keys = { accessKeyId: s3.access_key, secretAccessKey: s3.secret_key };
  const all = Object.entries(aws4.sign(request, keys).headers ?? {});
  return { method, path, headers: Object.fromEntries(all.map(([name, one]) => [name, `${one}`])) };
}
