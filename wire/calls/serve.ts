/**
 * The RPC server: one HTTP/2 stream per call, on a connection that it may have opened itself. A
 * process behind a firewall can therefore connect to the controller and serve its calls.
 */
import * as http2 from 'node:http2';
import type { Duplex } from 'node:stream';
import { Failure, type Logger, messageOf } from '#common';
import { bodyOf } from './body.ts';
import { failureFrame, jsonFrame, kinds, parsed, readFrames } from './frames.ts';
import { type Heartbeat, keepSessionAlive, sessionSettings, windowBytes } from './session.ts';

export interface CallContext {
  /** Aborted when the caller cancels or disconnects. */
  readonly signal: AbortSignal;
  /** Sends a progress event before the result. */
  tell(news: unknown): void;
  readonly body: Duplex;
  /** Sends the result early. The body then continues until the handler returns. */
  accept(answer: unknown): void;
}

export type CallHandler = (args: unknown, context: CallContext) => Promise<unknown>;

export interface RpcServer {
  readonly ended: Promise<void>;
  close(): void;
}

export function serveCalls(
  socket: Duplex,
  handlers: Readonly<Record<string, CallHandler>>,
  options: Heartbeat & { readonly log: Logger },
): RpcServer {
  const session = http2.performServerHandshake(socket, { settings: sessionSettings });
  session.setLocalWindowSize(windowBytes);
  const ended = keepSessionAlive(session, socket, options);
  session.on('stream', (stream, headers) => {
    const name = String(headers[':path']).slice(1);
    const handler = Object.hasOwn(handlers, name) ? handlers[name] : undefined;
    answer(stream, name, handler).catch((error: unknown) =>
      options.log.warn({ err: error, call: name }, `call: ${messageOf(error)}`),
    );
  });
  return { ended, close: () => session.destroy() };
}

async function answer(
  stream: http2.ServerHttp2Stream,
  name: string,
  handler: CallHandler | undefined,
): Promise<void> {
  const leave = new AbortController();
  stream.once('close', () => leave.abort());
  // A stream error only means that the caller has left.
  stream.on('error', () => leave.abort());
  stream.respond({ ':status': 200 });
  const send = (frame: Buffer) => {
    if (!stream.destroyed && !stream.writableEnded) stream.write(frame);
  };
  let accepted = false;
  try {
    if (handler === undefined) {
      const message = `There is no call ${name}. Check that all nodes run compatible releases`;
      throw new Failure('invalid', 'no-such-call', message);
    }
    const frames = readFrames(stream);
    const { value: first } = await frames.next();
    if (first?.kind !== kinds.arguments)
      throw new Failure('invalid', 'no-arguments', 'An RPC call must begin with its arguments');
    const body = bodyOf({
      frames,
      send: (frame, done) => {
        stream.write(frame, done);
      },
      end: (done) => done(),
      drop: (error) => {
        if (error !== null) stream.close(http2.constants.NGHTTP2_CANCEL);
      },
      other: () =>
        new Failure(
          'invalid',
          'unexpected-frame',
          'Only data frames may follow the arguments of an RPC call. Check that both nodes run the same version',
        ),
    });
    // The handler may not listen for errors of the body.
    body.on('error', () => leave.abort());
    const result = await handler(parsed(first.payload), {
      signal: leave.signal,
      tell: (news) => send(jsonFrame(kinds.news, news)),
      body,
      accept: (result) => {
        accepted = true;
        send(jsonFrame(kinds.answer, result));
      },
    });
    if (!accepted) send(jsonFrame(kinds.answer, result));
    stream.end();
  } catch (error) {
    send(failureFrame(error));
    stream.end();
  }
}
