/** `pileus bench start`: the time from `up` to the first S3 response, and idle memory. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { Failure, pollUntil, systemClock, systemCodeOf } from '#common';
import type { CloudInfo } from '#core/control/calls/call-results';
import { readProcesses, runProgram, withDescendants } from '../processes.ts';

export interface StartBenchOptions {
  readonly only: 'all' | 'storage';
  readonly portBase: number;
  readonly rounds: number;
  readonly idle: number;
}

const launcher = join(import.meta.dirname, '../../pileus');
const answerMsMax = 60_000;

export async function benchStart(options: StartBenchOptions): Promise<string> {
  const data = fs.mkdtempSync(join(tmpdir(), 'pileus-bench-'));
  // The sources are bundled first, as they are after any first start.
  const pileus = (...args: string[]) =>
    runProgram([launcher, ...args, '--data', data], { PILEUS_BUNDLE: 'now' });
  const up = async (...args: string[]): Promise<CloudInfo> =>
    JSON.parse(await pileus('up', '--json', ...args));
  fs.writeFileSync(join(data, 'settings.yaml'), 'image: { guest: false }\n');
  try {
    let info = await up('--only', options.only, '--port-base', String(options.portBase));
    const seconds: number[] = [];
    for (let round = 0; round < options.rounds; round++) {
      await pileus('down');
      const [answered, started] = [untilAnswer(info), up()];
      // Both must settle before a failure of either stops the cloud.
      await Promise.allSettled([answered, started]);
      info = await started;
      seconds.push((await answered) / 1000);
    }
    await sleep(options.idle * 1000);
    return [renderSeconds(seconds), renderMemory(info.pid, options.idle)].join('\n');
  } finally {
    await pileus('down');
    fs.rmSync(data, { recursive: true, force: true });
  }
}

/** Milliseconds until a signed ListBuckets succeeds. */
export async function untilAnswer({
  endpoints,
  s3,
}: {
  readonly endpoints: { readonly s3: string };
  readonly s3: CloudInfo['s3'];
}): Promise<number> {
  const request = { host: new URL(endpoints.s3).host, service: 's3', path: '/' };
  const keys = { accessKeyId: s3.access_key, secretAccessKey: s3.secret_key };
  const headers = aws4.sign(request, keys).headers as Record<string, string>;
  const startedMs = performance.now();
  const polling = { clock: systemClock, everyMs: 10, limitMs: answerMsMax };
  const elapsedMs = await pollUntil(polling, async () => {
    try {
      const response = await fetch(endpoints.s3, { headers });
      await response.arrayBuffer();
      if (response.ok) return performance.now() - startedMs;
    } catch (error) {
      // `up` listens for a moment to see whether the port is free.
      if (!['ECONNREFUSED', 'ECONNRESET'].includes(systemCodeOf(error) ?? '')) throw error;
    }
    return undefined;
  });
  if (elapsedMs !== undefined) return elapsedMs;
  throw new Failure(
    'unreachable',
    'no-answer',
    `S3 did not answer within ${answerMsMax / 1000} s. Check that the ports from --port-base are free`,
  );
}

function renderSeconds(seconds: readonly number[]): string {
  const sorted = seconds.toSorted((one, other) => one - other).map((one) => one.toFixed(2));
  return `second start until S3 answers: median ${sorted[sorted.length >> 1]} s (${sorted.join(' ')})`;
}

/** RSS counts shared pages once per process, and PSS divides them among the processes. */
function renderMemory(pid: number, idleSeconds: number): string {
  const texts = [...withDescendants(readProcesses(), [pid])].map((one) =>
    fs.readFileSync(`/proc/${one}/smaps_rollup`, 'utf8'),
  );
  const megabytes = (field: RegExp) =>
    Math.round((texts.reduce((sum, text) => sum + Number(field.exec(text)?.[1]), 0) * 1024) / 1e6);
  return `memory after ${idleSeconds} s: ${megabytes(/^Rss: +(\d+)/m)} MB resident, ${megabytes(/^Pss: +(\d+)/m)} MB proportional; processes: ${texts.length}`;
}
