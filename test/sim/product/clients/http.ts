/** An HTTP client on the simulated network, with Node.js's own parser and connection pool. */
import { Agent, request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import type { Address, Net } from '#common';
import type { World } from '../world.ts';

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: Buffer | string | undefined;
  /** The pause after each piece of either body. */
  readonly pauseMs?: number | undefined;
  readonly timeoutMs?: number;
}

export interface Response {
  /** 0 if none arrived. */
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** The connection ended before the body did. */
  readonly isCut: boolean;
  /** The server may have closed the idle connection meanwhile, which every client expects. */
  readonly wasReused: boolean;
}

const pieceBytes = 256 * 1024;

export class HttpClient {
  private readonly world: World;
  private readonly agent = new Agent({ keepAlive: true });

  constructor(world: World, net: Net, socket?: Address) {
    this.world = world;
    this.agent.createConnection = ({ host, port }) =>
      net.connect(socket ?? { host: String(host), port: Number(port) });
  }

  send(to: { host: string; port: number }, request: Request): Promise<Response> {
    const { time } = this.world;
    const { method, path, headers, pauseMs, timeoutMs = 60_000 } = request;
    const body = Buffer.from(request.body ?? '');
    const outgoing = httpRequest({ ...to, method, path, headers, agent: this.agent });
    if (method !== 'GET' && method !== 'HEAD') outgoing.setHeader('content-length', body.length);
    const giveUp = () => time.after(timeoutMs + (pauseMs ?? 0), () => outgoing.destroy());
    let deadline = giveUp();
    const progress = () => {
      deadline.cancel();
      deadline = giveUp();
    };
    const upload = (at: number) => {
      if (pauseMs === undefined || at + pieceBytes >= body.length)
        return void outgoing.end(body.subarray(at));
      progress();
      outgoing.write(body.subarray(at, at + pieceBytes));
      time.after(pauseMs, () => outgoing.destroyed || upload(at + pieceBytes));
    };
    upload(0);
    return new Promise<Response>((resolve) => {
      const chunks: Buffer[] = [];
      const end = (head: Pick<Response, 'status' | 'headers'>, isCut: boolean) =>
        resolve({ ...head, isCut, body: Buffer.concat(chunks), wasReused: outgoing.reusedSocket });
      let hasResponse = false;
      outgoing.on('error', () => hasResponse || end({ status: 0, headers: {} }, true));
      outgoing.on('response', (incoming) => {
        hasResponse = true;
        let unpausedBytes = 0;
        incoming.on('data', (chunk: Buffer) => {
          chunks.push(chunk);
          progress();
          unpausedBytes += chunk.length;
          if (pauseMs === undefined || unpausedBytes < pieceBytes) return;
          const pieces = unpausedBytes / pieceBytes;
          unpausedBytes = 0;
          incoming.pause();
          time.after(pauseMs * Math.min(pieces, 2), () => incoming.resume());
        });
        const head = { status: incoming.statusCode ?? 0, headers: incoming.headers };
        incoming.on('error', () => end(head, true)).on('end', () => end(head, false));
      });
    }).finally(() => deadline.cancel());
  }

  close(): void {
    this.agent.destroy();
  }
}
