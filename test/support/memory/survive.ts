/** Sends worst cases from 300 slow clients each to one cloud with 512 MiB. */
import { hash } from 'node:crypto';
import { expect } from 'vitest';
import { assert, inParallel, systemClock } from '#common';
import { request as send } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { CloudInfo, SwiftSession } from '../cloud.ts';
import { Crowd, type CrowdRequest, signed } from './crowd.ts';
import { startLimited } from './limited-cloud.ts';
import { fixtures, type Request, worstCases } from './worst-cases.ts';

const [clients, limitMib] = [300, 512];
/** How long the clients withhold their last byte, and then go on reading. */
const slowMs = 1_500;
const timeoutMs = 300_000;

interface Target {
  readonly info: CloudInfo;
  readonly session: SwiftSession;
  uploadId: string;
}

export async function survive(names: readonly string[]): Promise<void> {
  const { cloud, group, takePeak } = await startLimited(limitMib);
  const target = { info: cloud.info, session: await cloud.session(), uploadId: '' };
  for (const path of ['/docs', '/long', '/rules', '/origins'])
    await store(target, { api: 's3', line: `PUT ${path}` });
  await store(target, { api: 's3', line: 'PUT /docs/key', body: () => 'x' });
  const begun = await store(target, { api: 's3', line: 'POST /docs/big?uploads' });
  target.uploadId = /<UploadId>(.*?)</.exec(begun)?.[1] ?? '';
  const pid = cloud.pidOf('data-plane');
  const stored = new Set<string>();
  for (const name of names) {
    const worst = worstCases[name];
    assert(worst !== undefined, `${name} is a worst case`);
    for (const need of worst.needs?.filter((each) => !stored.has(each)) ?? []) {
      stored.add(need);
      await inParallel(fixtures[need](), 8, async (each) => void (await store(target, each)));
    }
    takePeak();
    const answers = await crowdOn(target, worst);
    await until(async () => group.oomKills > 0 || (await isIdle(cloud.info)), { timeoutMs });
    const peak = takePeak();
    console.log(`${name}: ${peak.processes} + ${peak.sockets} MiB, ${JSON.stringify(answers)}`);
    expect([name, group.oomKills, cloud.pidOf('data-plane')]).toEqual([name, 0, pid]);
    expect.soft(peak.both, name).toBeLessThan(limitMib);
    const served = Object.keys(answers).filter((answer) => !/503|closed/.test(answer));
    expect
      .soft(served.join(), name)
      .toMatch(new RegExp(`^(\\w+ ${worst.status ?? '[234]..'},?)+$`));
  }
}

async function crowdOn(target: Target, worst: Request): Promise<Record<string, number>> {
  const { origin, head, body } = prepared(target, worst);
  const crowd = new Crowd();
  try {
    const sockets = Array.from({ length: clients }, () => crowd.send(origin, head));
    for (const socket of sockets) socket.write(body.subarray(0, -1));
    if (body.length > 0) await systemClock.sleep(slowMs);
    for (const socket of sockets) socket.write(body.subarray(-1));
    const isServed = () => Object.keys(crowd.answers).some((answer) => !/503|closed/.test(answer));
    await until(() => isServed() || crowd.answered === clients, { timeoutMs });
    // The clients stay until the server has built every answer that it has room for.
    await systemClock.sleep(slowMs);
    await until(async () => (await gauge(target.info, 'workspace_bytes')) === 0, { timeoutMs });
    return { ...crowd.answers };
  } finally {
    crowd.close();
  }
}

function prepared({ info, session, uploadId }: Target, request: Request) {
  const body = Buffer.from(request.body?.() ?? '');
  const [method = '', path = ''] = request.line.replace('UPLOAD', uploadId).split(' ');
  const headers = { 'content-length': `${body.length}`, ...request.headers };
  if (request.api === 'swift') {
    const { origin, pathname } = new URL(session.url);
    const own = { ...headers, 'x-auth-token': session.token };
    return { origin, body, head: { method, path: pathname + path, headers: own } };
  }
  const hashed = { ...headers, 'x-amz-content-sha256': hash('sha256', body) };
  const unsigned: CrowdRequest = { method, path, headers: hashed };
  const head = signed(info, unsigned, request.api === 'iam' ? 'iam' : 's3');
  return { origin: info.endpoints.s3, body, head };
}

async function store(target: Target, request: Request): Promise<string> {
  const { origin, head, body } = prepared(target, request);
  const { method, path, headers = {} } = head;
  const answer = await send(origin + path, { method, headers, body });
  const text = await answer.body.text();
  assert(answer.statusCode < 300, `${request.line.slice(0, 60)} is stored: ${text}`);
  return text;
}

async function gauge({ endpoints }: CloudInfo, name: string): Promise<number> {
  const text = await (await send(endpoints.metrics)).body.text();
  const lines = [...text.matchAll(new RegExp(`^pileus_memory_${name}\\S* (\\S+)`, 'gm'))];
  assert(lines.length > 0, `the metric ${name} exists`);
  return lines.reduce((sum, [, value]) => sum + Number(value), 0);
}

const isIdle = async (info: CloudInfo): Promise<boolean> =>
  (await gauge(info, 'transfers_bytes')) + (await gauge(info, 'workspace_bytes')) === 0;
