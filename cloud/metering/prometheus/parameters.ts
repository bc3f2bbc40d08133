/** The parameters of a request to Prometheus' HTTP API. */
import { decodeText, parseIsoTime } from '#common';
import { creatorOf, type Request } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { durationMs } from '../promql/parse.ts';
import { decimalNumber } from '../series/times.ts';

export interface Given {
  readonly core: MeteringCore;
  readonly request: Request;
  readonly query: URLSearchParams;
  /** Shown beside the answer. */
  readonly warnings: string[];
}

/** Long queries come as forms. */
export async function givenIn(core: MeteringCore, request: Request): Promise<Given> {
  const query = new URLSearchParams(request.query);
  const { body } = request;
  if (isBytes(body)) {
    const parts: Uint8Array[] = [];
    for await (const part of body) parts.push(part);
    for (const [name, value] of new URLSearchParams(decodeText(Buffer.concat(parts), 'The form')))
      query.append(name, value);
  }
  creatorOf(request);
  return { core, request, query, warnings: [] };
}

const isBytes = (body: unknown): body is AsyncIterable<Uint8Array> =>
  typeof body === 'object' && body !== null && Symbol.asyncIterator in body;

const unparsable = (name: string, text: string, wanted: string) =>
  invalid(`invalid parameter "${name}": cannot parse "${text.slice(0, 64)}" to a valid ${wanted}`);

export function timeMs(query: URLSearchParams, name: string, usual?: number): number {
  const text = query.get(name) ?? '';
  if (text === '' && usual !== undefined) return usual;
  const ms = decimalNumber.test(text)
    ? Number(text) * 1_000
    : Math.floor((parseIsoTime(text) ?? Number.NaN) / 1_000);
  if (!Number.isFinite(ms)) throw unparsable(name, text, 'timestamp');
  return ms;
}

/** Undefined when it is absent or zero. */
export function spanMs(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name) || '0';
  const ms = durationMs(text);
  if (ms === undefined || ms < 0) throw unparsable(name, text, 'duration');
  return ms || undefined;
}

/** The first `limit` of them; a limit of 0 is none. */
export function limited<T>({ query, warnings }: Given, all: readonly T[]): readonly T[] {
  const text = query.get('limit') || '0';
  if (!/^\d+$/.test(text)) throw unparsable('limit', text, 'limit');
  const limit = Number(text);
  if (limit === 0 || all.length <= limit) return all;
  warnings.push('results truncated due to limit');
  return all.slice(0, limit);
}
