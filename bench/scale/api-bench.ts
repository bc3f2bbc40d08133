/** `pileus bench api`: autocannon against the OpenStack APIs, with one row per request. */
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { performance } from 'node:perf_hooks';
import { Failure, systemCodeOf } from '#common';
import { watchMachine } from '../processes.ts';
import type { Row } from '../result.ts';
import { BOUND_UTILIZATION, machineColumns, operationResult, round } from '../row.ts';
import { keystoneLogin, valueAtPath } from '../session.ts';
import { newTally, recordError } from '../tally.ts';
import { describeTarget, type Target } from '../target.ts';

export interface ApiBenchOptions {
  readonly only?: string;
  readonly duration: number;
  readonly warmUp: number;
  readonly concurrency: number;
}

/** `member` is the key that a correct response has. */
const requests = [
  ['validate token', 'identity', '/auth/tokens', 'token'],
  ['list projects', 'identity', '/auth/projects', 'projects'],
  ['list flavors', 'compute', '/flavors/detail?limit=100', 'flavors'],
  ['list servers', 'compute', '/servers/detail?limit=100', 'servers'],
  ['list images', 'image', '/v2/images?limit=100', 'images'],
  ['list volumes', 'volumev3', '/volumes/detail?limit=100', 'volumes'],
  ['list networks', 'network', '/v2.0/networks?limit=100', 'networks'],
  ['list ports', 'network', '/v2.0/ports?limit=100', 'ports'],
  ['list stacks', 'orchestration', '/stacks?limit=100', 'stacks'],
] as const satisfies [name: string, service: string, path: string, member: string][];

type Autocannon = (options: object) => EventEmitter & Promise<unknown>;

export async function openApiBench(target: Target, options: ApiBenchOptions) {
  if (target.kind !== 'keystone')
    throw new Failure('invalid', 'bench-target', 'The API benchmark needs a keystone+http target');
  const autocannon = loadAutocannon();
  const { token = '', endpoint } = await keystoneLogin(target);
  const headers = { 'x-auth-token': token, 'x-subject-token': token };
  const { concurrency: connections, duration, warmUp, only = '' } = options;

  async function run(name: string, url: string, member: string, number: number): Promise<Row> {
    const sample = await fetch(url, { headers, signal: AbortSignal.timeout(60_000) });
    const expected = sample.ok ? valueAtPath(await sample.json(), member) : undefined;
    if (expected === undefined)
      throw new Failure(
        'invalid',
        'bench-api',
        `GET ${url} returned status ${sample.status} without "${member}". Check the service and the user's roles`,
      );
    const items = Array.isArray(expected) ? expected.length : 1;
    const load = { url, headers, connections, timeout: 60, sampleInt: 100 };
    if (warmUp > 0) await autocannon({ ...load, duration: warmUp });

    const tally = newTally();
    const { read } = tally.operations;
    // autocannon reports a response's status just before its body.
    let last = { status: 0, bytes: 0, ms: 0 };
    const verifyBody = (body = '') => {
      if (last.status !== 200) recordError(tally, 'read', `status ${last.status}`);
      else if (!body.includes(`"${member}"`)) recordError(tally, 'read', 'wrong body');
      else {
        read.count++;
        read.bytes += last.bytes;
        read.latency.record(Math.max(1, Math.round(last.ms * 1000)));
      }
      return true;
    };
    const machine = watchMachine(target.server);
    const [startedAt, loop] = [new Date(), performance.eventLoopUtilization()];
    const running = autocannon({ ...load, duration, verifyBody });
    running.on('response', (_client, status, bytes, ms) => {
      last = { status, bytes, ms };
    });
    running.on('reqError', (error) => recordError(tally, 'read', systemCodeOf(error) ?? 'timeout'));
    await running;
    const { utilization, idle, active } = performance.eventLoopUtilization(loop);
    const elapsedS = (idle + active) / 1000;
    return {
      workload: `${name} (${items}) ×${connections}`,
      target: describeTarget(target).name,
      round: number,
      settings: { url, items, concurrency: connections, durationS: duration, warmUpS: warmUp },
      started_at: startedAt.toISOString(),
      elapsed_s: round(elapsedS, 3),
      total: operationResult(read, elapsedS),
      operations: { read: operationResult(read, elapsedS) },
      error_kinds: Object.fromEntries(tally.errors),
      verified: 0,
      corrupt: 0,
      ...machineColumns(machine(), read.count),
      generator_utilization: round(utilization, 3),
      generator_bound: utilization > BOUND_UTILIZATION,
    };
  }

  return requests.flatMap(([name, service, path, member]) => {
    const base = (service === 'identity' ? target.auth : endpoint(service))?.replace(/\/$/, '');
    if (base === undefined || !name.includes(only)) return [];
    return (number: number) => run(name, `${base}${path}`, member, number);
  });
}

function loadAutocannon(): Autocannon {
  try {
    return createRequire(import.meta.url)('autocannon');
  } catch (cause) {
    if (valueAtPath(cause, 'code') !== 'MODULE_NOT_FOUND') throw cause;
    const message = 'autocannon is not installed. Run `npm ci` in a source checkout of Pileus';
    throw new Failure('missing', 'bench-api', message, { cause });
  }
}
