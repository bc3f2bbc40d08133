/** The server of the control socket. */

import * as http from 'node:http';
import type { ProcessContext } from '#common';
import { Failure, isFailure, type Logger, messageOf, noteActivity } from '#common';
import { version } from '#membership/version';
import type { ControlHandler, ControlLine } from '#wire/operator/protocol';
import { isRefused, releaseHeader } from './release-check.ts';

/** `stack plan` sends a template with its files. */
const requestBytesMax = 4 * 1024 * 1024;

/** `operator` is the login name that the command reports. Only the folder's owner can connect. */
export type OperatorCall = (
  name: string,
  args: Parameters<ControlHandler>[0],
  report: Parameters<ControlHandler>[1],
  operator: string,
) => Promise<unknown>;

export interface ControlServer {
  close(): Promise<void>;
}

export async function serveControl(
  path: string,
  call: OperatorCall,
  { log, observers, net }: Pick<ProcessContext, 'log' | 'observers' | 'net'>,
): Promise<ControlServer> {
  const server = http.createServer((request, response) => {
    noteActivity(observers);
    answer(request, response, call, log).catch((error) => {
      log.error({ err: error }, 'could not answer a control call');
      response.destroy();
    });
  });
  await net.listenPrivately(server, path);
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeIdleConnections();
      }),
  };
}

async function answer(
  request: http.IncomingMessage,
  response: http.ServerResponse,
  call: OperatorCall,
  log: Logger,
): Promise<void> {
  const send = (line: ControlLine) => response.write(`${JSON.stringify(line)}\n`);
  const name = (request.url ?? '').slice(1);
  response.writeHead(200, { 'content-type': 'application/x-ndjson', [releaseHeader]: version });
  // The command words the refusal, because it knows its own name.
  if (isRefused(name, request.headers[releaseHeader])) return void response.end();
  try {
    const args = await readArguments(request);
    const operator = new URLSearchParams(String(request.headers['x-pileus-caller'])).get('user');
    const result = await call(name, args, (progress) => send({ progress }), operator ?? 'operator');
    send({ result: result ?? null });
  } catch (error) {
    if (!isFailure(error)) log.error({ err: error }, 'control call failed');
    send({ failure: describe(error) });
  }
  response.end();
}

function describe(error: unknown): Extract<ControlLine, { failure: unknown }>['failure'] {
  if (isFailure(error)) {
    return { kind: error.kind, code: error.code, message: error.message, facts: error.facts };
  }
  return { kind: 'bug', code: 'unexpected', message: messageOf(error), facts: {} };
}

async function readArguments(request: http.IncomingMessage): Promise<Record<string, unknown>> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request) {
    size += chunk.length;
    if (size > requestBytesMax)
      throw new Failure(
        'invalid',
        'request-too-large',
        "The command's input is too large: the limit is 4 MiB. Use smaller files",
      );
    chunks.push(chunk);
  }
  const parsed: unknown = size === 0 ? {} : JSON.parse(Buffer.concat(chunks).toString('utf8'));
  if (typeof parsed !== 'object' || parsed === null)
    throw new Failure(
      'invalid',
      'bad-request',
      'The arguments of a control call must be a JSON object',
    );
  return { ...parsed };
}
