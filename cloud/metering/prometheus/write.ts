/** Receives remote write. Series with equal labels become the metrics of one resource. */
import type { Route } from '#core/api';
import {
  type Creator,
  type MeteringCaller,
  projectCreatorOf,
  type Request,
  route,
} from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { invalid, meteringFailure } from '../failures.ts';
import { Recorder } from '../monitors/recorder.ts';
import { resourceIdOf } from '../resources/resource-rows.ts';
import { RequestWork } from '../work/request-work.ts';
import { tasks } from '../work/tasks.ts';
import { labelledType } from './labelled.ts';
import type { WrittenGroup } from './write-plan.ts';

const bytesMax = 8 * 2 ** 20;
const writesAtOnce = 16;

export function writeRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const recorder = new Recorder(core);
  return [['/v1/prometheus/write', 202] as const, ['/prometheus/api/v1/write', 204] as const].map(
    ([path, status]) =>
      route.post(path, {
        policy: 'create metric',
        isFrequent: true,
        body: 'stream',
        bodyBytesMax: bytesMax,
        handle: async (request) => {
          await keep(core, recorder, request);
          return { status };
        },
      }),
  );
}

/** Stores the valid samples even if others are rejected, since senders do not retry a 400. */
async function keep(core: MeteringCore, recorder: Recorder, request: Request): Promise<void> {
  const creator = projectCreatorOf(request);
  checkProtocol(request);
  if (request.body === undefined) throw meteringFailure('body-invalid');
  const work = new RequestWork(core, request, 'write');
  const declared = Number(request.headers['content-length'] ?? bytesMax);
  let release = core.buffers.hold(request, Math.min(declared, bytesMax));
  try {
    const { groups, refusal } = await work.run(tasks.planWrite, await bodyOf(request));
    // From here on the plan is held in memory instead of the body.
    const releaseBody = release;
    release = core.buffers.hold(request, work.budget.used.bytes);
    releaseBody();
    await store(groups, { recorder, creator, nowUs: core.nowUs() });
    if (refusal !== undefined) throw invalid(refusal);
  } finally {
    release();
  }
}

async function bodyOf(request: Request): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const part of request.body as AsyncIterable<Uint8Array>) parts.push(part);
  return Buffer.concat(parts);
}

async function store(
  groups: readonly WrittenGroup[],
  { recorder, creator, nowUs }: { recorder: Recorder; creator: Creator; nowUs: number },
): Promise<void> {
  await recorder.refresh(groups.map(({ id }) => resourceIdOf(id, creator)));
  for (let at = 0; at < groups.length; at += writesAtOnce)
    await Promise.all(
      groups.slice(at, at + writesAtOnce).map(async ({ id, labels, series }) => {
        const sample = {
          id,
          type: labelledType,
          projectId: creator.projectId,
          userId: creator.userId,
          attributes: { labels },
          meters: series.map(({ name }) => ({ name, unit: '', value: 0 })),
        };
        const measures = series.map(({ timesUs, values }) =>
          timesUs.map((timeUs, index) => ({ timeUs, value: values[index] ?? null })),
        );
        await recorder.keep(sample, { creator, nowUs, measures });
      }),
    );
}

function checkProtocol({ headers }: Request): void {
  const refuse = (why: string) => meteringFailure('write-protocol-unsupported', { why });
  const message = /;\s*proto="?([^";\s]*)/i.exec(headers['content-type'] ?? '')?.[1];
  if (message !== undefined && message !== 'prometheus.WriteRequest')
    throw refuse(
      `The message ${message.slice(0, 64)} is not supported; send prometheus.WriteRequest (remote write 1.0)`,
    );
  const encoding = headers['content-encoding'] || 'snappy';
  if (encoding.toLowerCase() !== 'snappy')
    throw refuse(`The encoding ${encoding.slice(0, 64)} is not supported; send snappy`);
}
